package policy

import (
	"maps"
	"math"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// NextStart estimates when a job would start if a participant with no other jobs and no recent GPU
// time queued it now. It adds such a job to the queue and simulates the policy until the job gets
// a worker. It returns 0 if the job would be held (by a pause, the class mode or the lack of a
// GPU) or if more than MaxForecast jobs would start first.
func NextStart(v View) int64 {
	passed := map[jobs.ID]int64{}
	maps.Copy(passed, v.Passed)
	v.Passed = passed
	r := newRound(&v)
	pool := slices.Concat(r.idle, r.busy)
	r.begun(&Forecast{Now: v.Now})
	r.freeStoppedWorkers()

	// Owners of the jobs on each worker: their limit on running jobs frees up when the worker does.
	owners := map[cluster.WorkerID][]*person{}
	v.Jobs.Held(func(j *jobs.Job) bool {
		owners[j.Worker] = append(owners[j.Worker], r.person(j.ID.User))
		return true
	})
	r.expected = func(h *head, c jobs.Claim) { owners[c.Worker] = append(owners[c.Worker], h.person) }
	r.run() // as in Admit, jobs that are already waiting get the idle workers first
	r.heads = nil
	r.collect()
	probe := r.probe(pool)
	r.heads = append(r.heads, probe)

	for len(r.out) <= MaxForecast && len(pool) > 0 {
		at := earliest(r, pool)
		r.offer(pool, at, v.Now)
		for worker, people := range owners {
			if r.freeAt[worker] > v.Now {
				continue
			}
			for _, p := range people {
				p.running--
			}
			delete(owners, worker)
		}
		h := r.first(r.feasible)
		if h == nil {
			pool = slices.Delete(pool, at, at+1)
			continue
		}
		if r.postpone(r.idle[0], h.job) {
			continue
		}
		if v.Mode == Fair {
			h = r.instead(h, passed)
		}
		if h == probe {
			return v.Now
		}
		r.give(h, 0)
		h.untold(r)
	}
	return 0
}

// probe returns the hypothetical job of NextStart. It runs the same workflow as the class did most
// recently, because its models and duration affect when, and whether, it starts.
func (r *round) probe(workers []jobs.Claim) *head {
	t := r.view.Jobs
	j := &jobs.Job{State: jobs.Pending, Priority: jobs.Normal, Created: r.view.Now, Order: math.MaxInt64, Seq: math.MaxUint64}
	typical := func(o *jobs.Job) bool {
		return o.Priority != jobs.Overnight && !o.PaidOnly && slices.ContainsFunc(workers, func(c jobs.Claim) bool { return r.view.can(c, o) })
	}
	candidates := t.Recent(1, func(o *jobs.Job) bool { return o.State == jobs.Done && typical(o) })
	for _, o := range append(candidates, t.Active()...) {
		if typical(&o) {
			j.Form, j.Classes, j.Models, j.Recipe = o.Form, o.Classes, o.Models, o.Recipe
		}
	}
	p := r.person(j.ID.User) // nobody has the empty name
	p.used = t.LeastUsed(r.view.Now)
	return &head{person: p, job: j, load: j.LoadKey()}
}

// freeStoppedWorkers moves up the time at which a worker is free if the scheduler will stop its
// job: an overnight render yields to any other job, and a wind-down stops jobs that would overrun.
func (r *round) freeStoppedWorkers() {
	for _, j := range r.view.Jobs.Active() {
		if j.Priority == jobs.Overnight && !r.hasRegularJob(j.Worker) {
			r.freeAt[j.Worker] = r.view.Now
		}
	}
	atStop := *r.view
	atStop.Now = max(atStop.Now, atStop.Class.Until-stopBefore)
	for _, j := range Ending(atStop) {
		r.freeAt[j.Worker] = min(r.freeAt[j.Worker], atStop.Now)
	}
}

// hasRegularJob reports whether a worker holds a job, other than an overnight render, that still
// needs its GPU.
func (r *round) hasRegularJob(w cluster.WorkerID) (found bool) {
	r.view.Jobs.Held(func(j *jobs.Job) bool {
		found = j.Worker == w && j.Priority != jobs.Overnight && j.GpuDone == 0
		return !found
	})
	return found
}
