package queue

import (
	"context"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy/night"
)

// night stops dailies that are in the way, or gives one to a worker that has nothing to do. The
// change brings the next pass, and with it the next daily.
func (s *Scheduler) night(ctx context.Context) {
	due := false
	s.jobs.Dailies(func(t *dailies.Table, _ *jobs.Table) {
		now := cluster.Now().UnixMilli()
		due = t.Night(now).Open(now) || slices.ContainsFunc(t.All(), func(d dailies.Daily) bool { return d.State.AtWork() })
	})
	if !due {
		return
	}
	cmds, g := s.decideNight()
	if len(cmds) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if _, err := s.propose.Propose(ctx, cmds...); err != nil {
		s.log.Warn("could not start or stop an overnight render", "err", err)
	}
	if g.claim != nil {
		s.settle(g)
	}
}

// decideNight returns what to propose, with the claim that it sets aside if a daily begins.
func (s *Scheduler) decideNight() (cmds []cluster.Command, g grant) {
	rules, prices := s.rules(), map[cluster.WorkerID]jobs.Price{}
	for _, w := range s.Workers() {
		prices[w.ID] = s.price(w.ID)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.jobs.Dailies(func(d *dailies.Table, t *jobs.Table) {
		view, byWorker := s.view(t, rules)
		view.Busy = s.busy(holding(t))
		v := night.View{View: view, Dailies: d, Prices: prices}
		for _, y := range night.Stops(v) {
			cmds = append(cmds, y)
		}
		if len(cmds) > 0 {
			return
		}
		if begin, assign := night.Next(v); begin != nil {
			cmds, g = []cluster.Command{begin, &assign}, byWorker[assign.Lease.Worker].grant(assign.Lease)
		}
	})
	return cmds, g
}

// nearly says whose workers are given their next job ahead. While a daily has a GPU nobody is: a
// job that waited behind a late one could have had that GPU at once.
func (h holders) nearly(done func(*jobs.Job) bool) func(*jobs.Job) bool {
	for _, all := range h {
		if slices.ContainsFunc(all, func(j heldJob) bool { return j.row.Priority == jobs.Overnight }) {
			return func(*jobs.Job) bool { return false }
		}
	}
	return done
}
