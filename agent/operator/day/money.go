package day

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// Money is the leader's desk of costs.
type Money struct {
	*world.World
	// Capacity lists what Verda bills for, and enforces the budget. Without it, Round drains the
	// paid machines itself when the budget is spent.
	Capacity *capacity.Controller
	// Provider, if set, knows what it bills for a machine, by its name, and since when; zero if nothing.
	Provider interface {
		Billed(name string) (_ jobs.Price, since int64)
		Err() error
	}
	// Reports has the gateways' activity. Without it, no class is reported as unattended.
	Reports interface{ List() []reports.Heard }
}

// meterEvery is how often a rental is entered, restart the longest silence that is taken to be paid for.
const (
	meterEvery = 20_000
	restart    = 15 * minute
)

// Round meters the machines and everything else that the provider bills for.
func (d *Money) Round(ctx context.Context) error {
	table, b := d.Operations(), d.bills()
	ledger := table.Ledger
	if !b.ready {
		return nil
	}
	var due []operations.Rental
	for _, m := range b.machines {
		if last, r := ledger.Last(m.ID), d.rental(ledger, m, b); r != last && (r.Price != last.Price || r.From != last.From || r.Until-last.Until >= meterEvery || r.Until == m.Seen && !m.Here) {
			due = append(due, r)
		}
	}
	for _, c := range b.other {
		if max(c.Seen, c.PaidUntil) > ledger.Last(chargeKey(c)).Until {
			due = append(due, chargeRental(table, c, c.Seen))
		}
	}
	if len(due) > 0 {
		if err := d.Commit(ctx, &operations.Meter{Rentals: append(d.history(table, b, due), due...)}); err != nil {
			return err
		}
	}
	if err := errors.Join(d.convertUncountedBudget(ctx, d.Operations(), b), d.removeStopped(ctx, d.Operations(), b)); err != nil {
		return err
	}
	if d.Capacity == nil {
		return capacity.UpdateDrains(ctx, d.World, false)
	}
	return nil
}

// rental is a machine's newest as it is now. Times are the leader's, and a price that the machine names
// counts only at the beginning of a rental, a new one not for the past: else one that is broken into could spend
// the budget at once.
func (d *Money) rental(l operations.Ledger, m world.Machine, b bills) operations.Rental {
	last, now := l.Last(m.ID), world.Now()
	r := operations.Rental{Node: m.ID, Name: m.Name, From: now, Until: now}
	charged := chargedUntil(l, m)
	m.Joined = min(m.Joined, now) // Table time stays ahead for a while after a wrong clock.
	// The machine says that it has run at the same price since it was last metered, so a gap is charged too.
	unbroken := m.Bill != nil && m.Bill.Price == last.Price && max(m.Bill.Since, m.Joined, charged) <= last.Until && last.Source != operations.ByProvider
	switch own := b.byMachine[m.ID]; {
	case own.Price.Hour > 0:
		r.Price, r.Source, r.From = own.Price, operations.ByProvider, max(own.Since, m.Joined-max(hour, b.past))
	case b.listsReplica(m), charged > last.Until && slices.ContainsFunc(b.other, func(c capacity.Charge) bool { return capacity.IsHost(m.Name, c.Name) }):
		return last // it is being metered as a charge
	case unbroken && m.ClockDisputed && now-last.Until >= restart:
		return last // The gap may never have passed. It is charged once the leader's clock is trusted.
	case !m.Here:
		if last.Node != "" && (m.Seen-last.Until < restart || unbroken && m.Seen <= now) {
			last.Until = max(last.Until, m.Seen)
		}
		return last
	case m.Bill != nil:
		if r.Price, r.From = m.Bill.Price, max(m.Bill.Since, m.Joined); r.Price != last.Price {
			r.From = max(r.From, now-2*minute)
		}
	case last.Node == "":
		return last
	}
	if last.Source > r.Source {
		r.Price, r.Source = last.Price, last.Source
	}
	switch goesOn := last.Node != "" && charged <= last.Until && (now-last.Until < restart || r.From <= last.Until); {
	case goesOn && r.Source == operations.ByProvider && r.Price != last.Price:
		r.From = max(last.Until, last.From+1)
	case goesOn:
		r.From, r.Price = last.From, last.Price
	case r.Price.Currency == "":
		return last
	default:
		r.From = max(r.From, charged)
		for _, o := range l.Rentals {
			if o.Name == m.Name && !isCharge(o) {
				r.From = max(r.From, o.Until)
			}
		}
	}
	return r
}

// Verbs returns the operations for costs.
func (d *Money) Verbs() api.Table {
	return api.Table{
		orders.Op("costs.set-budget", "cost/budget", d.SetBudget, "Set the budget. An empty amount removes it.",
			&operations.SetBudget{}, &operations.SetZeroBudget{}, &operations.SetDisplayRate{}),
		orders.Op("costs.set-price", "cost/price", d.setPrice, "Set the named machine's hourly price.", &operations.Meter{}).Needs("name", "amount"),
		orders.Op("costs.set-rate", "cost/rate", d.setRate,
			"Set the display exchange rate. The name is the billing currency, and is optional.", &operations.SetDisplayRate{}),
	}
}

