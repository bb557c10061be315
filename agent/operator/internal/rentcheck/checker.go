// Package rentcheck runs the rental check on the leader: it rents one machine, follows it to a GPU
// check, a test job and optionally the default template or a rehearsal, and deletes it. A machine that
// fails gives way to the next offer. Each finished step is stored, so a new leader resumes the check, and
// the machine is released whatever else happens.
package rentcheck

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/internal/publicaddress"
	"github.com/ahelme/comfyume/agent/internal/rental/naming"
	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/rehearsal"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// Durations in milliseconds, the unit of the tables.
const (
	second = 1000
	minute = 60 * second

	defaultLimit   = 40 * minute  // until the test job has finished
	renderLimit    = 45 * minute  // for downloading the template's models and rendering it
	rehearsalLimit = 100 * minute // likewise, for two takes of all templates
	// deleteLimit allows for a machine that cannot be deleted until Verda has finished provisioning it.
	deleteLimit = 30 * minute
)

// actor appears in the activity log when the check releases its machine.
const actor = "the rehearsal"

// Renter is the capacity controller.
type Renter interface {
	Rent(context.Context, orders.Rent) (string, error)
	ReleaseMachine(context.Context, orders.Named) (string, error)
	HandOver(ctx context.Context, name string) (bool, error)
	Refresh(context.Context, orders.Base) (string, error)
	Show(*status.Plan, status.Order)
	NextPlacement(orders.Offer) (capacity.Placement, error)
}

// Setup adds each machine's installation progress to a plan.
type Setup interface {
	Show(*status.Plan, status.Order)
}

// TestJob starts a machine's test job, or reports its state.
type TestJob interface {
	Advance(context.Context, orders.Named) (string, error)
}

// Renderer runs the default template.
type Renderer interface {
	// Advance continues a run, and describes its state.
	Advance(ctx context.Context, run *operations.Run, jobID, title string) (string, error)
	// CancelJobs cancels the test job and the render on a workshop machine.
	CancelJobs(ctx context.Context, machine string) error
}

// Checker runs rental checks. All fields but Address are required.
type Checker struct {
	*world.World
	Renting    Renter
	Rehearsals *rehearsal.Desk
	Address    publicaddress.Prober
	Setup      Setup
	TestJob    TestJob
	Renderer   Renderer

	work    sync.Mutex // serialises rounds and orders, and guards attempt
	attempt attempt

	progress atomic.Pointer[progress]
}

// progress describes the running step of the check that rented machine.
type progress struct {
	machine string
	step    operations.RentCheckStep
	words   string
}

// Verbs returns the operations for the rental check.
func (c *Checker) Verbs() api.Table {
	rented := &operations.PutRented{}
	return api.Table{
		api.Op("rental-check.estimate", status.VerbEstimateCheck, api.Spending, api.Verb(c.Estimate), "Get the rental check's cost, in check_estimate."),
		orders.Op("rental-check.start", status.VerbStartCheck, c.Start,
			"Start the rental check. Its report is in rent_check.", &operations.SetRentCheck{}, rented),
		orders.Op("rental-check.cancel", status.VerbCancelCheck, c.cancel,
			"Cancel the rental check and delete its machine, whose name is optional.", &operations.SetRentCheck{}, rented),
	}
}

