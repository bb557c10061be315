// Package night decides which daily begins on which GPU, and which must stop. It is pure, as
// policy is. It promises that dailies get only GPUs that no job wants, that the next one is of the
// person who has had least of the night, and that the budget is passed by a hundredth at most,
// and by what a GPU takes to stop. It refuses to know the log and the clock.
//
//	night.go  all of it
package night

import (
	"cmp"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
)

// Quiet is how long a GPU is left to somebody who works at night after their last job. Each of
// their jobs would else throw away a daily that has just begun, and find its models unloaded.
const Quiet = 2 * time.Minute

// View is all that a decision depends on. Busy must have the workers that render dailies.
type View struct {
	policy.View
	Dailies *dailies.Table
	Prices  map[cluster.WorkerID]jobs.Price
}

// Next is the daily to begin now with its assignment, nil if there is none.
func Next(v View) (*dailies.Begin, jobs.Assign) {
	night := v.Dailies.Night(v.Now)
	if !night.Open(v.Now) || len(v.Idle) == 0 {
		return nil, jobs.Assign{}
	}
	waiting, promised := v.turns(night)
	for _, c := range v.Idle {
		price := v.Prices[c.Worker]
		if !night.Pays(price) || v.inUse(c.Worker, night.From) {
			continue
		}
		for _, d := range waiting {
			takes := v.expect(d)
			if v.Now+takes > night.Until || night.Budget > 0 && night.Spent+promised+night.Cost(price, takes) > night.Budget {
				continue
			}
			try := v.nextTry(d)
			job := jobs.Job{ID: d.Try(try), Classes: d.Job.Classes, Models: d.Job.Models, Form: d.Job.Form, Priority: jobs.Overnight}
			if a, ok := policy.Admit(v.only(c), job); ok {
				return &dailies.Begin{ID: d.Job.ID, Try: try}, a
			}
		}
	}
	return nil, jobs.Assign{}
}

// nextTry passes over names that are taken. People choose the ids of their prompts, and a daily
// that could never begin would keep everybody's waiting.
func (v *View) nextTry(d *dailies.Daily) int64 {
	for try := d.Tries + 1; ; try++ {
		if _, taken := v.Jobs.Job(d.Try(try)); !taken {
			return try
		}
	}
}

// turns are the dailies that wait, in their order, and what those that render will still cost.
func (v *View) turns(night dailies.Night) (waiting []*dailies.Daily, promised int64) {
	had := map[cluster.User]int64{}
	for _, s := range night.Shares {
		had[s.User] = s.Millis
	}
	all := v.Dailies.All()
	for i := range all {
		switch d := &all[i]; d.State {
		case dailies.Waiting:
			waiting = append(waiting, d)
		case dailies.Rendering:
			j, _ := v.Jobs.Job(d.Last())
			if j.GpuDone > 0 {
				continue // charged
			}
			takes, took := v.expect(d), v.Now-cmp.Or(d.Started, v.Now)
			had[d.Job.ID.User] += max(takes, took)
			promised += night.Cost(cmp.Or(d.Price, v.Prices[j.Worker]), max(0, takes-took))
		}
	}
	slices.SortStableFunc(waiting, func(a, b *dailies.Daily) int { return cmp.Compare(had[a.Job.ID.User], had[b.Job.ID.User]) })
	return waiting, promised
}

// expect is how many milliseconds a daily will take: as long as others of its form, if any has run.
func (v *View) expect(d *dailies.Daily) int64 {
	runs := v.Jobs.Runs(d.Job.Form)
	if len(runs) == 0 {
		// An hour at most, because one that is wrongly thought longer than the night would never be tried.
		scaled := cmp.Or(policy.Estimate(v.Jobs, d.Job.Form, d.Job.Recipe.Work), d.Guess)
		return max(1000, min(scaled, time.Hour.Milliseconds()), d.Least)
	}
	sum := int64(0)
	for _, r := range runs {
		sum += r.Millis
	}
	return max(1, sum/int64(len(runs)), d.Least)
}

// inUse reports whether somebody has had a job on the worker a moment ago, in this night.
func (v *View) inUse(w cluster.WorkerID, from int64) bool {
	theirs := func(j *jobs.Job) bool {
		return j.Worker == w && j.Priority != jobs.Overnight && cmp.Or(j.Ended, v.Now) > max(from, v.Now-Quiet.Milliseconds())
	}
	return len(v.Jobs.Recent(5, theirs)) > 0 || slices.ContainsFunc(v.Jobs.Active(), func(j jobs.Job) bool { return theirs(&j) })
}

