package queue

import (
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
)

// Runnable lists the waiting jobs that need a GPU, and could start if a suitable one were free.
func (s *Scheduler) Runnable() (out []jobs.ID) {
	rules := s.rules()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.jobs.Jobs(func(t *jobs.Table) {
		out = policy.Runnable(policy.View{
			Jobs: t, Now: cluster.Now().UnixMilli(), Paused: rules.Paused, Class: rules.Class, Limits: rules.Limits, Kinds: rules.Kinds,
		})
		out = withoutPaid(t, out, s.paidWorkers(rules, holding(t)))
	})
	return out
}
