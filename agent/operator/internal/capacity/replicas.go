package capacity

import (
	"cmp"
	"context"
	"errors"

	"github.com/ahelme/comfyume/agent/internal/rental/health"
	"github.com/ahelme/comfyume/agent/internal/rental/history"
	"github.com/ahelme/comfyume/agent/operator/internal/spending"
	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
)

// containers caches the latest data about a container deployment.
type containers struct {
	name     string
	managed  bool       // the workshop created it
	price    jobs.Price // of one replica
	pricedAt int64
	scaling  verda.Scaling
	replicas []verda.Replica
	at       int64
	current  bool // scaling has been read since it was last changed

	missingSince int64 // start of an unbroken series of 404 replies

	// These are only read for the workshop's own deployments.
	compute     verda.Compute
	spot        bool
	replicaName string // see naming.ReplicaVariable
}

const (
	taskScale = "scale"
	// replicaLinger is how long replicas are held after the last job, before Verda's own delay begins.
	replicaLinger = minute
)

// followedDeployment is the one deployment whose replicas are listed and metered.
func followedDeployment(w *world.World, renting operations.Renting) string {
	scaled, _ := renting.ScaledDeployment()
	if renting.Settings.On {
		return cmp.Or(scaled, renting.Settings.Deployment, w.WakeDeployment)
	}
	return cmp.Or(scaled, w.WakeDeployment, renting.Settings.Deployment)
}

// ReplicaPrice returns the price at which Charges lists replicas, and when their list was last read.
func (c *Controller) ReplicaPrice() (price jobs.Price, listedAt int64) {
	known := c.snapshot().account.containers
	return known.price, known.at
}

// size is the number of replicas that exist or have been asked for.
func (k containers) size() int { return max(k.scaling.Min, len(k.replicas)) }

// live counts the replicas that Verda isn't stopping.
func (k containers) live() (n int) {
	for _, r := range k.replicas {
		if r.Status != "terminating" {
			n++
		}
	}
	return n
}

// followDeployment keeps the cache of the admin's own deployment current.
func (c *Controller) followDeployment(ctx context.Context, name string) {
	known := &c.account.containers
	if name != known.name {
		*known = containers{name: name}
		delete(c.attempts, readReplicas)
	}
	if name == "" {
		return
	}
	interval := int64(minute)
	if len(known.replicas) != known.scaling.Min {
		interval = 10 * second
	}
	c.try(readReplicas, interval, func() error { return c.readDeployment(ctx, known) })
}

func (c *Controller) readDeployment(ctx context.Context, known *containers) error {
	scaling, err := c.Verda.Scaling(ctx, known.name)
	if err == nil && known.managed {
		err = c.checkOwned(ctx, known)
	}
	if errors.Is(err, verda.ErrNotFound) {
		known.missingSince = cmp.Or(known.missingSince, world.Now())
	} else {
		known.current = known.current && (!known.managed || known.missingSince == 0) // It may be another's now.
		known.missingSince = 0
	}
	if known.missingSince != 0 && world.Now()-known.missingSince >= tolerance { // deleted, so there is nothing left to scale down
		*known = containers{name: known.name, managed: known.managed, current: true, missingSince: known.missingSince}
	}
	if err != nil {
		return err
	}
	replicas, err := c.Verda.Replicas(ctx, known.name)
	if err != nil {
		return err
	}
	known.scaling, known.current = scaling, true
	if len(replicas) > 0 || scaling.Min == 0 { // with a minimum, an empty list proves nothing
		known.replicas, known.at = replicas, world.Now()
	}
	if world.Now()-known.pricedAt < hour && known.price.Currency == verda.PriceCurrency(c.account.currency) {
		return nil
	}
	price, err := c.replicaPrice(ctx, known.name)
	if err == nil {
		known.price, known.pricedAt = price, world.Now()
	}
	return err
}

func (c *Controller) replicaPrice(ctx context.Context, name string) (jobs.Price, error) {
	deployment, err := c.Verda.Deployment(ctx, name)
	if err != nil {
		return jobs.Price{}, err
	}
	price, err := c.Verda.ReplicaPrice(ctx, deployment, c.account.currency)
	return jobs.Price{Hour: price, Currency: verda.PriceCurrency(c.account.currency)}, err
}

