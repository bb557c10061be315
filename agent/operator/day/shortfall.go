package day

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/agent/operator/internal/spending"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

const nightIsShort = "overnight renders may not start or finish"

// budgetShortfall warns if the budget will run out before the last class ends, slow the classes or shorten the night.
func (d *Money) budgetShortfall() []status.Problem {
	o := d.Outlook()
	what := d.describeShortfall(o)
	if what == "" {
		return nil
	}
	p := condition.BudgetBelowTimetable.New(condition.Args{Detail: what})
	if strings.HasPrefix(what, nightIsShort) { // That dialog offers the amount.
		p.Button = condition.OvernightUnscheduled.Button
		p.Button.Label, p.Short = "Raise budget", "Budget won't cover overnight renders"
	}
	if e := d.estimateCourse(o, d.Operations().Renting); e != nil && e.Unrehearsed {
		p.Alternative = status.Button{Action: "rehearse-on-rental", Operation: "rental-check.start", Label: "Rehearse on it"}
	}
	return []status.Problem{capacity.WithSentences(p, o.DescribeOwn(d.TimeZone()))}
}

// ShortfallWith says which class the budget won't cover if one more machine is kept until a time, or else
// what the Verda balance lacks. It returns "" if both cover everything. With until 0, no machine is added.
func (d *Money) ShortfallWith(machine jobs.Price, until int64) string {
	o := d.Outlook()
	if until != 0 {
		o = o.With(spending.Machine{Price: machine, Until: until})
	}
	what := cmp.Or(d.describeShortfall(o), balanceShortfall(o))
	if o.SpendsReserve() {
		what = "your Verda balance won't cover four days of storage and servers. At zero, Verda deletes every volume, so top it up today"
	}
	if what == "" {
		return ""
	}
	return strings.TrimSuffix(what+"."+o.DescribeOwn(d.TimeZone()), ".")
}

func balanceShortfall(o spending.Outlook) string {
	missing, _ := o.Expected().TopUp()
	if missing <= 0 {
		return ""
	}
	return "your Verda balance needs about " + o.Describe(missing) + " more to cover everything that is planned"
}

func (d *Money) describeShortfall(o spending.Outlook) string {
	f := o.Planned(spending.Timetable).Affordable().Forecast()
	i := slices.IndexFunc(o.Classes, func(class operations.Class) bool { return f.RunsOut < class.Until })
	if f.RunsOut == 0 || f.Left >= 0 || i < 0 {
		return d.describeSlowdown(o)
	}
	when := "before"
	if f.RunsOut > o.Classes[i].From {
		when = "during"
	}
	return fmt.Sprintf("the %s budget is expected to run out %s the class on %s. The timetable needs about %s more",
		status.Money(shownBudget(o.Ledger).Entered()), when, d.TimeZone().In(time.UnixMilli(o.Classes[i].From)).Format("Mon 2 Jan"), describeMissing(o.Ledger, -f.Left))
}

// describeSlowdown says what a budget that lasts through every class doesn't pay for, or returns "".
func (d *Money) describeSlowdown(o spending.Outlook) string {
	if missing := o.NightShortfall(); o.Night.Until > o.Now && missing > 0 {
		return nightIsShort + ", because classes come first. They need about " + describeMissing(o.Ledger, missing) + " more in the budget, including a margin for longer renders"
	}
	if e := d.estimateCourse(o, d.Operations().Renting); e != nil && e.Short {
		return "t" + strings.TrimSuffix(e.Summary[1:]+" "+e.Detail, ".")
	}
	return ""
}

// nightBudget returns the budget that the waiting overnight renders need, in whole units of the instructor's
// currency, or nil if they can run already.
func nightBudget(o spending.Outlook) status.Sums {
	missing := o.NightShortfall()
	if missing <= 0 || !o.Ledger.Budget.IsSet() {
		return nil
	}
	const unit = 1e6
	amount, currency := shownBudget(o.Ledger).AsEntered(o.Ledger.Budget.Amount + missing)
	return status.Sums{currency: (amount + unit - 1) / unit * unit}
}

func describeMissing(l operations.Ledger, micro int64) string {
	const unit = 1e6 // whole amounts keep the text from changing every second
	missing, currency := shownBudget(l).AsEntered(micro)
	return status.Money((missing+unit-1)/unit*unit, currency)
}
