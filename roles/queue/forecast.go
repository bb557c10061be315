package queue

import (
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/roles/queue/arrivals"
)

// forecastFor is how long a forecast is good while the
// table does not move.
const forecastFor = 400 * time.Millisecond

// Forecast is what is expected of the jobs that wait, nil when this node does
// not lead. It must not be changed.
func (s *Scheduler) Forecast() *policy.Forecast {
	if !s.leads() {
		return nil
	}
	rules, names := s.rules(), s.names()
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.moved.Swap(false) && s.forecast != nil && now.Sub(s.forecastAt) < forecastFor {
		return s.forecast
	}
	workers := map[cluster.WorkerID]bool{}
	s.jobs.Jobs(func(t *jobs.Table) {
		v := s.forecastView(t, rules)
		v.Names = names
		s.forecast, s.forecastAt = policy.Look(v), now
		s.forecast.NextStart = policy.NextStart(v)
		s.nameStubborn(&v, s.forecast)
		s.forecast.Awaited = arrivals.Lacked(&v, s.forecast)
		for _, c := range slices.Concat(v.Idle, v.Soon, v.Busy) {
			workers[c.Worker] = true
		}
	})
	arrivals.Tell(s.forecast, s.forecast.Awaited, len(workers), s.arrival) // which reads the table itself
	return s.forecast
}

// StartOf is policy.StartOf for the current queue. It returns 0 unless this node leads.
func (s *Scheduler) StartOf(j jobs.Job) (start int64) {
	if !s.leads() {
		return 0
	}
	rules := s.rules()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.jobs.Jobs(func(t *jobs.Table) { start = policy.StartOf(s.forecastView(t, rules), j) })
	return start
}

// maxBatch is the number of jobs that EndsOf simulates.
const maxBatch = 20

// EndsOf is policy.EndsOf for the current queue. It returns nil unless this node leads.
func (s *Scheduler) EndsOf(j jobs.Job) (ends []int64) {
	if !s.leads() {
		return nil
	}
	rules := s.rules()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.jobs.Jobs(func(t *jobs.Table) { ends = policy.EndsOf(s.forecastView(t, rules), j, maxBatch) })
	return ends
}

// forecastView includes every worker, whether or not it is asking for a job. The lock is held.
func (s *Scheduler) forecastView(t *jobs.Table, rules Rules) policy.View {
	v, byWorker := s.view(t, rules)
	v.Coming = nil // to those who read it, a job waits until its worker is in the table
	if len(byWorker) == 0 {
		v.Busy = s.busy(holding(t))
	}
	// A worker whose claim is just being answered asks and is not idle.
	for _, c := range s.claims {
		if _, idle := byWorker[c.Worker]; !idle && !has(v.Busy, c.Worker) {
			v.Busy = append(v.Busy, c.Claim)
		}
	}
	return v
}

func has(list []jobs.Claim, w cluster.WorkerID) bool {
	for _, c := range list {
		if c.Worker == w {
			return true
		}
	}
	return false
}
