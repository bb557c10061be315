package day

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/internal/gputime"
	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/agent/operator/internal/spending"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/dailies"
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

// meteredToNow returns a copy of the ledger that includes the time since each cost was last entered.
func (d *Money) meteredToNow(t operations.Table, b bills) operations.Ledger {
	now := world.Now()
	var due []operations.Rental
	for _, m := range b.machines {
		if r := d.rental(t.Ledger, m, b); r.Node != "" {
			due = append(due, r)
		}
	}
	for _, charge := range b.other {
		until := charge.Seen
		if now-until <= chargeFresh || charge.Kind == capacity.VolumeCharge { // volumes are listed less often
			until = now
		}
		due = append(due, chargeRental(t, charge, until))
	}
	t.Ledger.Enter(due...)
	return t.Ledger
}

// Show adds the costs, by calendar day, and where GPU time went.
func (d *Money) Show(p *status.Plan, o status.Order) {
	t, b, now := d.Operations(), d.bills(), world.Now()
	t.Ledger = d.meteredToNow(t, b)
	c := status.Costs{Spent: status.Sums{}, Hour: status.Sums{}, Budget: storedBudget(t.Ledger), Used: t.Ledger.Used(), Display: t.Ledger.Display}
	const cent = 10_000
	if c.Budget.EnteredCurrency == c.Display.Currency && shownBudget(t.Ledger).EnteredAmount+cent < c.Budget.EnteredAmount {
		c.Budget.EnteredAmount, c.Budget.EnteredCurrency = 0, "" // A lower rate has made it worth less than was entered.
	}
	c.Billed, c.Currencies = append(d.billed(t, b), d.billedDeployments()...), slices.Compact(d.billingCurrencies(t, b))
	machines, days, users := lines{}, lines{}, lines{}
	zone := zoneOfDays(d.World, o.Zone)
	began := d.Course().Since
	for _, r := range t.Ledger.Rentals {
		if r.From = max(r.From, began); r.Until <= began { // earlier costs belong to an archived course
			continue
		}
		for day := zone.StartOfDay(time.UnixMilli(r.From), 0); day.UnixMilli() < r.Until; day = zone.StartOfDay(day, 1) {
			from, until := day.UnixMilli(), zone.StartOfDay(day, 1).UnixMilli()
			cost, millis := r.Cost(from, until), max(0, min(r.Until, until)-max(r.From, from))
			machines.add(r.Name, r.Price.Currency, cost, millis)
			if isVolume(r) {
				millis = 0 // A day's time is its machines' time.
			}
			days.add(zone.Day(day), r.Price.Currency, cost, millis)
			c.Spent[r.Price.Currency] += cost
		}
	}
	c.Idle = maps.Clone(c.Spent)
	for _, charge := range t.Ledger.Charges {
		users.add(string(charge.User), charge.Currency, charge.Cost, charge.Millis)
		c.Idle[charge.Currency] = max(0, c.Idle[charge.Currency]-charge.Cost)
	}
	d.People(func(t *people.Table) {
		namesakes := map[string]int{}
		for _, person := range t.People() {
			namesakes[person.Called()]++
		}
		for name, line := range users {
			person, _ := t.Person(cluster.User(name))
			if line.Name = cmp.Or(person.Title, name); namesakes[line.Name] > 1 {
				line.Name += " (" + name + ")"
			}
		}
	})
	c.Machines, c.Days, c.People = machines.sorted(), days.sorted(), users.sorted()
	for _, item := range d.billed(t, b) {
		c.Hour[item.Price.Currency] += item.Price.Hour
	}
	d.addForecast(&c, d.outlook(t, b), t.Renting)
	p.Costs, p.GPUTime = c, gputime.Summarize(d.Machine, t, zone, time.UnixMilli(now))
	if o.DryRun {
		p.TimetableEstimate = d.estimate(o, c, t, b)
	}
}

// addForecast sets the fields of c that depend on the timetable.
func (d *Money) addForecast(c *status.Costs, o spending.Outlook, renting operations.Renting) {
	total := func(f spending.Forecast) status.Sums {
		sums := status.Sums{}
		if f.Until != 0 {
			sums = maps.Clone(c.Spent)
		}
		for currency, cost := range f.Cost {
			sums[currency] += cost
		}
		return sums
	}
	expected := o.LikelyForecast()
	c.Until, c.Forecast, c.RunsOut = expected.Until, total(expected), o.Planned(spending.Timetable).Affordable().Forecast().RunsOut
	c.Course, c.NightBudget = d.estimateCourse(o, renting), nightBudget(o)
	c.ForecastAtMaxPrice, c.MaxForecast = nil, nil
	if s := o.Settings; s.On && s.MaxPrice.Hour > 0 && c.Until != 0 {
		c.ForecastAtMaxPrice = total(o.AtPrice(s.MaxPrice).Forecast())
	}
	if currency := o.ExtraPrice.Currency; o.ExtraPrice.Hour > 0 {
		if highest := o.AtLimit().Forecast(); highest.Cost[currency] > expected.Cost[currency] {
			c.MaxForecast = total(highest)
		}
	}
}

// Outlook returns the inputs of the spending rule and the forecast.
func (d *Money) Outlook() spending.Outlook {
	t, b := d.Operations(), d.bills()
	t.Ledger = d.meteredToNow(t, b)
	return d.outlook(t, b)
}

func (d *Money) outlook(t operations.Table, b bills) spending.Outlook {
	o := capacity.Funds(t)
	if d.Capacity != nil {
		o = d.Capacity.Outlook(t)
	}
	o.Standing, o.Unit = status.Sums{}, cmp.Or(o.Unit, lastMachinePrice(d.World, t.Ledger))
	machines, reserved := d.billedMachines(t, b), reservedMachines(d.World)
	o.Own = spending.OwnGPUs{}
	for i, item := range append(machines, d.billedCharges(t, b)...) {
		_, ownAtVerda := o.Balance.Own[item.Name]
		isWorker := i < len(machines) && !reserved[item.Name]
		isServer := slices.ContainsFunc(b.machines, func(m world.Machine) bool { return m.Name == item.Name && m.Core() })
		switch {
		case item.Automatic:
		case o.Settings.On && !isServer && (isWorker || ownAtVerda && item.Kind == status.BilledMachine):
			item.Price.Hour += o.Own[item.Name].Hour
			o.Own[item.Name] = item.Price
			if isWorker {
				o.OwnMachines++
			}
		default:
			o.Standing[item.Price.Currency] += item.Price.Hour
			if isWorker {
				o.StandingMachines++
			}
		}
	}
	if o.Settings.On {
		d.Dailies(func(renders *dailies.Table, queue *jobs.Table) {
			waiting := slices.DeleteFunc(slices.Clone(renders.All()), func(r dailies.Daily) bool { return !r.NeedsGPU(queue, o.Now) })
			o.NightUsed, o.NightWork = len(waiting) > 0, nightWork(o, waiting)
		})
	}
	return o
}

// nightWork estimates how long a machine is needed for some overnight renders, or returns 0 if any one's time is unknown.
func nightWork(o spending.Outlook, renders []dailies.Daily) (total int64) {
	const setup, margin = 15 * 60_000, 2 // The times are guessed from drafts.
	if underway := o.Night.From <= o.Now && o.Now < o.Night.Until && len(o.Rented) > 0; !underway {
		total = setup
	}
	for _, r := range renders {
		if r.Guess == 0 {
			return 0
		}
		total += margin * max(r.Guess, r.Least)
	}
	return total
}
