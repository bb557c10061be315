// Package spending decides what may be spent on GPUs, and forecasts what will be. Its functions are pure.
// Money goes first to what an empty Verda balance would delete, then to the classes, and then to
// everything else. Times are in milliseconds, and amounts in millionths.
package spending

import (
	"errors"
	"fmt"
	"slices"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

const (
	minute = 60_000
	hour   = 60 * minute

	// DrainLimit is the longest that a released machine is kept for its last job.
	DrainLimit = 2 * hour
	// releaseTime is how long it usually takes to finish that job and be deleted.
	releaseTime = 15 * minute
	// finishTime is how long the balance must be able to pay for each rented machine.
	finishTime = DrainLimit + releaseTime
	// reserveTime is how long it must be able to pay for the account's storage and servers, and
	// manualReserveTime how long after the admin's own click.
	reserveTime       = 4 * 24 * hour
	manualReserveTime = 24 * hour
	// ownGPUTime is how far ahead a GPU that the admin started herself is forecast.
	ownGPUTime = 3 * hour
	// classDay is the time from a class's start within which others count as the same day's.
	classDay = 12 * hour
)

// Balance is the prepaid Verda balance. The zero value, for one that can't be read, stops nothing.
type Balance struct {
	Currency string
	Amount   int64
	Standing int64   // the hourly cost of the account's other volumes and servers
	Own      OwnGPUs // its other instances
	Ignored  bool    // the admin has chosen to keep renting during this class or night
}

// Purpose is what a rental is for.
type Purpose int

// The purposes. Those after Manual only get what the classes leave.
const (
	Timetable Purpose = iota // a class
	Manual                   // the admin's own click
	Night                    // overnight renders
	Practice                 // jobs outside class
	Extra                    // the target wait
)

// Limit is a reason for not spending. It is an error, so that errors.Is finds it in a refusal.
type Limit string

// The limits, in order of priority.
const (
	BudgetSpent     Limit = "too little of the budget is left"
	BalanceLow      Limit = "the rest of your Verda balance is kept for four days of storage and servers, and for running jobs"
	BudgetReserved  Limit = "the rest of the budget is reserved for the timetable"
	BalanceReserved Limit = "the rest of your Verda balance is reserved for the timetable"
)

func (l Limit) Error() string { return string(l) }

// ErrIncomplete refuses a rental that could only have what is left, while that is unknown.
var ErrIncomplete = errors.New("the Verda account's costs haven't been read yet")

// Refusal says which limit an order would exceed, and by how much.
type Refusal struct {
	Limit   Limit
	Missing int64
	Since   int64 // when the order was priced

	price  jobs.Price
	amount int64
}

func (r Refusal) Error() string { return r.Limit.Error() }
func (r Refusal) Unwrap() error { return r.Limit }

// headroom is what may be spent before a limit is reached.
type headroom struct {
	limit  Limit
	amount int64
}

// limits is the rule. It returns the limits that apply to a purpose, in order of priority.
func (o Outlook) limits(p Purpose) []headroom {
	all := []headroom{{BudgetSpent, o.budgetLeft()}}
	if o.guardsBalance() {
		all = append(all, headroom{BalanceLow, o.freeBalance(p)})
	}
	planned := o.Planned(p)
	if p <= Manual || len(planned.periods()) == 0 {
		return all
	}
	var lastJobs int64 // A machine outside the timetable is billed until its job ends.
	for _, m := range o.Rented {
		if m.Released != 0 {
			lastJobs += cost(m.Price.Hour+o.Disk, m.Released+DrainLimit-o.Now)
		} else if m.Extra || m.Until <= o.Now {
			lastJobs += cost(m.Price.Hour+o.Disk, DrainLimit)
		}
	}
	all = append(all, headroom{BudgetReserved, planned.Forecast().Left - lastJobs})
	if o.guardsBalance() {
		if len(o.Classes) > 0 { // She may top up before later days.
			planned = planned.Affordable().Before(o.Classes[0].From + classDay)
		}
		missing, _ := planned.TopUp()
		all = append(all, headroom{BalanceReserved, -missing - lastJobs})
	}
	return all
}

// Planned returns the outlook whose cost comes before a purpose. It leaves out the target wait's machines,
// since they are released before they use what the rest needs.
func (o Outlook) Planned(p Purpose) Outlook {
	if p == Extra {
		o = o.AtPrice(o.ExtraUnit())
		o.StandingMachines, o.OwnMachines, o.Usual, o.Cheaper = 0, 0, 0, nil
	}
	o.Rented = slices.DeleteFunc(slices.Clone(o.Rented), func(m Machine) bool { return m.Extra })
	o.NightUsed, o.NightWork = p == Practice, 0 // Renders are often requested at the last minute.
	return o
}

// Allowance returns what may still be spent for a purpose. If it is negative, that purpose's machines must go.
func (o Outlook) Allowance(p Purpose) int64 {
	amount := o.budgetLeft()
	for _, h := range o.limits(p) {
		amount = min(amount, h.amount)
	}
	return amount
}

// Check refuses one more machine unless an amount may be spent on starting it. The refusal is a Refusal
// unless a price or cost is unknown.
func (o Outlook) Check(p Purpose, price jobs.Price, amount int64) error {
	if b := o.Ledger.Budget; !b.IsSet() || b.Currency != price.Currency || price.Hour <= 0 {
		return fmt.Errorf("renting requires a budget in %s and a known hourly price", price.Currency)
	}
	for _, h := range o.With(Machine{Price: price}).limits(p) {
		if h.amount < amount {
			return Refusal{Limit: h.limit, Missing: amount - h.amount, Since: o.Now, price: price, amount: amount}
		}
		if o.Incomplete && h.limit == BudgetReserved {
			return ErrIncomplete
		}
	}
	return nil
}

// CheckUntil refuses a further machine for a class unless all of its machines are paid for until its end.
func (o Outlook) CheckUntil(price jobs.Price, until int64) error {
	var amount int64
	for _, m := range o.With(Machine{Price: price}).Rented {
		if m.Released == 0 {
			amount += cost(m.Price.Hour+o.Disk, until-o.Now)
		}
	}
	return o.Check(Timetable, price, amount)
}

// ShareUsed reports whether keeping the current extra machines in every remaining class would use up the spare budget.
func (o Outlook) ShareUsed() bool {
	var hourly, millis int64
	for _, m := range o.Rented {
		if m.Extra {
			hourly += m.Price.Hour + o.Disk
		}
	}
	for _, class := range o.Classes {
		millis += class.Until - max(o.Now, class.From)
	}
	return cost(hourly, millis) > o.Planned(Extra).Forecast().Left
}

// Recheck returns the refusal as it is now, or nil if it may no longer apply.
func (o Outlook) Recheck(p Purpose, r Refusal) error {
	again, refused := errors.AsType[Refusal](o.Check(p, r.price, r.amount))
	if !refused {
		return nil
	}
	again.Since = r.Since
	return again
}

// Unfunded returns the hourly cost of the machines that must be released to protect the balance. What a
// released machine doesn't use of its share keeps the others running.
func (o Outlook) Unfunded(p Purpose) int64 {
	if !o.guardsBalance() {
		return 0
	}
	// The others' shares cover the usual time that a released machine takes.
	o.Rented = slices.DeleteFunc(slices.Clone(o.Rented), func(m Machine) bool { return m.Released != 0 && o.Now-m.Released < releaseTime })
	return max(0, -o.freeBalance(p)) * (hour / minute) / (finishTime / minute)
}

// TopUp returns what the balance lacks for the timetable and the current rentals, which is negative if it
// has money to spare. stopsAt is when machines will first be refused or released without it, or 0.
func (o Outlook) TopUp() (missing, stopsAt int64) {
	b, until := o.Balance, o.Now
	if b.Currency == "" {
		return 0, 0
	}
	for _, m := range o.Rented {
		until = max(until, m.Until)
	}
	if !o.Settings.On {
		o.Unit = jobs.Price{} // Those machines may be anywhere.
	}
	if missing = -o.freeBalance(Extra); o.freeBalance(Timetable) < 0 {
		stopsAt = o.Now
	}
	left := b.Amount - cost(b.Standing, reserveTime)
	for _, i := range o.intervals(o.periods(), until) {
		rented, others := i.hourly[b.Currency], b.Standing
		if i.from < o.Now+ownGPUTime {
			others += b.Own.hourly()[b.Currency]
		}
		free, spent := left-cost(rented, finishTime), cost(rented+others, i.until-i.from)
		if rented > 0 {
			missing = max(missing, spent-free)
		}
		if rented > 0 && spent > free && stopsAt == 0 {
			stopsAt = i.from + duration(max(0, free), rented+others)
		}
		left -= spent
	}
	return missing, stopsAt
}

// Before leaves out the classes and the night that start after a time.
func (o Outlook) Before(at int64) Outlook {
	o.Classes = slices.DeleteFunc(slices.Clone(o.Classes), func(c operations.Class) bool { return c.From > at })
	o.NightUsed = o.NightUsed && o.Night.From <= at
	return o
}

// Describe writes an amount to add, rounded up so that the text doesn't change every second.
func (o Outlook) Describe(amount int64) string {
	const unit = 1e6
	return status.Money((amount+unit-1)/unit*unit, o.Balance.Currency)
}

func (o Outlook) budgetLeft() int64 { return o.Ledger.Budget.Amount - o.Ledger.Used() }

func (o Outlook) guardsBalance() bool { return o.Balance.Currency != "" && !o.Balance.Ignored }

// freeBalance is what is left if every machine is released now, finishes its job, and the reserve is kept.
// A class only loses a machine to what the admin's own GPUs have already spent.
func (o Outlook) freeBalance(p Purpose) int64 {
	b := o.Balance
	free := b.Amount - cost(b.Standing, reserveTime)
	if p == Manual {
		free = b.Amount - cost(b.Standing, manualReserveTime)
	} else if p > Manual {
		free -= cost(b.Own.hourly()[b.Currency], ownGPUTime)
	}
	for _, m := range o.Rented {
		billed := int64(finishTime)
		if m.Adopted {
			billed += max(0, m.Until-o.Now)
		} else if m.Released != 0 {
			billed -= o.Now - m.Released
		}
		free -= cost(m.Price.Hour+o.Disk, billed)
	}
	return free
}
