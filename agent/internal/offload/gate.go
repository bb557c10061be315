package offload

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/copies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
)

// Gate keeps jobs waiting while their inputs are in a bucket that can't be reached, so that they
// neither occupy a GPU nor fail. It works on the leader, and needs nothing from GPU machines.
type Gate struct {
	Machine   *state.Machine
	Log       *consensus.Log
	Local     *blob.Dir
	Offloaded *copies.Offloaded

	mu          sync.Mutex
	unreachable map[cluster.Ref]bool
	lastFailure time.Time
}

const (
	probeInterval     = 3 * time.Second // during an outage, or while a GPU is fetching an offloaded input
	idleProbeInterval = time.Minute     // while such jobs are only waiting for their turn
	// outageMemory is how long after an outage a GPU machine may still be reporting its effects.
	outageMemory = 3 * time.Minute
)

// Unreachable returns the inputs of unfinished jobs that can't be fetched now. The map must not be changed.
func (g *Gate) Unreachable() map[cluster.Ref]bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.unreachable
}

// Run probes the bucket until ctx ends.
func (g *Gate) Run(ctx context.Context) error {
	tick := time.NewTicker(probeInterval)
	defer tick.Stop()
	var failed cluster.Ref // the input whose last probe failed
	var probed time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		all, probes := g.streamedInputs(ctx)
		switch {
		case slices.Contains(all, failed):
			probes = []cluster.Ref{failed}
		case len(probes) == 0 && len(all) > 0 && (failed != "" || time.Since(probed) >= idleProbeInterval):
			probes = all[:1]
		}
		failed = ""
		for _, ref := range probes {
			if probed = time.Now(); cluster.CodeOf(g.probe(ctx, ref)) == cluster.Unavailable {
				failed = ref
				break
			}
		}
		g.publish(all, failed != "")
	}
}

func (g *Gate) publish(inputs []cluster.Ref, outage bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.unreachable = nil; !outage {
		return
	}
	g.unreachable, g.lastFailure = map[cluster.Ref]bool{}, time.Now()
	for _, ref := range inputs {
		g.unreachable[ref] = true
	}
}

// streamedInputs lists the inputs that aren't stored here but are offloaded: those of every job
// that hasn't started, and those of jobs that have been given to a GPU.
func (g *Gate) streamedInputs(ctx context.Context) (all, assigned []cluster.Ref) {
	if !g.Log.Leads() {
		return nil, nil
	}
	inputs := map[cluster.Ref]bool{} // whether one of its jobs is assigned
	g.Machine.Jobs(func(t *jobs.Table) {
		note := func(j *jobs.Job) bool {
			for _, in := range j.Inputs {
				inputs[in.Ref] = inputs[in.Ref] || j.State == jobs.Assigned
			}
			return true
		}
		t.Waiting(note)
		for _, j := range t.Active() {
			if j.State == jobs.Assigned {
				note(&j)
			}
		}
	})
	for ref, isAssigned := range inputs {
		if _, offloaded := g.Machine.Offloaded(ref); !offloaded {
			continue
		}
		if _, here := g.Local.Has(ctx, ref); here {
			continue
		}
		if all = append(all, ref); isAssigned {
			assigned = append(assigned, ref)
		}
	}
	return all, assigned
}

func (g *Gate) probe(ctx context.Context, ref cluster.Ref) error {
	f, err := g.Offloaded.Open(ctx, ref)
	if err != nil {
		return err
	}
	_, err = io.CopyN(io.Discard, f, 1)
	return errors.Join(err, f.Close())
}

// Excusing returns a proposer for the scheduler that doesn't count an attempt against a job if the
// bucket kept it from starting.
func (g *Gate) Excusing(next cluster.Proposer) cluster.Proposer { return excusing{g, next} }

type excusing struct {
	gate *Gate
	next cluster.Proposer
}

func (e excusing) Propose(ctx context.Context, cmds ...cluster.Command) (cluster.Outcome, error) {
	for i, cmd := range cmds {
		if r, ok := cmd.(*jobs.Requeue); ok && r.Strike && r.NoRoom == nil && e.gate.excuses(r.Lease.Job) {
			cmds = slices.Clone(cmds)
			cmds[i] = &jobs.Requeue{Lease: r.Lease, Reason: jobs.Because(jobs.WhyHeldUp)}
		}
	}
	return e.next.Propose(ctx, cmds...)
}

// excuses reports whether a job that hasn't started has an offloaded input, during or just after an outage.
func (g *Gate) excuses(id jobs.ID) bool {
	g.mu.Lock()
	recent := time.Since(g.lastFailure) < outageMemory
	g.mu.Unlock()
	if !recent {
		return false
	}
	var job jobs.Job
	g.Machine.Jobs(func(t *jobs.Table) { job, _ = t.Job(id) })
	return job.State == jobs.Assigned && slices.ContainsFunc(job.Inputs, func(in jobs.Input) bool {
		_, offloaded := g.Machine.Offloaded(in.Ref)
		return offloaded
	})
}
