package capacity

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/internal/recommend"
	"github.com/ahelme/comfyume/agent/operator/internal/spending"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// Estimate describes the cost and the waits of an outlook's classes. It returns nil if it rents no machines for them.
func (c *Controller) Estimate(o spending.Outlook, renting operations.Renting) *status.CourseEstimate {
	if !rentsMachines(o.Settings) || len(o.Classes) == 0 || o.NoGPU || o.Type == "" || o.Unit.Currency != o.Ledger.Budget.Currency {
		return nil
	}
	choice, paid := c.snapshot().account.choice(renting), o.Affordable()
	offer, currency := choice.Offer(paid.Type), o.Unit.Currency
	sizing, machines := choice.Workload.Sizing(offer), min(max(1, o.Classes[0].Machines, paid.Usual), o.Settings.MaxMachines)
	if !allowsExtra(o) {
		machines = min(machines, machinesWithoutExtra(o))
	}
	wait := sizing.Wait(machines)
	money := func(micro int64) string {
		amount, shown := inShownCurrency(micro, currency, o.Ledger.Display)
		return fmt.Sprintf("%.0f %s", max(1, float64(amount)/1e6), shown)
	}
	cost := o.Ledger.Used() + o.LikelyForecast().Cost[currency]
	e := &status.CourseEstimate{Cost: status.Sums{currency: cost}, Wait: wait.Milliseconds(), Measured: sizing.Measured()}
	gpus, waits := fmt.Sprintf("%d × %s", machines*int64(offer.GPUs), offer.GPU), recommend.DescribeWait(wait)
	enough := leastBudget(o).String()
	raise := fmt.Sprintf("For shorter waits, raise the budget. At %s, it pays for the GPUs that your classes usually need.", enough)
	e.Short = true
	switch {
	case o.Planned(spending.Timetable).Affordable().Forecast().Left < 0:
		e.Summary = fmt.Sprintf("The budget runs out before the last class ends, because the timetable costs about %s.", money(cost))
		fewest := o // A larger budget may bring back the preferred type, so that is priced.
		fewest.Usual = paid.Usual
		toFinish := leastBudget(fewest).String()
		e.Detail = fmt.Sprintf("Until then, %s will usually wait %s, on %s. Raise the budget to %s, which includes a margin, or plan less.", sizing.DescribeClass(), waits, gpus, toFinish)
		if toFinish != enough {
			e.Detail += fmt.Sprintf(" At %s, it also pays for shorter waits.", enough)
		}
	case paid.Type != o.Type:
		e.Summary = fmt.Sprintf("The budget only pays for a slower GPU, %s, with waits of %s.", gpus, waits)
		// On a type that has proved too small, another rehearsal would fail too.
		if e.Detail, e.Unrehearsed = raise, !choice.Rehearsed(paid.Type) && choice.OutOfMemory(paid.Type) == ""; e.Unrehearsed {
			e.Detail = "You haven't rehearsed on it. " + raise
		}
	case machines < paid.Usual:
		e.Summary, e.Detail = fmt.Sprintf("The budget leaves too little margin to add GPUs, so classes will start on %s, with waits of %s.", gpus, waits), raise
	case machines < o.Usual:
		e.Summary, e.Detail = fmt.Sprintf("The budget pays for about %s a day, so classes will be slower, with waits of %s.", gpus, waits), raise
	default:
		e.Short, e.Summary = false, fmt.Sprintf("Expect to spend about %s.", money(cost))
		e.Detail = fmt.Sprintf("%s will usually wait %s, on %s. ", sizing.DescribeClass(), waits, gpus) + describeMachines(o, sizing, machines, exactBudget(o.Ledger))
	}
	if failure := choice.OutOfMemory(paid.Type); failure != "" {
		e.OutOfMemoryType = paid.Type
		e.Detail = failure + ". " + describeLargerGPU(o, choice) + " " + e.Detail
	}
	e.Detail += " " + sizing.Basis()
	if addPayment(e, o); e.Payment != "" {
		e.Payment += o.DescribeOwn(c.TimeZone())
	}
	if choice.Workload.HasPaidJobs() {
		without := o
		without.Usual = usualMachines(choice.Workload.WithoutPaidJobs().Sizing(choice.Offer(o.Type)), o.Settings)
		e.PaidJobs = "Jobs for paid services hold a GPU while they wait, which makes other jobs wait longer."
		if added := cost - o.Ledger.Used() - without.LikelyForecast().Cost[currency]; added >= 1e6 {
			e.PaidJobs = fmt.Sprintf("Jobs for paid services hold a GPU while they wait, which adds about %s. The estimate includes that.", money(added))
		}
		e.PaidJobs += " Their times are a guess, even after a rehearsal."
	}
	return e
}

// describeLargerGPU says why a class doesn't get a type with more memory.
func describeLargerGPU(o spending.Outlook, choice recommend.Choice) string {
	switch {
	case choice.OutOfMemory(o.Type) == "":
		return "The budget doesn't pay for a larger GPU."
	case slices.Contains(o.Settings.Types, o.Type):
		return "Choose a larger type."
	}
	return "Larger GPUs are sold out, have just failed to start, or cost more than your highest price."
}

