package queue

import (
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
)

// paidOnly reports whether a worker is reserved for paid services. A claim has no machine if this
// leader has only heard the worker report on a job.
func (r *Rules) paidOnly(c *jobs.Claim) bool {
	node, marked := r.PaidOnly[c.Worker]
	return marked && (c.Node == node || c.Node == "")
}

// barsPaidJobs reports whether a worker's paid nodes could keep buying after their job. That isn't
// known of a worker that has yet to ask this leader for a job.
func (r *Rules) barsPaidJobs(c *jobs.Claim) bool {
	return c.Node != "" && !c.CancelsTasks && operations.LeavesTasksRunning(r.Versions[c.Worker])
}

// paidWorkers returns the reserved workers that are online and not paused. One counts as online for
// a lease's duration after it was last heard, so that a reconnection rents no GPU. The lock is held.
func (s *Scheduler) paidWorkers(rules Rules, held holders) (out []jobs.Claim) {
	for id, node := range rules.PaidOnly {
		w := s.workers[id]
		if w == nil || !rules.paidOnly(&w.claim) || rules.barsPaidJobs(&w.claim) || rules.Paused.Workers[id] || rules.Draining[node] {
			continue
		}
		if s.waits(id) || held.has(id) || time.Since(w.seen) < s.ttl {
			c := w.claim
			c.PaidOnly, c.NoPaidJobs, c.PaidWorkers = true, false, nil
			out = append(out, c)
		}
	}
	return out
}

// markPaid updates PaidOnly, NoPaidJobs and PaidWorkers in every claim. The lock is held.
func (s *Scheduler) markPaid(rules Rules, held holders) {
	available := s.paidWorkers(rules, held)
	mark := func(c *jobs.Claim) {
		c.PaidOnly, c.NoPaidJobs, c.PaidWorkers = rules.paidOnly(c), rules.barsPaidJobs(c), nil
		if !c.PaidOnly {
			c.PaidWorkers = available
		}
	}
	for _, c := range s.claims {
		mark(&c.Claim)
	}
	for _, w := range s.workers {
		mark(&w.claim)
	}
}

// withoutPaid removes the jobs that one of the reserved workers can run.
func withoutPaid(t *jobs.Table, ids []jobs.ID, reserved []jobs.Claim) []jobs.ID {
	if len(reserved) == 0 {
		return ids
	}
	return slices.DeleteFunc(ids, func(id jobs.ID) bool {
		j, _ := t.Job(id)
		return jobs.AnyCan(reserved, &j)
	})
}
