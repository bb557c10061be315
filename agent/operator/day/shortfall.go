package day

import (
	"fmt"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// budgetLeft returns what the forecast leaves of the budget, and when the budget runs out, or 0. It
// leaves out the target wait's machines, since they are released before they use what the rest needs.
func budgetLeft(t operations.Table, o outlook) (left, runsOut int64) {
	o.rented = slices.DeleteFunc(slices.Clone(o.rented), func(m keptMachine) bool { return m.extra })
	c := status.Costs{Spent: status.Sums{}, Budget: t.Ledger.Budget, Used: t.Ledger.Used()}
	forecast(&c, t, o)
	return c.Budget.Amount - c.Used - c.Forecast[c.Budget.Currency], c.RunsOut
}

// SpareBudget returns how much of the budget extra machines may spend, which is negative if the budget
// is too small. It uses the forecast with cautious assumptions: every machine of the timetable is
// rented, at a price in the budget's currency, and a scheduled night is used.
func (d *Money) SpareBudget(machine jobs.Price) int64 {
	t, b := d.Operations(), d.bills()
	t.Ledger = d.meteredToNow(t, b)
	o := d.outlook(status.Sums{}, t, b).atPrice(machine)
	o.standingMachines, o.rendersAtNight = 0, true
	left, _ := budgetLeft(t, o)
	return left
}

// budgetShortfall warns if the budget is forecast to run out before the last class ends.
func (d *Money) budgetShortfall(t operations.Table, b bills) []status.Problem {
	what := d.describeShortfall(t, b)
	if what == "" {
		return nil
	}
	return []status.Problem{condition.BudgetBelowTimetable.New(condition.Args{Detail: what})}
}

// ShortfallWith says which class the budget won't cover if one more machine is kept until a time.
// It returns "" if the budget covers them all.
func (d *Money) ShortfallWith(machine jobs.Price, until int64) string {
	return d.describeShortfall(d.Operations(), d.bills(), keptMachine{price: machine, until: until})
}

func (d *Money) describeShortfall(t operations.Table, b bills, added ...keptMachine) string {
	classes := remainingClasses(t.Timetable)
	if len(classes) == 0 || !t.Ledger.Budget.IsSet() || t.Ledger.Spent() {
		return ""
	}
	t.Ledger = d.meteredToNow(t, b)
	o := d.outlook(status.Sums{}, t, b)
	o.rented = append(o.rented, added...)
	left, runsOut := budgetLeft(t, o)
	i := slices.IndexFunc(classes, func(class operations.Class) bool { return runsOut < class.Until })
	if runsOut == 0 || left >= 0 || i < 0 {
		return ""
	}
	when := "before"
	if runsOut > classes[i].From {
		when = "during"
	}
	const unit = 1e6 // whole amounts keep the text from changing every second
	budget := shownBudget(t.Ledger)
	missing, currency := budget.AsEntered(-left)
	return fmt.Sprintf("the %s budget is expected to run out %s the class on %s. The timetable needs about %s more",
		status.Money(budget.Entered()), when, d.TimeZone().In(time.UnixMilli(classes[i].From)).Format("Mon 2 Jan"), status.Money((missing+unit-1)/unit*unit, currency))
}
