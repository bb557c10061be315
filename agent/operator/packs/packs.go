// Package packs takes a pack of custom nodes from somebody's wish into an environment. It promises that only
// the commit which the instructor saw is installed, that nothing of a pack runs before that, and that one
// which breaks its environment everywhere is taken out. It refuses to call a pack safe.
package packs

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// Desk is the leader's.
type Desk struct {
	*world.World
	Registry Registry
	// Loaded reports whether every gateway includes a worker description in /object_info. Nil: they do.
	Loaded func(cluster.Ref) bool

	editing sync.Mutex // see editSoftware

	offeredKeys sync.Map // environment number to Environment.Key; see offered

	worked [models.MaxEnvironments]int64 // the revision of each that has run somewhere; Round's own

	firstBlamed [models.MaxEnvironments]blame // only used by Round
	firstRound  time.Time                     // only used by Round
}

// common is the environment of packs that get along.
const common = "common"

// editSoftware makes one edit at a time. Concurrent edits conflict, and EditSoftware retries only a few times.
func (d *Desk) editSoftware(ctx context.Context, deed operations.Deed, name string, change func(*operations.Software) error) error {
	d.editing.Lock()
	defer d.editing.Unlock()
	return d.EditSoftware(ctx, deed, name, change)
}

// Verbs returns the instructor's operations for node packs.
func (d *Desk) Verbs() api.Table {
	software := &operations.SetSoftware{}
	approvePack := func(ctx context.Context, in orders.Approve) (string, error) {
		return d.editPack(ctx, operations.DidApprove, in.Name, func(s *operations.Software, p *operations.Pack) (string, error) { return d.approve(s, p, in) })
	}
	removePack := func(ctx context.Context, in orders.Named) (string, error) {
		return d.editPack(ctx, operations.DidRemove, in.Name, remove)
	}
	return api.Table{
		orders.Op("packs.approve", "pack/approve", approvePack, "Approve and install a reviewed node pack.", software).Needs("name", "commit"),
		orders.Op("packs.remove", "pack/remove", removePack, "Remove or decline a node pack.", software).Needs("name"),
		orders.Op("packs.set-strict", "pack/strict", d.setStrict, "Turn strict mode on or off for the named environment.", software).Needs("name"),
		orders.Op("packs.roll-back", "pack/rollback", d.rollBack, "Undo the last change to the named environment.", software).Needs("name"),
	}
}

// RequestOperation returns the verb that a gateway also sends for participants.
func (d *Desk) RequestOperation() api.Operation {
	return api.Op("packs.request", "pack/ask", api.Spending, api.Verb(d.request), "Request a node pack by its name or link, which starts its review.", &operations.SetSoftware{})
}

// Do runs the operation that an order's verb selects.
func (d *Desk) Do(ctx context.Context, o status.Order) (string, error) {
	return orders.Run(ctx, append(d.Verbs(), d.RequestOperation()), o)
}

func (d *Desk) editPack(ctx context.Context, deed operations.Deed, name string, change func(*operations.Software, *operations.Pack) (string, error)) (words string, err error) {
	err = d.editSoftware(ctx, deed, name, func(s *operations.Software) (err error) {
		p := s.Pack(name)
		if p == nil {
			return cluster.Errorf(cluster.NotFound, "No node pack named %.60q has been requested: %s", name, cure.SeePacks.Say())
		}
		words, err = change(s, p)
		return err
	})
	return words, err
}

func (d *Desk) editEnvironment(ctx context.Context, deed operations.Deed, name string, change func(*operations.Software, *operations.Environment)) error {
	return d.editSoftware(ctx, deed, name, func(s *operations.Software) error {
		e := s.Environment(name)
		if e == nil {
			return cluster.Errorf(cluster.NotFound, "There is no environment %.60q: %s", name, cure.SeePacks.Say())
		}
		change(s, e)
		return nil
	})
}

func (d *Desk) rollBack(ctx context.Context, in orders.Named) (string, error) {
	err := d.editEnvironment(ctx, operations.DidRollBack, in.Name, func(s *operations.Software, e *operations.Environment) { set(s, e, e.Before) })
	return "Rolling back the last change to the " + in.Name + " environment…", err
}

// Ask requests a node pack, and returns the name under which it is listed.
func (d *Desk) Ask(ctx context.Context, o status.Order) (name, words string, err error) {
	plan, err := api.Call[status.Plan](ctx, d.RequestOperation(), o)
	return plan.RequestedPack, plan.Words, err
}