// Start begins a check and orders its machine. Repeating an order's ID rents no second machine. If
// the order is refused before Verda is asked, the previous report is kept.
func (c *Checker) Start(ctx context.Context, o orders.Check) (string, error) {
	if err := c.Agreed(ctx, operations.KindSetRentCheck); err != nil {
		return "", err
	}
	c.work.Lock()
	defer c.work.Unlock()
	orderID := capacity.OrderID(ctx)
	renting, name := c.Operations().Renting, capacity.OrderedMachine(orderID)
	previous := renting.Check
	switch step, _ := previous.Current(); {
	case ordered(previous, name):
		return c.started(previous), nil
	case step != "":
		return "", cluster.Errorf(cluster.Conflict, "A rehearsal is already running on %s. Wait for it to finish, or cancel it.", previous.Machine)
	case !renting.Settings.On:
		return "", cluster.Errorf(cluster.Conflict, "The rehearsal can't start because renting is off. Turn it on first; a small budget is enough.")
	case o.Rehearse && c.Level() < operations.RehearsingCheckLevel:
		return "", cluster.Errorf(cluster.Conflict, "This needs every server to be upgraded. Until then, add a GPU on the Machines page, and rehearse once it is ready.")
	case o.Until != 0 && o.Until <= world.Now():
		return "", cluster.Errorf(cluster.Invalid, "The check's time limit has already passed.")
	}
	if err := c.requireAddress(ctx, o); err != nil {
		return "", err
	}
	offer, err := c.estimate(ctx, o)
	if err != nil {
		return "", err
	}

	// From here on, it no longer matters whether the caller is still waiting.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*time.Minute)
	defer cancel()
	now := world.Now()
	check := operations.RentCheck{
		Revision: previous.Revision, Began: now, Deadline: cmp.Or(o.Until, now+defaultLimit), Machine: name, Type: offer.Type,
		Render: o.Render && !o.Rehearse, Rehearse: o.Rehearse,
	}
	if usual, err := c.Renting.NextPlacement(orders.Offer{}); err != nil || usual.Type.Name != offer.Type {
		check.SameType = true
	}
	if err := c.save(ctx, &check); err != nil {
		return "", err
	}
	rent := orders.Offer{Type: offer.Type, Spot: offer.Spot, Until: timeLimit(check)}
	_, refusal := c.Renting.Rent(capacity.WithOrderID(ctx, orderID), orders.Rent{Offer: rent, Rehearsal: true})
	if refusal == nil {
		return c.started(check), nil
	}
	ctx = cluster.ActedBy(ctx, "")
	row, exists := c.Operations().Renting.Machine(name)
	if !exists {
		previous.Revision = check.Revision
		return "", cmp.Or(c.save(ctx, &previous), refusal)
	}
	if row.Stage.Active() {
		return c.started(check), nil // the next round learns what became of the order
	}
	r := c.observe(check)
	return c.started(check), errors.Join(r.conclude(ctx, failed(refusal.Error())), c.save(ctx, &r.check))
}

func (c *Checker) started(check operations.RentCheck) string {
	row, _ := c.Operations().Renting.Machine(check.Machine)
	return "Started the rehearsal on " + cmp.Or(naming.Introduce(row), check.Machine) + "."
}

func (c *Checker) cancel(ctx context.Context, in orders.Named) (string, error) {
	c.work.Lock()
	defer c.work.Unlock()
	check := c.Operations().Renting.Check
	step, _ := check.Current()
	switch {
	case step == "" || in.Name != "" && !ordered(check, in.Name):
		return "No rental check is running.", nil
	case step == operations.CheckDelete:
		return check.Machine + " is already being deleted.", nil
	}
	finish(&check, operations.CheckOutcome{Result: operations.Stopped})
	return "Rehearsal stopped. " + check.Machine + " is being deleted.", c.save(ctx, &check)
}

// finish ends the running step.
func finish(check *operations.RentCheck, outcome operations.CheckOutcome) {
	outcome.Step, _ = check.Current()
	outcome.Ended, outcome.Detail, outcome.Warning = world.Now(), cluster.Plain(outcome.Detail, 1000), cluster.Plain(outcome.Warning, 400)
	check.Finished = append(slices.Clone(check.Finished), outcome)
}

func (c *Checker) save(ctx context.Context, check *operations.RentCheck) error {
	if err := c.Commit(ctx, &operations.SetRentCheck{RentCheck: *check}); err != nil {
		return err
	}
	check.Revision++
	return nil
}

// renting returns the capacity controller's view.
func (c *Checker) renting() status.Renting {
	var p status.Plan
	c.Renting.Show(&p, status.Order{})
	return p.Renting
}

// Concerns has none: the capacity controller reports machines that fail or cannot be deleted.
func (*Checker) Concerns() []status.Problem { return nil }
