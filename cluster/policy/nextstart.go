package policy

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// NextStart is StartOf for a typical participant with no other jobs, and the workflow that the class
// ran most recently.
func NextStart(v View) int64 { return simulateStart(v, (*round).typicalJob) }

// StartOf estimates when a job would start if its owner queued it now. It adds the job to the queue
// and simulates the policy until the job gets a worker. It returns 0 if the job would be held (by a
// pause, a limit, the class mode or the lack of a GPU) or if more than MaxForecast jobs would start first.
func StartOf(v View, j jobs.Job) int64 {
	return simulateStart(v, func(*round) jobs.Job { return j })
}

// EndsOf estimates when each of count such jobs would end, if they were queued together. The list stops at the first
// job whose start is unknown.
func EndsOf(v View, j jobs.Job, count int) []int64 {
	_, ends := simulate(v, func(*round) jobs.Job { return j }, count)
	slices.Sort(ends)
	return ends
}

func simulateStart(v View, newJob func(*round) jobs.Job) int64 {
	start, _ := simulate(v, newJob, 1)
	return start
}

// simulate returns the start of the first of count new jobs, and the end of each.
func simulate(v View, newJob func(*round) jobs.Job, count int) (start int64, ends []int64) {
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
	j := newJob(r)
	probe := r.hypothetical(j.ID, &j, v.Now)
	probe.used = max(probe.used, v.Jobs.LeastUsed(v.Now))
	r.heads, r.asking = append(r.heads, probe), j.ID.User
	r.predictFollowUps()

	for len(r.out) <= MaxForecast && len(pool) > 0 && len(ends) < count {
		at := earliest(r, pool)
		c := r.offer(pool, at, v.Now)
		var laterEnds []int64
		for worker, people := range owners {
			if r.freeAt[worker] > v.Now {
				laterEnds = append(laterEnds, r.freeAt[worker])
				continue
			}
			for _, p := range people {
				p.running--
			}
			delete(owners, worker)
		}
		h := r.firstWithFollowUps(r.feasible)
		if h == nil && len(laterEnds) > 0 { // A job that ends may take its owner below their limit.
			r.freeAt[c.Worker] = slices.Min(laterEnds)
			continue
		}
		if h == nil {
			pool = slices.Delete(pool, at, at+1)
			continue
		}
		if r.postpone(c, h.job) {
			continue
		}
		if v.Mode == Fair {
			h = r.instead(h, passed)
		}
		r.give(h, 0)
		if h == probe {
			start, ends = cmp.Or(start, v.Now), append(ends, r.freeAt[c.Worker])
			probe.job = r.hypothetical(jobs.ID{User: j.ID.User, Prompt: "new " + strconv.Itoa(len(ends))}, &j, probe.job.Created).job
			continue
		}
		r.followUp(h.job, c.Worker)
		h.untold(r)
	}
	return start, ends
}

// typicalJob returns the job of NextStart. Its owner has the empty name, and the median GPU use of
// the people who had a result recently and have nothing queued.
func (r *round) typicalJob() jobs.Job {
	t, workers := r.view.Jobs, slices.Concat(r.idle, r.busy)
	typical := func(o *jobs.Job) bool {
		return o.Priority != jobs.Overnight && !o.PaidOnly && slices.ContainsFunc(workers, func(c jobs.Claim) bool { return r.view.can(c, o) })
	}
	recent := t.Recent(recentJobs, func(o *jobs.Job) bool { return o.State == jobs.Done && typical(o) })
	slices.Reverse(recent)
	j := jobs.Job{Priority: jobs.Normal}
	var people []*person
	for _, o := range append(recent, t.Active()...) {
		if !typical(&o) {
			continue
		}
		j.Form, j.Classes, j.Models, j.Recipe = o.Form, o.Classes, o.Models, o.Recipe
		if p := r.person(o.ID.User); t.Remaining(p.name) == 0 && !slices.Contains(people, p) {
			people = append(people, p)
		}
	}
	if len(people) > 0 {
		slices.SortFunc(people, func(a, b *person) int { return cmp.Or(cmp.Compare(a.had, b.had), cmp.Compare(a.used, b.used)) })
		owner, median := r.person(""), people[(len(people)-1)/2]
		owner.used, owner.had = median.used, median.had
	}
	return j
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
