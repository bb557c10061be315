package capacity

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/internal/recommend"
	"github.com/ahelme/comfyume/agent/internal/rental/history"
	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/status"
)

// WorkloadSource describes the class that machines are chosen for. It must not call Controller.Do.
type WorkloadSource interface {
	Workload(context.Context) (recommend.Workload, error)
}

// Placement is a machine that is in stock and that the settings allow.
type Placement struct {
	history.Offer
	Type     verda.Type
	Download int64 // the milliseconds that it needs for the models, if it lacks the shared volume
	Highest  int64 // the hourly price of the dearest machine that could take its place
}

var errOverPrice = errors.New("more than your highest hourly price")

// hasMaxPrice reports whether the admin has approved a price, and with it any suitable type and location.
func hasMaxPrice(s operations.RentingSettings) bool { return s.MaxPrice.Hour > 0 }

func exceedsMaxPrice(s operations.RentingSettings, hourly int64) bool {
	return hasMaxPrice(s) && hourly > s.MaxPrice.Hour
}

// readWorkload keeps the last workload if reading fails, because a class needs a machine either way.
func (c *Controller) readWorkload(ctx context.Context) {
	if c.Workloads == nil {
		return
	}
	c.account.workloadAt, c.account.accounts, c.account.rehearsed = world.Now(), c.enabledAccounts(), c.Operations().Rehearsal.Ended
	if workload, err := c.Workloads.Workload(ctx); err == nil {
		c.account.workload = workload
	}
}

func (c *Controller) enabledAccounts() (n int) {
	c.People(func(t *people.Table) {
		n = len(slices.DeleteFunc(t.People(), func(p people.Person) bool { return p.Disabled }))
	})
	return n
}

// choice returns the chooser, with the last known stock and prices.
func (a *account) choice(renting operations.Renting) recommend.Choice {
	s := renting.Settings
	return recommend.Choice{Workload: a.workload, Offers: a.offers(s), Settings: s, History: history.New(renting, world.Now()), VolumeDeleted: a.volumeDeleted(s)}
}

// placements lists the machines that could be ordered for a request, best first.
func (a *account) placements(t operations.Table, r request) []history.Offer {
	choice := a.choice(t.Renting)
	choice.Settings.Spot, choice.History = r.spot, r.history
	all := choice.Placements(r.typeName, r.forClass)
	if a.hasTimeToDownload(t, r) {
		return all
	}
	return slices.DeleteFunc(all, func(p history.Offer) bool { return p.WithoutVolume })
}

// hasTimeToDownload is false if a machine without the shared volume would still be downloading at the end of class.
func (a *account) hasTimeToDownload(t operations.Table, r request) bool {
	now, lead := world.Now(), a.downloadLead(t.Renting.Settings)
	class, on := ClassAt(t.Timetable, now)
	_, continues := upcomingClass(t.Timetable, now, lead)
	return !on || class.Until-now >= lead || continues || r.rehearsal
}

// checkType says why a type can't be rented even if it is in stock, or returns nil.
func (a *account) checkType(s operations.RentingSettings, name string, spot bool) error {
	t, _ := a.typeFor(s, name)
	if !t.Rentable() {
		return fmt.Errorf("the GPU type %.40q is not offered by Verda, which offers %s", name, a.typeNames(s))
	}
	s.Spot = spot
	choice := a.choice(operations.Renting{Settings: s})
	if hourly := choice.LowestPrice(choice.Offer(name)); exceedsMaxPrice(s, hourly) {
		return fmt.Errorf("%s costs %s per hour, which is %w", a.typeLabel(name), a.workload.Money(hourly, t.Currency), errOverPrice)
	}
	return nil
}

// whyNoPlacement explains why a request has no placement.
func (a *account) whyNoPlacement(renting operations.Renting, r request) error {
	s := renting.Settings
	if r.typeName != "" {
		if err := a.checkType(s, r.typeName, r.spot); err != nil {
			return err
		}
		return fmt.Errorf("%s isn't in stock within your renting settings. %s", a.typeLabel(r.typeName), a.describeStock(s, r.forClass))
	}
	return fmt.Errorf("%w. %s", errNoStock, a.describeStock(s, r.forClass))
}

// maxAlternatives limits how many machines describeStock names.
const maxAlternatives = 3

