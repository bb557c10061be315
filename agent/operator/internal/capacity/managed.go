package capacity

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
)

// Each replica of the managed deployment has an ordinary row, so the rules for machines apply to it.
// The deployment's minimum replica count follows the rows. Verda chooses which replica stops and
// restarts those that end, so a row stands for one unit of that count, and its Member can change.

const (
	// releasedRestart is the end of a replica that had to stop with all the others.
	releasedRestart operations.Reason = "restart"
	// releasedKeyExposed is the end of a replica that refused to start ComfyUI.
	releasedKeyExposed operations.Reason = "key-exposed"
	// offlineLag is how long a stopped replica may still appear to be online.
	offlineLag = 15 * second
	// stopTime is the least time that Verda takes to stop a running replica.
	stopTime = 30 * second
	// saveLimit is how long a released replica may take to save its installation for the next start.
	saveLimit = 10 * minute
	// billingInterval is assumed to be charged in full once a replica has begun it.
	billingInterval = 10 * minute

	taskScaleManaged = "scale containers"
	taskDiscover     = "find deployment"
)

var errContainersChanging = errors.New("another container is still being ordered or stopped, so try again in a few minutes")

func isManaged(m world.Machine) bool {
	return !m.Core() && strings.HasPrefix(m.Name, operations.ReplicaPrefix)
}

// containerRows returns the containers that are in one of some stages.
func containerRows(r operations.Renting, stages ...operations.Stage) (rows []operations.Rented) {
	for _, row := range r.Machines {
		if row.Container && slices.Contains(stages, row.Stage) {
			rows = append(rows, row)
		}
	}
	return rows
}

// readManaged also finds a deployment whose record was lost in a restore or a takeover.
func (c *Controller) readManaged(ctx context.Context) {
	if c.Operations().Renting.Managed.Name == "" && c.Level() >= operations.ContainersLevel {
		c.try(taskDiscover, hour, func() error {
			found, err := c.findDeployment(ctx)
			switch {
			case c.owns(found):
				return c.recordDeployment(ctx, operations.ManagedDeployment{Name: found.Name})
			case verda.Temporary(err):
				return err
			}
			return nil
		})
	}
	c.followDeployment(ctx, readManaged, &c.account.managed, containers{name: c.Operations().Renting.Managed.Name, managed: true})
}

// containersChanging reports whether a new container must wait. Raising the count during a
// scale-down would keep the replica that was released.
func (c *Controller) containersChanging(r operations.Renting) bool {
	running, known := len(containerRows(r, operations.StageRunning)), c.account.managed
	changing := containerRows(r, operations.StageRequested, operations.StageDraining, operations.StageDeleting)
	return r.Settings.Containers && (len(changing) > 0 || known.size() > running || running > 0 && known.missingSince != 0)
}

// placeContainer prepares the deployment unless it is running, and enters the outcome in the row.
func (c *Controller) placeContainer(ctx context.Context, row *operations.Rented, spec verda.ContainerSpec) (err error) {
	if len(containerRows(c.Operations().Renting, operations.StageRunning)) == 0 {
		if err = c.deploy(ctx, spec); verda.Uncertain(err) {
			err = c.deploy(ctx, spec)
		}
	}
	if err != nil {
		release(row, operations.ReleasedNotCreated)
		row.Stage = operations.StageCleaning
		return err
	}
	row.Stage, row.Instance = operations.StageRunning, c.Operations().Renting.Managed.Name
	return nil
}

// bindReplicas gives each replica that has joined a row, and removes those that have ended without one.
func (c *Controller) bindReplicas(ctx context.Context) (err error) {
	if c.Operations().Renting.Managed.Name == "" {
		return nil
	}
	ctx = cluster.ActedBy(ctx, "")
	o := observe(c.World)
	gone := func(m world.Machine) bool { return !m.Here && (m.ID == "" || m.Seen != 0 || o.allReported(c.began)) }
	vacant := slices.DeleteFunc(containerRows(o.table.Renting, operations.StageRunning), func(row operations.Rented) bool {
		member, _ := o.member(row.Name)
		return !gone(member)
	})
	slices.SortStableFunc(vacant, func(a, b operations.Rented) int { return strings.Compare(a.Member, b.Member) }) // unused rows first
	for _, m := range o.members {
		switch {
		case !isManaged(m) || o.isRented(m):
		case m.Here && len(vacant) > 0:
			row := vacant[0]
			vacant, row.Member = vacant[1:], m.Name
			err = errors.Join(err, c.put(ctx, &row))
		case gone(m) && o.held[m.Name] == 0 && o.Now-m.Joined >= reportTime && !c.connectivity.cutOff(o.Now):
			err = errors.Join(err, c.Commit(cluster.ActedBy(ctx, byRenting), &state.LeaveNode{ID: m.ID}))
		}
	}
	return err
}

