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

// outlook holds the assumptions of a forecast.
type outlook struct {
	// standing is the hourly cost of everything that the workshop cannot delete. It continues day
	// and night, and includes the price of standingMachines of the workshop's machines.
	standing         status.Sums
	standingMachines int64
	unit             jobs.Price // of one more machine
	night            dailies.Plan
	rendersAtNight   bool // a machine will be rented for the night
	rented           []keptMachine
	atLimit          bool // every class has the maximum number of rented machines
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

// rateFrom returns the hourly cost of having at least a number of machines, and until when it applies.
func (o outlook) rateFrom(from, until, machines int64) (status.Sums, int64) {
	switch {
	case !o.rendersAtNight:
	case o.night.Open(from):
		machines, until = max(1, machines), min(until, o.night.Until)
	case from < o.night.From:
		until = min(until, o.night.From)
	}
	rate, missing := maps.Clone(o.standing), machines-o.standingMachines
	for _, m := range o.rented {
		if m.until > from {
			rate[m.price.Currency] += m.price.Hour
			missing, until = missing-1, min(until, m.until)
		}
	}
	if missing > 0 && o.unit.Hour > 0 {
		rate[o.unit.Currency] += missing * o.unit.Hour
	}
	return rate, until
}

// atPrice assumes that no rented machine costs less than a price.
func (o outlook) atPrice(highest jobs.Price) outlook {
	o.unit, o.rented = highest, slices.Clone(o.rented)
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

// forecast adds the expected cost up to the end of the timetable, and when the budget will run out.
// Without a timetable, what is running now is assumed to keep running.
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
	keep := func(from, until, machines int64) {
		for from < until {
			rate, end := o.rateFrom(from, until, machines)
			spend(from, end, rate)
			from = end
		}
	}
	c.Forecast = maps.Clone(c.Spent)
	periods, renting := remainingClasses(t.Timetable), t.Renting.Settings
	if len(periods) == 0 {
		spend(now, now+7*24*hour, c.Hour)
		c.Forecast = status.Sums{}
		return
	}
	at := now
	for _, p := range periods {
		if p.Until <= at {
			continue
		}
		machines := max(1, p.Machines)
		switch {
		case o.atLimit:
			machines = o.standingMachines + renting.MaxMachines
		case renting.On:
			machines = min(machines, renting.MaxMachines)
		case p.From <= now && o.standingMachines > 0: // the class continues as it is
			machines = 0
		}
		keep(at, p.From, 0)
		keep(max(at, p.From), p.Until, machines)
		at = p.Until
	}
	c.Until = at
	if o.rendersAtNight {
		c.Until = max(at, o.night.Until)
	}
	keep(at, c.Until, 0)
}

// remainingClasses returns the current and future classes, in order.
func remainingClasses(t operations.Timetable) []operations.Class {
	now := world.Now()
	return slices.DeleteFunc(capacity.Classes(t), func(class operations.Class) bool { return class.Until <= now })
}