// only is the view in which just these workers ask.
func (v *View) only(idle ...jobs.Claim) policy.View {
	out := v.View
	out.Idle, out.Soon = idle, nil
	return out
}

// Stops are the dailies that must make room now: all when the night or its budget is over, else
// one for each job that could begin in its place, those that lose least. On a shared GPU, one job
// may need several to stop.
func Stops(v View) (out []*dailies.Yield) {
	night := v.Dailies.Night(v.Now)
	over := !night.Open(v.Now) || night.Budget > 0 && night.Spent > night.Budget+night.Budget/100
	var all, spared []render
	held := map[cluster.WorkerID]bool{}
	for _, j := range v.Jobs.Active() {
		held[j.Worker] = held[j.Worker] || j.GpuDone == 0 && (j.Priority != jobs.Overnight || j.State != jobs.Cancelling)
	}
	for _, d := range v.Dailies.All() {
		if d.State != dailies.Rendering {
			continue
		}
		if j, _ := v.Jobs.Job(d.Last()); j.State != jobs.Storing && j.State != jobs.Cancelling {
			all = append(all, render{id: d.Job.ID, job: j})
		}
	}
	slices.SortStableFunc(all, func(a, b render) int { return cmp.Compare(b.job.Assigned, a.job.Assigned) })
	// Workers that are about to ask count as idle, or a second daily would stop for the same job.
	free := slices.DeleteFunc(slices.Concat(v.Idle, v.Busy), func(c jobs.Claim) bool {
		return held[c.Worker] || slices.ContainsFunc(v.Coming, func(a jobs.Assign) bool { return a.Lease.Worker == c.Worker })
	})
	for _, r := range all {
		at := slices.IndexFunc(v.Busy, func(c jobs.Claim) bool { return c.Worker == r.job.Worker })
		if !over && (r.job.Started == 0 || night.Pays(r.job.Price)) { // one that lost its worker goes to any other
			if at < 0 {
				continue
			}
			if r.claim = v.Busy[at]; v.served(free, r) <= v.served(free) {
				spared = append(spared, r)
				continue
			}
			free = append(free, r.claim)
		}
		out = append(out, &dailies.Yield{ID: r.id})
	}
	for _, group := range bySharedGPU(spared) {
		for _, r := range v.inTheWay(free, group) {
			free, out = append(free, r.claim), append(out, &dailies.Yield{ID: r.id})
		}
	}
	return out
}

// render is a daily that has a worker.
type render struct {
	id    jobs.ID
	job   jobs.Job
	claim jobs.Claim
}

// bySharedGPU groups the renders on shared GPUs, keeping their order.
func bySharedGPU(all []render) (groups [][]render) {
	for _, r := range all {
		if r.claim.Shared == nil {
			continue
		}
		i := slices.IndexFunc(groups, func(g []render) bool { return slices.Contains(r.claim.Shared.Workers, g[0].job.Worker) })
		if i < 0 {
			i, groups = len(groups), append(groups, nil)
		}
		groups[i] = append(groups[i], r)
	}
	return groups
}

// inTheWay returns those of one GPU's renders that must stop together for more jobs to begin.
// It spares the last ones first.
func (v *View) inTheWay(free []jobs.Claim, group []render) []render {
	most := v.served(free, group...)
	if most <= v.served(free) {
		return nil
	}
	for i := len(group) - 1; i >= 0; i-- {
		if fewer := slices.Delete(slices.Clone(group), i, i+1); v.served(free, fewer...) >= most {
			group = fewer
		}
	}
	return group
}

// served counts the jobs that would begin if these workers were idle and these renders had stopped.
func (v *View) served(idle []jobs.Claim, stopped ...render) (n int) {
	view := v.only(slices.Clone(idle)...)
	for _, r := range stopped {
		view.Idle = append(view.Idle, r.claim)
	}
	for _, c := range view.Idle {
		view.Vacated = append(view.Vacated, c.Worker)
	}
	for _, a := range policy.Pick(view) {
		if j, _ := v.Jobs.Job(a.Lease.Job); j.Priority != jobs.Overnight {
			n++
		}
	}
	return n
}