// reconcileReplicas sets the deployment's minimum replica count. Verda may stop any replica above
// the minimum, busy or not. So the minimum is lowered only while all replicas are drained and hold
// no job, and they stay drained until the surplus has gone.
func (c *Controller) reconcileReplicas(ctx context.Context, o *observation, d Decision) error {
	known := c.account.containers
	if !known.current {
		return nil
	}
	if !o.Renting.On || o.Renting.Deployment != known.name {
		c.replicasWorked = 0
		return c.protectReplicas(ctx, o, d)
	}
	want, held := 0, known.scaling.Min
	online := 0
	for _, m := range o.members {
		if o.isReplica(m) && m.Here {
			online++
		}
		installing := m.Here && o.Now-m.Joined < health.ReadyLimit && c.Host != nil && c.Host.SettingUp(m.Name)
		if o.isReplica(m) && (works(m) || installing || o.held[m.Name] > 0) {
			c.replicasWorked = o.Now
		}
	}
	if held == 0 || c.replicasWorked == 0 {
		c.replicasWorked = o.Now
	}
	if o.Now-c.replicasWorked >= health.JoinLimit {
		c.replicasFailed = o.Now
	}
	if o.Now-c.replicasFailed >= o.replicaPause() {
		for _, w := range d.Wanted {
			if w.Name == "" {
				want++
			}
		}
	}
	if o.Unfunded > 0 || o.OnlyClassMoney {
		want = min(want, max(0, held-1))
	}
	if !o.allReported(c.began) {
		want = min(want, held) // a machine that has yet to report to this leader may be one of the admin's own
	}
	lower := c.shouldLower(o, want < held, false)
	quiet, err := c.drainReplicas(ctx, o, lower || max(online, len(known.replicas)) > held || held == 0)
	switch {
	case err != nil:
		return err
	case o.table.Renting.Scaled == "" && (want > 0 || held > 0):
		if err := c.Commit(cluster.ActedBy(ctx, ""), &operations.SetScaled{Deployment: known.name}); err != nil {
			return err
		}
	}
	if want <= held && (!lower || !quiet) {
		delete(c.attempts, taskScale)
		return nil
	}
	c.try(taskScale, retryAfter, func() error {
		if want > held {
			more, refusal := affordableReplicas(c.outlookFor(o.purpose(), o.table, &c.account), o.purpose(), known.price, want-held)
			if want = held + more; more == 0 {
				return refusal
			}
		}
		return c.setMinimum(ctx, want)
	})
	return nil
}

// affordableReplicas returns how many of some new replicas the spending rule allows, and why it allows no more.
func affordableReplicas(outlook spending.Outlook, p spending.Purpose, price jobs.Price, wanted int) (int, error) {
	for n := range wanted {
		if err := outlook.Check(p, price, price.Hour*shortestRental/hour); err != nil {
			return n, err
		}
		outlook = outlook.With(spending.Machine{Price: price})
	}
	return wanted, nil
}

// replicaPause is how long scaling up stops after no replica became ready.
func (o *observation) replicaPause() int64 {
	if o.InClass {
		return history.ClassPause
	}
	return history.Memory
}

// shouldLower reports whether a minimum that is too high has been so for long enough.
func (c *Controller) shouldLower(o *observation, tooHigh, immediately bool) bool {
	if !tooHigh {
		c.surplusSince = 0
		return false
	}
	c.surplusSince = cmp.Or(c.surplusSince, o.Now)
	return immediately || o.BudgetSpent || o.EndedAt != 0 || o.Now-c.surplusSince >= replicaLinger
}

func (c *Controller) setMinimum(ctx context.Context, n int) error {
	c.account.containers.current = false // whatever the answer, the change may have been made
	c.expire(readReplicas)
	return c.Verda.SetMinReplicas(ctx, c.account.containers.name, n)
}

// drainReplicas drains or resumes every replica, and removes those that have ended. quiet reports
// whether all are drained and none holds a job, or has done so for longer than drainLimit.
func (c *Controller) drainReplicas(ctx context.Context, o *observation, drain bool) (quiet bool, err error) {
	quiet = true
	for _, m := range o.members {
		if !o.isReplica(m) {
			continue
		}
		busy := o.held[m.Name] > 0
		quiet = quiet && m.Drain != nil && o.Now-m.Drain.At >= drainTime && (!busy || c.surplusSince != 0 && o.Now-c.surplusSince >= drainLimit)
		switch {
		case !m.Here && !busy && o.Now-m.Seen > reportTime:
			err = errors.Join(err, c.Commit(ctx, &state.LeaveNode{ID: m.ID}))
		case drain && m.Drain == nil:
			err = errors.Join(err, c.Commit(ctx, &state.DrainNode{ID: m.ID}))
		case !drain && m.Drain != nil && m.Drain.Actor == byRenting:
			err = errors.Join(err, c.Commit(ctx, &state.DrainNode{ID: m.ID, Undo: true}))
		}
	}
	// A new leader does not know which machines are replicas until they have reported.
	for _, m := range o.members {
		quiet = quiet && (m.Seen != 0 || o.held[m.Name] == 0 && o.Now-c.began >= reportTime)
	}
	return quiet, err
}
