package day

import (
	"maps"
	"slices"

	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// releaseTime is how long a rented machine is assumed to stay billed after its class, night or
// minimum rental time, to finish a job and be deleted.
const releaseTime = 15 * minute

// outlook holds the assumptions of a forecast.
type outlook struct {
	// standing is the hourly cost of everything that the workshop cannot delete. It continues day
	// and night, and includes the price of standingMachines of the workshop's machines.
	standing         status.Sums
	standingMachines int64
	unit             jobs.Price // of one more machine
	disk             int64      // the hourly price of a rented machine's OS volume
	overrun          int64      // releaseTime, or 0 if the workshop doesn't rent
	night            dailies.Plan
	rendersAtNight   bool // a machine will be rented for the night
	rented           []keptMachine
	fallback         capacity.Fallback // applied by atPrice
	lead             int64             // by which every class's machines start early
	atLimit          bool              // every class has the maximum number of rented machines
}

// keptMachine is a machine that is rented now, and when it is assumed to end.
type keptMachine struct {
	price jobs.Price
	until int64
	extra bool // added by the target wait
}

// keptMachines assumes that the rented machines stay for the current class, or as long as the admin asked.
func keptMachines(t operations.Table) (out []keptMachine) {
	class, _ := capacity.ClassAt(t.Timetable, world.Now())
	for _, row := range t.Renting.Machines {
		if row.Stage.Active() && row.Price.Hour > 0 {
			out = append(out, keptMachine{row.Price, max(row.KeepUntil, class.Until), capacity.IsExtra(row)})
		}
	}
	return out
}

// isKept reports whether a machine is rented until a set time, with or without a class.
func isKept(r operations.Rented) bool { return r.Stage.Active() && r.KeepUntil > world.Now() }

// committed returns the remaining cost of the current rentals. until is the end of the forecast.
func (o outlook) committed(until int64) status.Sums {
	cost := status.Sums{}
	for _, m := range o.rented {
		r := operations.Rental{From: world.Now(), Until: min(m.until, until) + o.overrun, Price: jobs.Price{Hour: m.price.Hour + o.disk}}
		cost[m.price.Currency] += r.Cost(0, r.Until)
	}
	return cost
}

// periods returns the remaining classes and the night, with the number of machines that each is assumed to have.
func (o outlook) periods(t operations.Table) []operations.Class {
	now, renting := world.Now(), t.Renting.Settings
	periods := remainingClasses(t.Timetable)
	for i, p := range periods {
		machines := max(1, p.Machines)
		switch {
		case o.atLimit:
			machines = o.standingMachines + renting.MaxMachines
		case renting.On:
			machines = min(machines, renting.MaxMachines)
		case p.From <= now && o.standingMachines > 0: // the class continues as it is
			machines = 0
		}
		periods[i].Machines, periods[i].From = machines, p.From-o.lead
	}
	if len(periods) > 0 && o.rendersAtNight && o.night.Until > now {
		periods = append(periods, operations.Class{From: o.night.From, Until: o.night.Until, Machines: 1})
	}
	return periods
}

// rateFrom returns the hourly cost at a time, and until when it applies.
func (o outlook) rateFrom(from, until int64, periods []operations.Class) (status.Sums, int64) {
	var machines int64
	for _, p := range periods {
		if end := p.Until + o.overrun; from < p.From {
			until = min(until, p.From)
		} else if from < end {
			machines, until = max(machines, p.Machines), min(until, end)
		}
	}
	rate, missing := maps.Clone(o.standing), machines-o.standingMachines
	for _, m := range o.rented {
		if end := m.until + o.overrun; from < end {
			rate[m.price.Currency] += m.price.Hour + o.disk
			missing, until = missing-1, min(until, end)
		}
	}
	if missing > 0 && o.unit.Hour > 0 {
		rate[o.unit.Currency] += missing * (o.unit.Hour + o.disk)
	}
	return rate, until
}

// atPrice assumes that no rented machine costs less than a price, or has the shared volume if it may lack it.
func (o outlook) atPrice(highest jobs.Price) outlook {
	o.unit, o.rented = highest, slices.Clone(o.rented)
	o.lead, o.disk = o.fallback.Lead, max(o.disk, o.fallback.Disk)
	for i := range o.rented { // it may be replaced with a dearer one
		o.rented[i].price.Hour = max(o.rented[i].price.Hour, highest.Hour)
	}
	return o
}

// maxForecast returns the forecast with the maximum number of machines in every class, each at the
// highest price, or nil if that is no more than c.Forecast.
func maxForecast(c status.Costs, t operations.Table, o outlook, highest jobs.Price) status.Sums {
	if highest.Hour == 0 {
		return nil
	}
	expected := c.Forecast[highest.Currency]
	o = o.atPrice(highest)
	o.atLimit = true
	if forecast(&c, t, o); c.Forecast[highest.Currency] <= expected {
		return nil
	}
	return c.Forecast
}

// forecast adds the expected cost until the timetable's last machine is deleted, and when the budget will
// run out. Without a timetable, it only looks for that time, up to a week ahead.
func forecast(c *status.Costs, t operations.Table, o outlook) {
	now, left := world.Now(), c.Budget.Amount-c.Used
	spend := func(from, until int64, rate status.Sums) {
		for currency, price := range rate {
			cost := operations.Rental{From: from, Until: until, Price: jobs.Price{Hour: price}}.Cost(0, until)
			c.Forecast[currency] += cost
			if currency != c.Budget.Currency {
				continue
			}
			if left > 0 && cost >= left {
				c.RunsOut = from + left*3600/price*1000
			}
			left -= cost
		}
	}
	c.Forecast = maps.Clone(c.Spent)
	periods := o.periods(t)
	for _, p := range periods {
		c.Until = max(c.Until, p.Until)
	}
	until := c.Until + o.overrun
	if len(periods) == 0 {
		until = now + 7*24*hour
	}
	for from := now; from < until; {
		rate, end := o.rateFrom(from, until, periods)
		spend(from, end, rate)
		from = end
	}
	if len(periods) == 0 {
		c.Forecast = status.Sums{}
	}
}

// remainingClasses returns the current and future classes, in order.
func remainingClasses(t operations.Timetable) []operations.Class {
	now := world.Now()
	return slices.DeleteFunc(capacity.Classes(t), func(class operations.Class) bool { return class.Until <= now })
}