func (d *Desk) request(ctx context.Context, o orders.Pack) (plan status.Plan, err error) {
	var pin operations.Pin
	if known := d.Operations().Software.Pack(o.Name); known != nil {
		pin = known.Pin
	} else if pin, err = d.Registry.Find(ctx, o.Name, o.Nodes, o.User == ""); err != nil {
		return plan, err
	}
	if o.Commit != "" && !operations.ValidName(o.Commit) {
		return plan, cluster.Errorf(cluster.Invalid, "Enter a tag, a branch or a full commit hash. If the name contains a slash or another special character, use the commit hash.")
	}
	err = d.editSoftware(ctx, operations.DidAsk, pin.Name, func(s *operations.Software) error {
		p := s.Pack(pin.Name)
		switch {
		case p == nil:
			if err := makeRoom(s, o.User); err != nil {
				return err
			}
			s.Packs = append(s.Packs, operations.Pack{Pin: pin, State: operations.Reading, Ref: o.Commit})
			p = s.Pack(pin.Name)
		case o.User == "" || p.State == operations.Unreadable && s.Home(p.Name) == nil:
			if !strings.EqualFold(p.Link, pin.Link) {
				p.AskedBy = nil // they asked for another
			}
			*p = operations.Pack{Pin: operations.Pin{Name: p.Name, Link: pin.Link}, State: operations.Reading, Ref: o.Commit, AskedBy: p.AskedBy}
		case !strings.EqualFold(p.Link, pin.Link): // else many would seem to ask for somebody's fake
			return cluster.Errorf(cluster.Conflict, "A different node pack named %s has already been requested, from %s. Tell your instructor which one you need.", p.Name, p.Link)
		}
		if o.User != "" && !slices.Contains(p.AskedBy, o.User) && len(p.AskedBy) < 25 {
			p.AskedBy = append(slices.Clone(p.AskedBy), o.User)
		}
		plan.RequestedPack, plan.Words = p.Name, p.Name+": "+d.standing(*s, *p)+"."
		return nil
	})
	return plan, err
}

// makeRoom refuses a wish too many, and lets the oldest go that came to nothing.
func makeRoom(s *operations.Software, u cluster.User) error {
	open := 0
	for _, p := range s.Packs {
		if (p.State == operations.Reading || p.State == operations.Asked) && slices.Index(p.AskedBy, u) == 0 {
			open++
		}
	}
	over := slices.IndexFunc(s.Packs, func(p operations.Pack) bool {
		return p.State != operations.Reading && p.State != operations.Asked && s.Home(p.Name) == nil
	})
	switch {
	case open >= operations.MaxAsked:
		return cluster.Errorf(cluster.Quota, "You already have %d node pack requests open. Wait for your instructor to review them.", open)
	case len(s.Packs) < operations.MaxPacks:
	case over < 0:
		return cluster.Errorf(cluster.Quota, "The node pack list is full. The instructor needs to remove a node pack first.")
	default:
		s.Packs = slices.Delete(s.Packs, over, over+1)
	}
	return nil
}

func (d *Desk) approve(s *operations.Software, p *operations.Pack, o orders.Approve) (string, error) {
	into := cmp.Or(o.Environment, d.shown(*s, *p).Into)
	switch {
	case p.Commit == "":
		return "", cluster.Errorf(cluster.Conflict, "%s can't be approved. Status: %s.", p.Name, d.standing(*s, *p))
	case len(o.Commit) < 7 || !strings.HasPrefix(p.Commit, o.Commit):
		return "", cluster.Errorf(cluster.Conflict, "That commit doesn't match the version of %s that was checked. %s", p.Name, cure.AnswerPack.Say(p.Name))
	case !operations.ValidName(into):
		return "", cluster.Errorf(cluster.Invalid, "Environment names must start with a letter or digit, and can have up to 80 letters, digits, hyphens, underscores and dots.")
	}
	for _, m := range d.builders() {
		if tooOld(m.Report, p.Pin) { // It would lose the environment's other packs too.
			return "", cluster.Errorf(cluster.Conflict, "%s has submodules or Git requirements, which the agent on %s is too old to install. %s", p.Name, m.Name, cure.UpgradeOlder.Say())
		}
	}
	if s.Environment(into) == nil {
		n := len(s.Environments)
		if n < models.MaxEnvironments {
			s.Environments = append(s.Environments, operations.Environment{})
		} else if n = slices.IndexFunc(s.Environments, func(e operations.Environment) bool { return len(e.Packs) == 0 }); n < 0 {
			return "", cluster.Errorf(cluster.Quota, "The limit of %d environments has been reached (each one uses memory). Add the node pack to an existing environment.", models.MaxEnvironments)
		}
		s.Environments[n] = operations.Environment{Name: into, Number: n}
	}
	if e := s.Environment(into); !slices.Contains(e.Packs, p.Pin) {
		set(s, e, append(operations.Without(e.Packs, p.Name), p.Pin))
	}
	p.State, p.Said = operations.Approved, ""
	return "Approved " + p.Name + ". GPU machines will install it in the " + into + " environment.", nil
}

// remove takes a pack out, or declines it. Of an installed one with a newer commit that waits, it declines that.
func remove(s *operations.Software, p *operations.Pack) (string, error) {
	e, was := s.Home(p.Name), p.State
	if p.State = operations.Declined; e == nil || was != operations.Approved && was != operations.Declined {
		return p.Name + " was declined.", nil
	}
	set(s, e, operations.Without(e.Packs, p.Name))
	return p.Name + " will be removed once the jobs using it have finished.", nil
}

// set gives an environment other packs. A pack is in one environment only, and its row says whether it is.
func set(s *operations.Software, e *operations.Environment, packs []operations.Pin) {
	for _, pin := range packs {
		if other := s.Home(pin.Name); other != nil && other != e {
			other.Before, other.Packs, other.Revision = other.Packs, operations.Without(other.Packs, pin.Name), s.Revision+1
		}
	}
	e.Before, e.Packs, e.Revision = e.Packs, packs, s.Revision+1
	for i := range s.Packs {
		p := &s.Packs[i]
		if home := s.Home(p.Name); home != nil && slices.Contains(home.Packs, p.Pin) {
			p.State = operations.Approved
		} else if p.State == operations.Approved {
			p.State = operations.Declined
		}
	}
}
