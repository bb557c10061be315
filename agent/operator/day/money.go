package day

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// Money is the leader's desk of costs.
type Money struct {
	*world.World
	// Provider knows what it bills for a machine, by its name, and since when; zero if nothing.
	Provider interface {
		Billed(name string) (_ jobs.Price, since int64)
		Err() error
	}
}

// meterEvery is how often a rental is entered, restart the longest silence that is taken to be paid for.
const (
	meterEvery = 20_000
	restart    = 15 * minute
)

// Round meters the machines and keeps to the budget.
func (d *Money) Round(ctx context.Context) error {
	var due []operations.Rental
	ledger, all := d.Operations().Ledger, d.Machines()
	for _, m := range all {
		if last, r := ledger.Last(m.ID), d.rental(ledger, m, all); r != last && (r.Price != last.Price || r.From != last.From || r.Until-last.Until >= meterEvery || r.Until == m.Seen && !m.Here) {
			due = append(due, r)
		}
	}
	if len(due) > 0 {
		if err := d.Commit(ctx, &operations.Meter{Rentals: due}); err != nil {
			return err
		}
	}
	return drain(cluster.ActedBy(ctx, byBudget), d.World, d.Operations().Ledger.Spent())
}

// billed is what the provider bills for a machine. Of several under one name it is the one that came last.
func (d *Money) billed(m world.Machine, all []world.Machine) (jobs.Price, int64) {
	price, since := d.Provider.Billed(m.Name)
	if !m.Here && since > m.Joined || slices.ContainsFunc(all, func(o world.Machine) bool { return o.Name == m.Name && o.Joined > m.Joined }) {
		return jobs.Price{}, 0
	}
	return price, since
}

