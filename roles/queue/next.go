package queue

import (
	"context"

	"github.com/ahelme/comfyume/cluster/jobs"
)

// NextModels returns the models of the job that the forecast expects to follow this one on its
// worker, so that they can be read ahead. It promises nothing: the job may go elsewhere.
func (s *Scheduler) NextModels(_ context.Context, l jobs.Lease) (names []string, err error) {
	forecast := s.Forecast()
	s.jobs.Jobs(func(t *jobs.Table) {
		if err = t.CheckLease(l); err != nil || forecast == nil {
			return
		}
		for _, turn := range forecast.Told {
			if turn.Worker != l.Worker || turn.Job == l.Job {
				continue
			}
			if j, ok := t.Job(turn.Job); ok && len(j.Models) > 0 {
				names = j.Models
				return
			}
		}
	})
	return names, err
}
