package node

import (
	"context"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/status"
)

// freshReport is how old a report may be that speaks of workers that are there.
const freshReport = 15 * time.Second

// Gpus counts the workers, of all nodes, that take jobs now or in a moment.
func (s *Node) Gpus() (n int) {
	now := time.Now()
	for _, h := range s.Reports.List() {
		if now.Sub(h.At) > freshReport {
			continue
		}
		for _, w := range s.GPUsOf(h) {
			if reports.AtHand(w, now) {
				n++
			}
		}
	}
	return n
}

// Forecast is what the leader expects of the jobs that wait, nil when it has not
// said so for a while.
func (s *Node) Forecast() *policy.Forecast {
	if s.Core == nil {
		return nil
	}
	lead, now := s.Core.Raft.Leader(), time.Now()
	for _, h := range s.Reports.List() {
		if h.Member.ID == lead && now.Sub(h.At) <= reports.Fresh {
			return h.Forecast
		}
	}
	return nil
}

const verbStartOf peer.Verb = "start-of"

// StartOf asks the leader when a job would start if it were queued now. It returns 0 if that is
// unknown, as when the leader is slow to answer or runs an older release.
func (s *Node) StartOf(ctx context.Context, j jobs.Job) (start int64) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if leader := s.Core.Raft.Leader(); leader == "" || s.Client.Call(ctx, leader, verbStartOf, j, &start) != nil {
		return 0
	}
	return start
}

const verbEndsOf peer.Verb = "ends-of"

// EndsOf asks the leader when each job of a batch would end. Like StartOf, it may not know.
func (s *Node) EndsOf(ctx context.Context, j jobs.Job) (ends []int64) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if leader := s.Core.Raft.Leader(); leader == "" || s.Client.Call(ctx, leader, verbEndsOf, j, &ends) != nil {
		return nil
	}
	return ends
}

// Turns are what is expected of a user's waiting jobs, for their own page.
func (s *Node) Turns(u cluster.User) map[jobs.ID]jobs.Turn {
	f := s.Forecast()
	if f == nil {
		return nil
	}
	out := map[jobs.ID]jobs.Turn{}
	s.Core.Machine.Jobs(func(t *jobs.Table) {
		for _, j := range t.Open(u) {
			if turn, ok := f.Turn(t, j.ID); ok && (j.State == jobs.Pending || j.State == jobs.Assigned) {
				out[j.ID] = turn
			}
		}
	})
	return out
}

// Price is what an hour of a worker costs: its machine's price, shared by the workers
// of that machine. The job that begins there keeps it, since the machine may go.
func (s *Node) Price(id cluster.WorkerID) jobs.Price {
	for _, h := range s.Reports.List() {
		if gpus := s.GPUsOf(h); slices.ContainsFunc(gpus, func(w status.Worker) bool { return w.ID == id }) {
			table := s.Core.Machine.Operations()
			p := table.Ledger.Last(h.Member.ID).Price
			if p.Currency == "" && h.Bill != nil { // it has just come
				p = h.Bill.Price
			}
			if p.Currency == "" && h.Replica {
				p = table.Ledger.ReplicaPrice()
			}
			if p.Currency == "" {
				p = rentalPrice(table.Renting, h.Member.Name)
			}
			return jobs.Price{Hour: p.Hour / int64(len(gpus)), Currency: p.Currency}
		}
	}
	return jobs.Price{}
}

// rentalPrice returns the price at which a machine was rented, or zero. It is known before the machine is first metered.
func rentalPrice(renting operations.Renting, machine string) jobs.Price {
	for _, row := range slices.Backward(renting.Machines) {
		if row.Stage.Billable() && row.Hosts(machine) {
			return row.Price
		}
	}
	return jobs.Price{}
}

// Contact is when this node last had word of a leader.
func (s *Node) Contact() time.Time {
	if s.Core != nil {
		if s.Core.Raft.Leader() != "" {
			return time.Now()
		}
		return time.Time{}
	}
	s.GPUOnly.Mu.Lock()
	defer s.GPUOnly.Mu.Unlock()
	return s.GPUOnly.Entered
}

// OpenJobs is how many jobs wait or run, for the node that leads.
func (c *Core) OpenJobs() (n int) {
	if !c.Raft.Leads() {
		return 0
	}
	c.Machine.Jobs(func(t *jobs.Table) { s := t.Count(); n = s.Waiting + s.Running })
	return n
}

// Workers are the GPUs of all nodes, as they said last.
func (s *Node) Workers() (out []status.Worker) {
	for _, h := range s.Reports.List() {
		if s.Core != nil {
			if n, known := s.Core.Machine.Node(h.Member.ID); known && n.Left > 0 {
				continue // Its last report outlives it.
			}
		}
		for _, w := range s.GPUsOf(h) {
			if time.Since(h.At) > reports.Fresh {
				w.State, w.Since, w.Detail = reports.WorkerSilent, h.At.UnixMilli(), "machine "+h.Member.Name+" is not responding"
			}
			out = append(out, w)
		}
	}
	return out
}