// addPayment says what the Verda balance needs.
func addPayment(e *status.CourseEstimate, o spending.Outlook) {
	if o.Balance.Currency != o.Ledger.Budget.Currency {
		return
	}
	needed, reserve := o.NeededBalance()
	const unit = 1e6
	e.Balance = status.Sums{o.Balance.Currency: (needed + unit - 1) / unit * unit}
	e.Payment = fmt.Sprintf("This budget needs a Verda balance of %s, including a reserve of %s that isn't spent. ", roundUp(o, needed, unit), roundUp(o, reserve, unit))
	if needed <= o.Balance.Amount {
		e.Payment += "You have enough."
		return
	}
	missing, billed := roundUp(o, needed-o.Balance.Amount, unit).String(), o.Describe(needed-o.Balance.Amount)
	if missing != billed { // A top-up is entered in Verda's currency.
		missing += " (" + billed + ")"
	}
	e.Payment += "Add the missing " + missing + " at Verda."
	e.BalanceLow = o.Balance.Amount < o.LikelyForecast().Cost[o.Balance.Currency]+reserve
}

// exactBudget writes the budget without rounding it, in the instructor's currency.
func exactBudget(l operations.Ledger) string {
	amount, currency := inShownCurrency(l.Budget.Amount, l.Budget.Currency, l.Display)
	return strings.Replace(status.Money(amount, currency), ".00 ", " ", 1)
}

// describeMachines says how the number of machines is decided, and whether another would be better.
func describeMachines(o spending.Outlook, sizing recommend.Sizing, machines int64, budget string) string {
	target := time.Duration(o.Settings.TargetWait) * time.Second
	switch needed := sizing.Machines(); {
	case target > 0 && sizing.Wait(machines) > target:
		return "For shorter waits, raise the maximum number of machines. Renting stops at " + budget + "."
	case target > 0 && !allowsExtra(o):
		return fmt.Sprintf("Renting stops at %s. To add GPUs if waits get longer, raise the budget to %s.", budget, roundUp(o, budgetForExtra(o)*105/100, 1e6))
	case target > 0:
		return fmt.Sprintf("GPUs are added as needed, up to %s, and stop at %s.", english.Plural(int(o.Settings.MaxMachines), "machine", ""), budget)
	case needed != machines:
		return fmt.Sprintf("The suggested number of machines is %d, with waits of %s.", needed, recommend.DescribeWait(sizing.Wait(needed)))
	}
	return "Renting stops at " + budget + "."
}

// machinesWithoutExtra counts those of the next class's timetable, or the admin's own if they are more.
func machinesWithoutExtra(o spending.Outlook) int64 {
	return max(1, o.Classes[0].Machines, o.StandingMachines+o.OwnMachines)
}

// budgetForExtra returns the least budget with which the target wait adds a machine, or 0 without a target.
func budgetForExtra(o spending.Outlook) int64 {
	if o.ExtraPrice.Hour == 0 {
		return 0
	}
	reserved := o.Planned(spending.Extra).Forecast().Cost[o.Ledger.Budget.Currency]
	return o.Ledger.Used() + reserved + int64(minSpareHours*float64(o.ExtraUnit().Hour+o.Disk))
}

func allowsExtra(o spending.Outlook) bool {
	return o.Ledger.Budget.Amount >= budgetForExtra(o) || slices.ContainsFunc(o.Rented, func(m spending.Machine) bool { return m.Extra })
}

// SuggestBudget returns what has been spent and 1.5 times the forecast, rounded up in the instructor's currency.
// The margin is for a rehearsal, longer renders, nights and practice. It always allows the machines that classes need.
func SuggestBudget(o spending.Outlook) status.Sums { return budgetWithMargin(o, 50, 10e6) }

// leastBudget returns a budget that just allows the machines that classes need, and a short night between them.
func leastBudget(o spending.Outlook) status.Sums {
	return budgetWithMargin(o.Planned(spending.Timetable), 5, 1e6)
}

func budgetWithMargin(o spending.Outlook, percent int64, step float64) status.Sums {
	forecast := o.Forecast().Cost[o.Ledger.Budget.Currency]
	needed := o.Ledger.Used() + forecast + max(forecast*percent/100, o.NightMargin())
	if len(o.Classes) > 0 && o.Usual > machinesWithoutExtra(o) {
		needed = max(needed, budgetForExtra(o)*(100+min(percent, 10))/100)
	}
	return roundUp(o, needed, step)
}

// roundUp converts an amount to the instructor's currency, in multiples of step.
func roundUp(o spending.Outlook, micro int64, step float64) status.Sums {
	amount, currency := inShownCurrency(micro, o.Ledger.Budget.Currency, o.Ledger.Display)
	return status.Sums{currency: int64(math.Ceil(float64(amount)/step) * step)}
}

func inShownCurrency(micro int64, currency string, rate operations.DisplayRate) (int64, string) {
	if rate.Rate == 0 || rate.From != currency {
		return micro, currency
	}
	return world.Convert(micro, rate), rate.Currency
}
