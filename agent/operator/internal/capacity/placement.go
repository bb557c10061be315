package capacity

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/internal/recommend"
	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// WorkloadSource describes the class that machines are chosen for. It must not call Controller.Do.
type WorkloadSource interface {
	Workload(context.Context) (recommend.Workload, error)
}

// Placement is a machine that is in stock and that the settings allow.
type Placement struct {
	Type          verda.Type
	Location      string
	Spot          bool
	Price         jobs.Price
	WithoutVolume bool
}

var (
	errOverPrice          = errors.New("more than your highest hourly price")
	errOtherContainerType = errors.New("a new container must have the same GPU type and spot setting as the running ones")
)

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
	c.account.workloadAt = world.Now()
	if workload, err := c.Workloads.Workload(ctx); err == nil {
		c.account.workload = workload
	}
}

// lowestPrice is a type's hourly price in its cheapest location.
func (a *account) lowestPrice(t verda.Type, spot bool) (lowest int64) {
	for location := range a.stock {
		if hourly := t.Price(location, spot); lowest == 0 || hourly < lowest {
			lowest = hourly
		}
	}
	return cmp.Or(lowest, t.Price("", spot))
}

// allowedTypes lists the admin's own types and, if she approved a price, the others that fit within
// it, best first. It ignores stock.
func (a *account) allowedTypes(s operations.RentingSettings, spot bool) []string {
	if !hasMaxPrice(s) {
		return s.Types
	}
	others := slices.DeleteFunc(a.offers(s), func(offer status.Offer) bool {
		t, _ := a.typeFor(s, offer.Type)
		return slices.Contains(s.Types, t.Name) || exceedsMaxPrice(s, a.lowestPrice(t, spot))
	})
	types := slices.Clone(s.Types)
	for _, offer := range a.workload.Rank(others, spot, s.MaxMachines) {
		types = append(types, offer.Type)
	}
	return types
}

// requestedTypes lists the types to try for a request, in order.
func (a *account) requestedTypes(renting operations.Renting, r request) []string {
	if r.typeName != "" {
		return []string{r.typeName}
	}
	return preferWorking(a.allowedTypes(renting.Settings, r.spot), renting.Machines, world.Now())
}

// placements lists the machines that could be ordered for a request, best first: every type in the
// settings' location, and then, for a class, every type in the other locations.
func (a *account) placements(renting operations.Renting, r request) []Placement {
	s := renting.Settings
	mayMove := r.forClass && hasMaxPrice(s) && (s.Volume == "" || !a.workload.NeedsVolume())
	if running := containerRows(renting, operations.StageRunning); s.Containers && len(running) > 0 { // Replicas share one definition.
		if r.typeName != "" && (r.typeName != running[0].Type || r.spot != running[0].Spot) {
			return nil
		}
		r.typeName, r.spot = running[0].Type, running[0].Spot
	}
	var home, elsewhere []Placement
	for _, name := range a.requestedTypes(renting, r) {
		t, _ := a.typeFor(s, name) // an unknown type is not rentable
		for _, p := range a.inStock(s, t, r.spot) {
			switch {
			case exceedsMaxPrice(s, p.Price.Hour):
			case a.isHome(s, p.Location):
				home = append(home, p)
			case mayMove:
				elsewhere = append(elsewhere, p)
			}
		}
	}
	return append(home, elsewhere...)
}

// inStock returns a placement for each location that has a type, cheapest first, whatever the settings allow.
func (a *account) inStock(s operations.RentingSettings, t verda.Type, spot bool) (out []Placement) {
	if !t.Rentable() {
		return nil
	}
	for _, location := range a.stockOf(s, spot).Locations(t.Name) {
		out = append(out, Placement{
			Type: t, Location: location, Spot: spot, Price: jobs.Price{Hour: t.Price(location, spot), Currency: t.Currency},
			WithoutVolume: s.Volume != "" && !a.isHome(s, location),
		})
	}
	slices.SortStableFunc(out, byPrice)
	return out
}

func byPrice(a, b Placement) int { return cmp.Compare(a.Price.Hour, b.Price.Hour) }

// checkType says why a type can't be rented even if it is in stock, or returns nil.
func (a *account) checkType(s operations.RentingSettings, name string, spot bool) error {
	t, _ := a.typeFor(s, name)
	if !t.Rentable() {
		return fmt.Errorf("the GPU type %.40q is not offered by Verda, which offers %s", name, a.typeNames(s))
	}
	if hourly := a.lowestPrice(t, spot); exceedsMaxPrice(s, hourly) {
		return fmt.Errorf("%s costs %s per hour, which is %w", a.typeLabel(name), status.Money(hourly, t.Currency), errOverPrice)
	}
	return nil
}

// whyNoPlacement explains why a request has no placement.
func (a *account) whyNoPlacement(renting operations.Renting, r request) error {
	s := renting.Settings
	if running := containerRows(renting, operations.StageRunning); s.Containers && len(running) > 0 {
		return fmt.Errorf("%w (%s), and be in stock within your price. To change type, release them first", errOtherContainerType, a.typeLabel(running[0].Type))
	}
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
		text := fmt.Sprintf("%s in %s at %s per hour", a.typeLabel(p.Type.Name), p.Location, status.Money(p.Price.Hour, p.Price.Currency))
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
func (a *account) alternatives(s operations.RentingSettings) (out []Placement) {
	var home, elsewhere, otherTerms []Placement
	isHome := func(p Placement) bool { return a.isHome(s, p.Location) }
	for _, offer := range a.workload.Rank(a.offers(s), false, s.MaxMachines) {
		t, _ := a.typeFor(s, offer.Type)
		stock := a.inStock(s, t, s.Spot)
		if i := slices.IndexFunc(stock, isHome); i >= 0 {
			home = append(home, stock[i])
		} else if len(stock) > 0 {
			elsewhere = append(elsewhere, stock[0])
		}
		if other := a.inStock(s, t, !s.Spot); len(other) > 0 {
			otherTerms = append(otherTerms, other[max(0, slices.IndexFunc(other, isHome))])
		}
	}
	kinds := [][]Placement{home, elsewhere, otherTerms}
	for _, kind := range kinds {
		slices.SortStableFunc(kind, byPrice)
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

// NextPlacement returns the machine that a renting/rent order would get, at the last known stock and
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
	r := manualRequest(table, orders.Rent{Offer: o})
	for _, p := range a.placements(table.Renting, r) {
		if p.Price.Hour > 0 {
			return p, nil
		}
	}
	return Placement{}, refused("Can't rent a machine", a.whyNoPlacement(table.Renting, r))
}
