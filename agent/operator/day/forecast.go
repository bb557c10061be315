package day

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/agent/operator/world"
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
	unit             jobs.Price       // of one more machine
	night            operations.Class // when a machine will be rented for overnight renders, if one will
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
	c.Forecast = maps.Clone(c.Spent)
	periods, renting := capacity.Classes(t.Timetable), t.Renting.Settings
	periods = slices.DeleteFunc(periods, func(p operations.Class) bool { return p.Until <= now })
	if len(periods) == 0 {
		spend(now, now+7*24*hour, c.Hour)
		c.Forecast = status.Sums{}
		return
	}
	periods = append(periods, o.night)
	slices.SortStableFunc(periods, func(a, b operations.Class) int { return cmp.Compare(a.From, b.From) })
	at := now
	for _, p := range periods {
		if p.Until <= at {
			continue
		}
		machines := max(1, p.Machines)
		switch {
		case renting.On:
			machines = min(machines, renting.MaxMachines)
		case p.From <= now && o.standingMachines > 0: // the class continues as it is
			machines = 0
		}
		rate := maps.Clone(o.standing)
		if more := machines - o.standingMachines; more > 0 && o.unit.Hour > 0 {
			rate[o.unit.Currency] += more * o.unit.Hour
		}
		spend(at, p.From, o.standing)
		spend(max(at, p.From), p.Until, rate)
		at = p.Until
	}
	c.Until = at
}