// Do runs the operation that an order's verb selects.
func (d *Money) Do(ctx context.Context, o status.Order) (string, error) {
	return orders.Run(ctx, d.Verbs(), o)
}

// setPrice sets a machine's price for all of its present rental.
func (d *Money) setPrice(ctx context.Context, o orders.Amount) (string, error) {
	ledger, midnight := d.Operations().Ledger, zoneOfDays(d.World, o.Zone).StartOfDay(cluster.Now(), 0).UnixMilli()
	price, err := typed.Price(o.Amount, world.PriceCurrencies(ledger))
	if err != nil {
		return "", err
	}
	amount := jobs.Price{Hour: price.Micros, Currency: price.Currency}
	m, err := reports.FindNode(d.Machines(), o.Name, func(m world.Machine) (string, cluster.NodeID) { return m.Name, m.ID })
	if err != nil {
		return "", err
	}
	// One that has had no price may have been here for weeks, and off for most of them.
	r := cmp.Or(ledger.Last(m.ID), operations.Rental{Node: m.ID, Name: m.Name, From: max(m.Joined, midnight), Until: m.Seen})
	r.Price, r.Source, r.Until = amount, operations.ByInstructor, max(r.From, r.Until)
	return fmt.Sprintf("%s now costs %s per hour.", m.Name, status.Money(amount.Hour, amount.Currency)), d.Commit(ctx, &operations.Meter{Rentals: []operations.Rental{r}})
}

// zoneOfDays returns the zone in which calendar days are counted: the workshop's, or the
// requester's if none is set.
func zoneOfDays(w *world.World, offset int) cluster.TimeZone {
	return w.TimeZone().Or(time.FixedZone("", offset%86400))
}

// Concerns are the budget's warnings, and money that it would miss.
func (d *Money) Concerns() (out []status.Problem) {
	t, bills := d.Operations(), d.bills()
	l := t.Ledger
	b, used := shownBudget(l), l.Used()
	for _, mark := range []int64{100, 80, 50} {
		if !b.IsSet() || used*100 < b.Amount*mark {
			continue
		}
		kind, what := condition.BudgetPartlySpent, fmt.Sprintf("%d%% of the %s budget has been spent", mark, status.Money(b.Entered()))
		if mark == 100 {
			kind, what = condition.BudgetExhausted, what+". Rented machines will finish their current jobs, accept no new ones, and run their shutdown command (if set) after 10 minutes"
			if t.Renting.Settings.On {
				what = fmt.Sprintf("the %s budget has been spent. Rented machines will finish their current jobs and then be deleted", status.Money(b.Entered()))
			}
		}
		out = append(out, capacity.WithSentences(kind.New(condition.Args{Value: fmt.Sprint(mark), Detail: what}), d.outlook(t, bills).DescribeOwn(d.TimeZone())))
		break
	}
	for _, m := range bills.machines {
		if isRented(t.Renting, m.Name) {
			continue // the capacity controller deletes it, and reports any trouble
		}
		if price := bills.byMachine[m.ID].Price; price.Hour > 0 && !m.Here {
			what := fmt.Sprintf("machine %s is offline, but Verda is still billing %s per hour for it", m.Name, status.MoneyAt(price.Hour, price.Currency, l.Display))
			out = append(out, condition.BilledWhileOffline.New(condition.Args{Node: m.Name, Detail: what}))
		} else if m.Stopped && !m.Replica && d.mayBeBilled(l, m, bills) {
			out = append(out, condition.MayBeBilled.New(condition.Args{Node: m.Name, Detail: "machine " + m.Name + " has stopped, but its provider may still be billing for it"}))
		}
		if d := m.Drain; m.Here && d != nil && (d.Actor == capacity.ByTimetable || d.Actor == capacity.ByBudget) && world.Now()-d.At > 20*minute {
			what := fmt.Sprintf("machine %s is still running and being billed, even though %s has stopped it from accepting jobs", m.Name, d.Actor)
			out = append(out, condition.BilledWhileStopped.New(condition.Args{Node: m.Name, Detail: what}))
		}
	}
	out = slices.Concat(out, d.budgetShortfall(), d.uncountedCosts(t, bills), d.billedAfterCourse(t, bills), d.idleMachines(t, bills))
	out = slices.Concat(out, d.misplacedDays(t, bills), d.unattendedClass(t, bills))
	if b.IsSet() && slices.ContainsFunc(bills.machines, func(m world.Machine) bool {
		return m.Here && m.Replica && m.Bill == nil && l.Last(m.ID).Node == "" && !bills.listsReplica(m)
	}) {
		out = append(out, condition.ContainersUnpriced.New(condition.Args{
			Detail: "serverless containers are running without a price, so they aren't counted in the budget",
		}))
	}
	if d.Provider == nil {
		return out
	}
	if err := d.Provider.Err(); err != nil {
		out = append(out, condition.VerdaUnreadable.New(condition.Args{Detail: "cannot get prices from Verda: " + err.Error()}))
	}
	return out
}

// isRented reports whether the workshop will delete a machine itself.
func isRented(r operations.Renting, name string) bool {
	return slices.ContainsFunc(r.Machines, func(row operations.Rented) bool {
		return row.Stage != operations.StageDeleted && row.Hosts(name)
	})
}
