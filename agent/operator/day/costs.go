package day

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/status"
)

// lines adds up by name.
type lines map[string]*status.CostLine

func (l lines) add(name, currency string, cost, millis int64) {
	if l[name] == nil {
		l[name] = &status.CostLine{Name: name, Cost: status.Sums{}}
	}
	l[name].Cost[currency] += cost
	l[name].Millis += millis
}

func (l lines) sorted() []status.CostLine {
	out := []status.CostLine{}
	for _, name := range slices.Sorted(maps.Keys(l)) {
		out = append(out, *l[name])
	}
	return out
}

// Show adds the costs, by calendar day.
func (d *Money) Show(p *status.Plan, o status.Order) {
	t, all := d.Operations(), d.Machines()
	for _, m := range all { // up to now, in this copy
		if r := d.rental(t.Ledger, m, all); r.Node != "" {
			t.Ledger.Enter(r)
		}
	}
	c := status.Costs{Spent: status.Sums{}, Hour: status.Sums{}, Budget: t.Ledger.Budget, Used: t.Ledger.Used()}
	machines, days, users := lines{}, lines{}, lines{}
	zone := d.zoneOfDays(o)
	for _, r := range t.Ledger.Rentals {
		for day := zone.StartOfDay(time.UnixMilli(r.From), 0); day.UnixMilli() < r.Until; day = zone.StartOfDay(day, 1) {
			from, until := day.UnixMilli(), zone.StartOfDay(day, 1).UnixMilli()
			cost, millis := r.Cost(from, until), max(0, min(r.Until, until)-max(r.From, from))
			days.add(zone.Day(day), r.Price.Currency, cost, millis)
			machines.add(r.Name, r.Price.Currency, cost, millis)
			c.Spent[r.Price.Currency] += cost
		}
	}
	c.Idle = maps.Clone(c.Spent)
	for _, charge := range t.Ledger.Charges {
		users.add(string(charge.User), charge.Currency, charge.Cost, charge.Millis)
		c.Idle[charge.Currency] = max(0, c.Idle[charge.Currency]-charge.Cost)
	}
	d.People(func(t *people.Table) {
		for name, line := range users {
			person, _ := t.Person(cluster.User(name))
			line.Name = cmp.Or(person.Title, name)
		}
	})
	for _, m := range all {
		billed, _ := d.billed(m, all)
		if price := t.Ledger.Last(m.ID).Price; price.Hour > 0 && (m.Here || billed.Hour > 0) {
			c.Hour[price.Currency] += price.Hour
		}
	}
	c.Machines, c.Days, c.People = machines.sorted(), days.sorted(), users.sorted()
	forecast(&c, t)
	p.Costs = c
}

// forecast takes the class that is on to go on as it does, and later ones to rent their machines at the last
// price that was paid. Without a timetable, what runs now runs on.
func forecast(c *status.Costs, t operations.Table) {
	now, left := world.Now(), c.Budget.Amount-c.Used
	spend := func(from, until int64, rate status.Sums) {
		for currency, price := range rate {
			cost := operations.Rental{From: from, Until: until, Price: jobs.Price{Hour: price}}.Cost(0, until)
			if c.Forecast[currency] += cost; currency != c.Budget.Currency {
				continue
			}
			if left > 0 && cost >= left {
				c.RunsOut = from + left*3600/price*1000
			}
			left -= cost
		}
	}
	c.Forecast = maps.Clone(c.Spent)
	for _, class := range t.Timetable.Classes() {
		rate := c.Hour
		if n := len(t.Ledger.Rentals); n > 0 && (class.From > now || len(rate) == 0) {
			last := t.Ledger.Rentals[n-1].Price
			rate = status.Sums{last.Currency: max(1, class.Machines) * last.Hour}
		}
		if class.Until > now {
			c.Until = class.Until
			spend(max(now, class.From), class.Until, rate)
		}
	}
	if c.Until == 0 {
		spend(now, now+7*24*hour, c.Hour)
		c.Forecast = status.Sums{}
	}
}