// rental is a machine's newest as it is now. Times are the leader's, and a price that the machine names
// counts only at the beginning of a rental, a new one not for the past: else one that is broken into could spend
// the budget at once.
func (d *Money) rental(l operations.Ledger, m world.Machine, all []world.Machine) operations.Rental {
	last, now := l.Last(m.ID), world.Now()
	r := operations.Rental{Node: m.ID, Name: m.Name, From: now, Until: now}
	price, since := d.billed(m, all)
	switch {
	case price.Hour > 0:
		r.Price, r.Source, r.From = price, operations.ByProvider, max(since, m.Joined-hour)
	case !m.Here:
		if last.Node != "" && m.Seen-last.Until < restart {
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
	switch goesOn := last.Node != "" && (now-last.Until < restart || r.From <= last.Until); {
	case goesOn && r.Source == operations.ByProvider && r.Price != last.Price:
		r.From = max(last.Until, last.From+1)
	case goesOn:
		r.From, r.Price = last.From, last.Price
	case r.Price.Currency == "":
		return last
	default:
		for _, o := range l.Rentals {
			if o.Name == m.Name {
				r.From = max(r.From, o.Until)
			}
		}
	}
	return r
}

// Do sets the budget, or a machine's price for all of its present rental.
func (d *Money) Do(ctx context.Context, o status.Order) (string, error) {
	amount, err := config.ParsePrice(strings.ToUpper(o.Amount))
	ledger, midnight := d.Operations().Ledger, d.zoneOfDays(o).StartOfDay(time.Now(), 0).UnixMilli()
	switch {
	case err != nil || o.Verb == "cost/price" && o.Amount == "":
		return "", cluster.Errorf(cluster.Invalid, "Enter an amount and a currency, such as 2.50 EUR.")
	case o.Verb == "cost/budget" && amount.Hour == 0:
		return "Budget removed.", d.Commit(ctx, &operations.SetBudget{})
	case o.Verb == "cost/budget":
		ledger.Budget = operations.Budget{Amount: amount.Hour, Currency: amount.Currency, From: cmp.Or(o.At, ledger.Budget.From, midnight)}
		return fmt.Sprintf("Budget set to %s (%s spent so far).", status.Money(amount.Hour, amount.Currency), status.Money(ledger.Used(), amount.Currency)),
			d.Commit(ctx, &operations.SetBudget{Budget: ledger.Budget})
	case o.Verb != "cost/price":
		return "", world.Unknown(o)
	}
	m, err := reports.FindNode(d.Machines(), o.Name, func(m world.Machine) (string, cluster.NodeID) { return m.Name, m.ID })
	if err != nil {
		return "", err
	}
	// One that has had no price may have been here for weeks, and off for most of them.
	r := cmp.Or(ledger.Last(m.ID), operations.Rental{Node: m.ID, Name: m.Name, From: max(m.Joined, midnight), Until: m.Seen})
	r.Price, r.Source, r.Until = amount, operations.ByInstructor, max(r.From, r.Until)
	return fmt.Sprintf("%s now costs %s per hour.", m.Name, status.Money(amount.Hour, amount.Currency)), d.Commit(ctx, &operations.Meter{Rentals: []operations.Rental{r}})
}

// zoneOfDays returns the zone in which costs are split into days: the workshop's, or the
// requester's if none is set.
func (d *Money) zoneOfDays(o status.Order) cluster.TimeZone {
	return d.TimeZone().Or(time.FixedZone("", o.Zone%86400))
}

// Concerns are the budget's warnings, and money that it would miss.
func (d *Money) Concerns() (out []status.Problem) {
	l, all := d.Operations().Ledger, d.Machines()
	b, used := l.Budget, l.Used()
	for _, mark := range []int64{100, 80, 50} {
		if b.Amount == 0 || used*100 < b.Amount*mark {
			continue
		}
		p := status.Problem{Level: status.Warn, Cause: fmt.Sprint("budget#", mark), Short: fmt.Sprintf("%d%% of budget spent", mark), Cure: cure.RaiseBudget.Say()}
		if p.What = fmt.Sprintf("%d%% of the %s budget has been spent", mark, status.Money(b.Amount, b.Currency)); mark == 100 {
			p.Level, p.What = status.Fail, p.What+". Rented machines will finish their current jobs, accept no new ones, and run their shutdown command (if set) after 10 minutes"
		}
		out = append(out, p)
		break
	}
	for _, m := range all {
		if price, _ := d.billed(m, all); price.Hour > 0 && !m.Here {
			what := fmt.Sprintf("machine %s is offline, but Verda is still billing %s per hour for it", m.Name, status.Money(price.Hour, price.Currency))
			out = append(out, status.Problem{Level: status.Warn, Cause: "billed " + m.Name, Short: m.Name + " is offline but still being billed", What: what, Cure: cure.DeleteMachine.Say()})
		}
		if d := m.Drain; m.Here && d != nil && (d.Actor == byTimetable || d.Actor == byBudget) && world.Now()-d.At > 2*secondThoughts {
			what := fmt.Sprintf("machine %s is still running and being billed, although it no longer accepts jobs because of %s", m.Name, d.Actor)
			out = append(out, status.Problem{Level: status.Warn, Cause: "still on " + m.Name, Short: m.Name + " is still being billed", What: what, Cure: cure.DeleteMachine.Say()})
		}
		if p := l.Last(m.ID).Price; m.Here && b.Amount > 0 && p.Hour > 0 && p.Currency != b.Currency {
			what := fmt.Sprintf("machine %s is billed in %s, so it isn't counted in the %s budget", m.Name, p.Currency, b.Currency)
			out = append(out, status.Problem{Level: status.Warn, Short: m.Name + " isn't counted in the budget", What: what, Cure: cure.SetPrice.Say(m.Name)})
		}
	}
	if err := d.Provider.Err(); err != nil {
		out = append(out, status.Problem{Level: status.Warn, Cause: "prices", Short: "Verda prices unavailable", What: "cannot get prices from Verda: " + err.Error(), Cure: cure.VerdaClient.Say()})
	}
	return out
}