// describeStock names the cheapest machines in stock that fit the templates, and what keeps each from being rented.
func (a *account) describeStock(s operations.RentingSettings, forClass bool) string {
	var listed []string
	for _, p := range a.alternatives(s) {
		text := fmt.Sprintf("%s in %s at %s per hour", a.typeLabel(p.Type), p.Location, a.workload.Money(p.Price.Hour, p.Price.Currency))
		switch {
		case p.Spot && !s.Spot:
			text += " (spot)"
		case s.Spot && !p.Spot:
			text += " (on demand)"
		case exceedsMaxPrice(s, p.Price.Hour):
			text += " (above your price)"
		case p.WithoutVolume && a.workload.NeedsVolume():
			text += " (no template can run without the shared volume)"
		case p.WithoutVolume && !forClass:
			text += " (without the shared volume, so only for the timetable's machines)"
		case p.WithoutVolume:
			text += " (without the shared volume)"
		}
		listed = append(listed, text)
	}
	if len(listed) == 0 {
		return "Nothing that fits your templates is in stock in any location"
	}
	return "In stock: " + strings.Join(listed, "; ")
}

// alternatives returns the cheapest fitting machines of each kind in turn: in the settings' location,
// elsewhere, and with spot switched on or off.
func (a *account) alternatives(s operations.RentingSettings) (out []history.Offer) {
	var home, elsewhere, otherTerms []history.Offer
	choice := a.choice(operations.Renting{Settings: s})
	for _, offer := range a.workload.Rank(choice.Offers, false, s.MaxMachines) {
		if near, far := choice.InStock(offer, s.Spot); len(near) > 0 {
			home = append(home, near[0])
		} else if len(far) > 0 {
			elsewhere = append(elsewhere, far[0])
		}
		if other := slices.Concat(choice.InStock(offer, !s.Spot)); len(other) > 0 {
			otherTerms = append(otherTerms, other[0])
		}
	}
	kinds := [][]history.Offer{home, elsewhere, otherTerms}
	for _, kind := range kinds {
		slices.SortStableFunc(kind, recommend.ByPrice)
	}
	for i := range maxAlternatives {
		for _, kind := range kinds {
			if i < len(kind) && len(out) < maxAlternatives {
				out = append(out, kind[i])
			}
		}
	}
	return out
}

// NextPlacement returns the machine that a class or a rehearsal would get, at the last known stock and
// prices. Before any settings have been saved, it returns the cheapest.
func (c *Controller) NextPlacement(o orders.Offer) (Placement, error) {
	a, table := &c.snapshot().account, c.Operations()
	s := &table.Renting.Settings
	unset := len(s.Types) == 0 && !hasMaxPrice(*s)
	for _, offer := range a.offers(*s) {
		if unset {
			s.Types = append(slices.Clip(s.Types), offer.Type)
		}
		if strings.EqualFold(offer.Type, o.Type) {
			o.Type = offer.Type
		}
	}
	r := manualRequest(table, orders.Rent{Offer: o, Rehearsal: true})
	for _, p := range c.lastingFirst(table, r, a) {
		if p.Price.Hour > 0 {
			next := Placement{Offer: p, Highest: p.Price.Hour}
			if !unset {
				next.Highest = max(p.Price.Hour, a.choice(table.Renting).HighestPrice().Hour)
			}
			next.Type, _ = a.typeFor(*s, p.Type)
			if p.WithoutVolume {
				next.Download = a.workload.WithoutVolume().Time.Milliseconds()
			}
			return next, nil
		}
	}
	return Placement{}, refused("Can't rent a machine", a.whyNoPlacement(table.Renting, r))
}

// memoryProblems warns if a class has, or would get, less GPU memory than its templates were rehearsed with.
func memoryProblems(o *observation, a *account) []status.Problem {
	if !rentsMachines(o.Renting) || o.table.Rehearsal.Began == 0 {
		return nil
	}
	var next operations.Class // the current class, if there is one
	for _, class := range Classes(o.table.Timetable) {
		if class.Until > o.Now {
			next = class
			break
		}
	}
	var types []string
	for _, row := range o.table.Renting.Machines {
		if next.From != 0 && row.Stage.Active() && max(o.Now, row.KeepUntil) >= next.From {
			types = append(types, row.Type)
		}
	}
	choice := a.choice(o.table.Renting)
	choice.History = history.New(o.table.Renting, max(o.Now, next.From)) // A recent failure may no longer count by then.
	if types == nil || next.From > o.Now {
		types = append(types, choice.Expected().Type)
	}
	for _, name := range types {
		if less := choice.LessMemory(name); less != "" {
			return []status.Problem{condition.LessMemoryThanRehearsed.New(condition.Args{Value: less})}
		}
	}
	return nil
}
