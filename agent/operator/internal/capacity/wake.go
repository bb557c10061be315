package capacity

import (
	"context"
	"errors"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

// protectReplicas scales a deployment that renting does not manage. It raises the minimum replica
// count to cover the replicas that --wake starts, and afterwards restores the recorded count.
//
// Verda chooses which replicas above the minimum to stop, so the minimum covers all of them for as
// long as there are jobs. As with renting, it is lowered only once all are drained and idle.
func (c *Controller) protectReplicas(ctx context.Context, o *observation, d Decision) error {
	known := c.account.containers
	held, need := known.scaling.Min, c.wakeMinimum(o, d)
	scaled, original := o.table.Renting.ScaledDeployment()
	if scaled == "" {
		if need <= held || !c.canRecordScaling() {
			return nil
		}
		if err := c.Commit(cluster.ActedBy(ctx, ""), operations.NewSetScaled(known.name, held)); err != nil {
			return err
		}
		o.table.Renting, original = c.Operations().Renting, held
	}
	want := max(need, min(held, original))
	lower := c.shouldLower(o, want < held, o.Renting.On || known.name != c.WakeDeployment)
	surplus := len(known.replicas) > held
	// While the budget is spent, the owner's own replicas must stay drained.
	stayDrained := o.BudgetSpent && len(known.replicas) > 0
	if need <= held && held <= original && !surplus && !stayDrained {
		return c.stopScaling(ctx, o)
	}
	// If the minimum can't be raised, an unprotected replica is better than none.
	cannotRaise := want > held && c.attempts[taskScale].err != nil
	quiet, err := c.drainReplicas(ctx, o, lower || stayDrained || surplus && !cannotRaise)
	if err != nil {
		return err
	}
	if want > held || lower && quiet {
		c.try(taskScale, retryAfter, func() error { return c.setMinimum(ctx, want) })
	} else {
		delete(c.attempts, taskScale)
	}
	return nil
}

// wakeMinimum is the minimum replica count that --wake needs now, within the deployment's maximum.
func (c *Controller) wakeMinimum(o *observation, d Decision) int {
	known := c.account.containers
	if known.name != c.WakeDeployment {
		return 0
	}
	need := min(d.Wake, c.WakeLimit)
	if need > 0 && o.startingJobs() > 0 {
		need = max(need, known.live())
		if o.table.Renting.Scaled != "" {
			need = max(need, known.scaling.Min)
		}
	}
	return min(need, known.scaling.Max)
}

// stopScaling hands a deployment back to its owner, with its remaining replicas accepting jobs.
func (c *Controller) stopScaling(ctx context.Context, o *observation) (err error) {
	delete(c.attempts, taskScale)
	for _, m := range o.members {
		if n, _ := c.Node(m.ID); o.isReplica(m) && n.Drain != nil && n.Drain.Actor == byRenting {
			err = errors.Join(err, c.Commit(ctx, &state.DrainNode{ID: m.ID, Undo: true}))
		}
	}
	if err != nil || !o.allReported(c.began) {
		return err
	}
	return c.Commit(cluster.ActedBy(ctx, ""), &operations.SetScaled{})
}

// canRecordScaling reports whether any server that may lead next would restore the count. An older
// one takes it for part of the deployment's name, and leaves the minimum raised.
func (c *Controller) canRecordScaling() bool {
	return c.Level() >= state.RestoredReplicasLevel
}

// wakeProblems warns if --wake starts replicas at Verda that the leader can't protect.
func (c *Controller) wakeProblems(o *observation, s *snapshot) []status.Problem {
	var kind *condition.Kind
	args := condition.Args{Detail: "--wake starts containers at Verda, which can stop them in the middle of a job"}
	switch known := s.account.containers; {
	case c.WakeDeployment == "" || o.Renting.On:
		return nil
	case !c.connected():
		kind = condition.WakeUnprotected
	case !c.canRecordScaling():
		kind = condition.WakeNeedsUpgrade
	case known.name == c.WakeDeployment && known.missingSince != 0:
		kind, args.Name = condition.WakeDeploymentMissing, c.WakeDeployment
	default:
		return nil
	}
	return []status.Problem{kind.New(args)}
}
