package capacity

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
)

// Verda can't stop a chosen replica, so each container has a deployment of its own, which is scaled to
// 0 or 1 and then reused. A deployment from an earlier release may have several replicas and rows. It
// keeps them all until every row is released.

const (
	// releasedRestart is the end of a container whose key is about to expire.
	releasedRestart operations.Reason = "restart"
	// releasedNoDeployment is the end of an order for which Verda refused a further deployment.
	releasedNoDeployment operations.Reason = "no-deployment"
	// stopTime is the least time that Verda takes to stop a running replica.
	stopTime = 30 * second
	// saveLimit is how long a released replica may take to save its installation for the next start.
	saveLimit = 10 * minute
	// billingInterval is assumed to be charged in full once a replica has begun it.
	billingInterval = 10 * minute
)

func scaleTask(deployment string) string { return "scale " + deployment }

func isManaged(m world.Machine) bool {
	return !m.Core() && strings.HasPrefix(m.Name, operations.ReplicaPrefix)
}

// rowsIn returns a deployment's billable rows.
func rowsIn(r operations.Renting, deployment string) (rows []operations.Rented) {
	for _, row := range r.Machines {
		if row.Container && row.Instance == deployment && row.Stage.Billable() {
			rows = append(rows, row)
		}
	}
	return rows
}

// containerProvider rents serverless containers.
type containerProvider struct{ c *Controller }

func (k containerProvider) prepare(ctx context.Context, p *purchase) (err error) {
	if p.spec, err = k.c.containerSpec(ctx, p.settings, p.row); err != nil {
		return fmt.Errorf("could not generate the container's start command: %w", err)
	}
	p.deployment, err = k.c.chooseDeployment(ctx)
	return err
}

// start leaves scaling up to status, so that nothing is billed before the row names its deployment.
func (k containerProvider) start(ctx context.Context, p *purchase) error {
	existing := k.c.account.deploymentNames()
	err := k.c.deploy(ctx, p)
	if verda.Uncertain(err) {
		err = k.c.deploy(ctx, p)
	}
	if err == nil {
		p.row.Stage, p.row.Instance = operations.StageRunning, p.deployment
		return nil
	}
	why := refusalReason(err)
	if _, fromVerda := errors.AsType[*verda.Error](err); fromVerda {
		p.row.Log = err.Error()
	}
	typeAccepted := slices.ContainsFunc(k.c.Operations().Renting.Machines, func(row operations.Rented) bool {
		return row.Container && row.Stage == operations.StageRunning && row.Type == p.row.Type
	})
	further := len(existing) > 0 && !slices.Contains(existing, p.deployment)
	if further && (isQuotaError(err) || why == operations.ReleasedRefused && typeAccepted) {
		why, err = releasedNoDeployment, refusedDeployment(p.row)
	}
	markGone(&p.row, why)
	return err
}

func (k containerProvider) status(ctx context.Context, o *observation, row *operations.Rented) {
	d, keyExpires, keyMargin := k.c.account.deployment(row.Instance), row.KeyExpires, int64(24*hour)
	if first := o.table.Renting.Managed; first.Name == row.Instance {
		keyExpires = cmp.Or(keyExpires, first.KeyExpires)
	}
	if o.InClass {
		keyMargin = 0 // A running replica doesn't need its key.
	}
	switch {
	case row.Instance == "":
		if o.Now-row.Requested > orderDeadline.Milliseconds() { // Its leader stopped, and nothing was scaled up for it.
			markGone(row, operations.ReleasedNotCreated)
		}
	case d.deleted(), row.Stage == operations.StageDeleting && d.stopped():
		markGone(row, operations.ReleasedReclaimed)
	case keyExpires != 0 && keyExpires-o.Now <= keyMargin:
		release(row, releasedRestart)
	case row.Stage == operations.StageRunning && d.readable():
		k.c.bindReplica(o, d, row)
		k.c.scale(ctx, d, max(1, d.scaling.Min))
	}
}

func (k containerProvider) stop(ctx context.Context, o *observation, row operations.Rented) error {
	return k.c.stopDeployment(ctx, o, k.c.account.deployment(row.Instance))
}

// bindReplica records the name under which a container last joined. Verda restarts a replica that ends.
func (c *Controller) bindReplica(o *observation, d *deployment, row *operations.Rented) {
	member, joined := o.member(row.Name)
	if member.Here {
		row.Member = member.Name
	}
	if member.Here || joined && member.Seen == 0 && !o.allReported(c.began) {
		return
	}
	rows := rowsIn(c.Operations().Renting, d.name) // Another row may have been bound in this round.
	for _, m := range o.members {
		if m.Here && d.hosts(m) && !slices.ContainsFunc(rows, func(other operations.Rented) bool { return other.Hosts(m.Name) }) {
			row.Member = m.Name
		}
	}
}

// stopDeployment scales a deployment to zero once no row needs it and its replicas have finished their work.
func (c *Controller) stopDeployment(ctx context.Context, o *observation, d *deployment) error {
	rows := rowsIn(c.Operations().Renting, d.name)
	if !d.readable() || slices.ContainsFunc(rows, func(row operations.Rented) bool { return row.Stage != operations.StageDeleting }) {
		return nil
	}
	for _, m := range o.members {
		if !d.hosts(m) || d.scaling.Min == 0 {
			continue
		}
		if m.Drain == nil {
			return c.Commit(ctx, &state.DrainNode{ID: m.ID})
		}
		age := o.Now - m.Drain.At
		saving := m.Host.Saving && works(m) && age < saveLimit && !o.BudgetSpent
		if age < drainTime || saving || o.held[m.Name] > 0 && age < drainLimit {
			return nil
		}
	}
	c.scale(ctx, d, 0)
	return nil
}

func (c *Controller) scale(ctx context.Context, d *deployment, replicas int) {
	if d.scaling.Min == replicas {
		delete(c.attempts, scaleTask(d.name))
		return
	}
	c.try(scaleTask(d.name), retryAfter, func() error {
		if now := world.Now(); now-d.at < tolerance {
			d.at = now // The old minimum kept them running, and they may be gone by the next read.
		}
		d.current, d.readAt = false, 0 // Whatever the answer, the change may have been made.
		return c.Verda.SetMinReplicas(ctx, d.name, replicas)
	})
}

// sweepContainers stops the deployments that have no row, as after a restore, and removes replicas that
// have ended from the workshop.
func (c *Controller) sweepContainers(ctx context.Context, o *observation) (err error) {
	renting := c.Operations().Renting
	for i := range c.account.managed {
		if d := &c.account.managed[i]; len(rowsIn(renting, d.name)) == 0 {
			err = errors.Join(err, c.stopDeployment(ctx, o, d))
		}
	}
	for _, m := range o.members {
		ended := isManaged(m) && !m.Here && o.held[m.Name] == 0 && o.Now-m.Joined >= reportTime && o.allReported(c.began) && !c.connectivity.cutOff(o.Now)
		if ended && !slices.ContainsFunc(o.table.Renting.Machines, func(row operations.Rented) bool {
			newest, _ := o.member(row.Name)
			return row.Stage != operations.StageDeleted && newest.ID == m.ID
		}) {
			err = errors.Join(err, c.Commit(ctx, &state.LeaveNode{ID: m.ID}))
		}
	}
	return err
}

// BilledTime returns the milliseconds that are charged for a rental of some length.
func BilledTime(millis int64, container bool) int64 {
	if !container {
		return millis
	}
	return (millis + billingInterval - 1) / billingInterval * billingInterval
}
