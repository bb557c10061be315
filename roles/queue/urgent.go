package queue

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
)

// stopWithin is how long a worker whose job was taken for an urgent one may take
// to ask for work. Then it is named, and the next one is asked.
const stopWithin = 2 * time.Second

// forgetEmptied is how long one that did not is named.
const forgetEmptied = time.Minute

// urge makes room: for urgent jobs, and at the end of a class.
func (s *Scheduler) urge(ctx context.Context) {
	for _, p := range s.stops() {
		ctx, cancel := context.WithTimeout(ctx, patience)
		_, err := s.propose.Propose(ctx, s.preemption(p))
		cancel()
		if err != nil {
			s.log.Warn("could not preempt a job", "job", p.Lease.Job, "worker", p.Lease.Worker, "err", err)
			continue
		}
		s.log.Info("job preempted", "job", p.Lease.Job, "worker", p.Lease.Worker, "reason", p.Reason.Say())
		s.mu.Lock()
		s.emptied[p.Lease.Worker] = time.Now()
		s.mu.Unlock()
		for _, l := range s.stagedAt(p.Lease.Worker) {
			s.recall(ctx, l, jobs.Because(jobs.WhyOvertaken))
		}
	}
}

// preemption returns p, or a Yield for an overnight render, whose result still counts if it is complete.
func (s *Scheduler) preemption(p *jobs.Preempt) (cmd cluster.Command) {
	cmd = p
	s.jobs.Dailies(func(t *dailies.Table, _ *jobs.Table) {
		if i := slices.IndexFunc(t.All(), func(d dailies.Daily) bool { return d.State.AtWork() && d.Last() == p.Lease.Job }); i >= 0 {
			cmd = &dailies.Yield{ID: t.All()[i].Job.ID}
		}
	})
	return cmd
}

// stops decides what to stop now.
func (s *Scheduler) stops() (out []*jobs.Preempt) {
	rules, now := s.rules(), time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.jobs.Jobs(func(t *jobs.Table) {
		if rules.Class.Mode != policy.WindDown && len(policy.Urgent(t, rules.Class.Mode)) == 0 {
			return // as after nearly every change
		}
		v, _ := s.view(t, rules)
		v.Busy = s.busy(holding(t))
		coming, skip := s.emptying(now)
		for _, j := range policy.Victims(v, coming, skip) {
			out = append(out, stop(&j, jobs.WhyDemo, false))
		}
		for _, j := range policy.Ending(v) {
			out = append(out, stop(&j, jobs.WhyClassEnds, true))
		}
	})
	return out
}

func stop(j *jobs.Job, why jobs.Code, again bool) *jobs.Preempt {
	return &jobs.Preempt{Lease: jobs.Lease{Job: j.ID, Worker: j.Worker, Epoch: j.Epoch}, Reason: jobs.Because(why), Again: again}
}

// emptying counts the workers that are about to be free and names those that
// are not to be asked again. The lock is held.
func (s *Scheduler) emptying(now time.Time) (coming int, skip map[cluster.WorkerID]bool) {
	skip = map[cluster.WorkerID]bool{}
	for w, at := range s.emptied {
		switch {
		case now.Sub(at) > forgetEmptied:
			delete(s.emptied, w)
			continue
		case now.Sub(at) < stopWithin:
			coming++
		case !s.stubborn[w]:
			s.stubborn[w] = true
			s.log.Warn("a GPU did not stop its preempted job in time; trying another GPU", "worker", w, "within", stopWithin)
		}
		skip[w] = true
	}
	for w := range s.stubborn {
		if _, known := s.emptied[w]; !known {
			delete(s.stubborn, w)
		}
	}
	return coming, skip
}

// nameStubborn tells whoever waits urgently which workers do not stop. The lock
// is held.
func (s *Scheduler) nameStubborn(v *policy.View, f *policy.Forecast) {
	for w := range s.stubborn {
		for i := range f.Told {
			if j, ok := v.Jobs.Job(f.Told[i].Job); ok && j.Urgent && j.State == jobs.Pending {
				f.Told[i].Reason = fmt.Sprintf("%s. %s did not stop its job within %s.", strings.TrimSuffix(f.Told[i].Reason, "."), v.WorkerName(w), stopWithin)
			}
		}
	}
}