// followContainer updates a row with the state of the deployment.
func (c *Controller) followContainer(o *observation, row *operations.Rented) {
	known, record := c.account.managed, o.table.Renting.Managed
	keyMargin := int64(24 * hour)
	if o.InClass {
		keyMargin = 0 // Running replicas don't need the key.
	}
	switch {
	case row.Instance == "":
		if o.Now-row.Requested > orderDeadline.Milliseconds() { // Its leader stopped, and nothing was scaled up for it.
			release(row, operations.ReleasedNotCreated)
			row.Stage = operations.StageCleaning
		}
	case row.Instance != record.Name, known.missingSince != 0 && o.Now-known.missingSince >= tolerance && known.size() == 0:
		release(row, operations.ReleasedReclaimed)
		row.Stage = operations.StageCleaning
	case record.KeyExpires != 0 && record.KeyExpires-o.Now <= keyMargin:
		release(row, releasedRestart)
	}
}

// scaleManaged makes the minimum replica count follow the rows.
func (c *Controller) scaleManaged(ctx context.Context) error {
	known := &c.account.managed
	if !known.current || known.missingSince != 0 {
		return nil
	}
	o := observe(c.World) // This round may have changed rows and drains.
	renting := o.table.Renting
	running, held := len(containerRows(renting, operations.StageRunning)), known.scaling.Min
	want := min(max(held, running), running+len(containerRows(renting, operations.StageDraining)))
	online := slices.DeleteFunc(slices.Clone(o.members), func(m world.Machine) bool { return !isManaged(m) || !m.Here && o.held[m.Name] == 0 })
	surplus := known.live() > want || want < held && len(online) > want
	quiet, err := c.drainManaged(ctx, o, surplus)
	if len(known.replicas) > want {
		c.managedSurplusAt = o.Now
	}
	switch {
	case err != nil:
		return err
	case want > held, want < held && (quiet || !surplus):
		c.try(taskScaleManaged, retryAfter, func() error {
			if o.Now-known.at < tolerance {
				known.at = o.Now // The old minimum kept them running, and they may be gone by the next read.
			}
			known.current = false // Whatever the answer, the change may have been made.
			c.expire(readManaged)
			return c.Verda.SetMinReplicas(ctx, known.name, want)
		})
		return nil
	}
	delete(c.attempts, taskScaleManaged)
	if known.size() > want || want > 0 && (o.Now-c.managedSurplusAt < offlineLag || !o.allReported(c.began)) {
		return nil
	}
	return c.finishStopping(ctx, o)
}

// drainManaged drains or resumes every replica. quiet reports whether any of them can be stopped.
func (c *Controller) drainManaged(ctx context.Context, o *observation, drain bool) (quiet bool, err error) {
	quiet = true
	for _, m := range o.members {
		switch {
		case !isManaged(m):
		case drain && m.Drain == nil:
			quiet = false
			err = errors.Join(err, c.Commit(ctx, &state.DrainNode{ID: m.ID}))
		case drain:
			age := o.Now - m.Drain.At
			saving := m.Host.Saving && works(m) && age < saveLimit && !o.BudgetSpent
			quiet = quiet && age >= drainTime && !saving && (o.held[m.Name] == 0 || age >= drainLimit)
		case m.Drain != nil && m.Drain.Actor == byRenting && o.isRented(m) && !o.isLeaving(m.Name):
			err = errors.Join(err, c.Commit(ctx, &state.DrainNode{ID: m.ID, Undo: true}))
		}
	}
	return quiet, err
}

// finishStopping ends the released rows once the surplus has gone. If Verda stopped a healthy replica
// in place of a faulty one, only scaling to zero is sure to end the faulty one.
func (c *Controller) finishStopping(ctx context.Context, o *observation) (err error) {
	renting := o.table.Renting
	running, restart := containerRows(renting, operations.StageRunning), false
	for _, row := range containerRows(renting, operations.StageDeleting) {
		restart = restart || (failed(row) || timedOut(row)) && slices.ContainsFunc(running, o.unresponsive)
		if member, _ := o.member(row.Name); member.Here && len(running) > 0 {
			row.Member = "" // It takes the row of the replica that was stopped.
		}
		row.Stage = operations.StageCleaning
		err = errors.Join(err, c.put(cluster.ActedBy(ctx, ""), &row))
	}
	if !restart {
		return err
	}
	for _, row := range running {
		release(&row, releasedRestart)
		err = errors.Join(err, c.put(ctx, &row))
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
