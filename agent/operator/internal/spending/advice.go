package spending

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
)

const (
	// Notice is how long before a class, or an empty balance, the admin is warned.
	Notice = 14 * 24 * hour
	// storageAdvice is how long the advised amount pays for storage if no class is planned.
	storageAdvice = 30 * 24 * hour
	// longestNight limits the forecast of a night that hasn't been scheduled.
	longestNight = 14 * hour
)

// BalanceAdvice says what the balance needs next. Times are 0 if they don't apply.
type BalanceAdvice struct {
	Missing int64            // negative if there is money to spare
	Class   operations.Class // the last one that Missing pays for
	StopsAt int64            // when machines will first be refused or released without it
	EmptyAt int64            // the earliest time at which the balance could reach zero without it
	Delete  []string         // the admin's own GPUs, if Missing doesn't pay for them until the end of Class
	// ClassesCovered is set if the timetable's own machines are paid for, so that only extra ones or the night are not.
	ClassesCovered bool
}

// Expected returns the outlook of the machines that the budget pays for, with any scheduled night.
func (o Outlook) Expected() Outlook {
	o = o.Planned(Timetable).Affordable()
	o.NightUsed = true // Renders are often requested at the last minute.
	return o
}

// AdviseBalance covers the next class, any other within a day, and a night until then. A night only
// gets what the class after it leaves, so that class is covered too.
func (o Outlook) AdviseBalance() (a BalanceAdvice) {
	horizon := o.Now + 24*hour
	if len(o.Classes) > 0 {
		horizon = max(horizon, o.Classes[0].From+classDay)
	}
	afterNight := slices.IndexFunc(o.Classes, o.followsNight)
	if o.Night.Until > o.Now && o.Night.From <= horizon && afterNight >= 0 {
		horizon = max(horizon, o.Classes[afterNight].From+classDay)
	}
	o = o.Expected().Before(horizon)
	a.Missing, a.StopsAt = o.TopUp()
	a.Missing += o.nightLastJob()
	planned := o
	planned.Usual, planned.NightUsed = 0, false
	missing, stopsAt := planned.TopUp()
	a.ClassesCovered = missing <= 0 && a.Missing > 0
	a.StopsAt = cmp.Or(stopsAt, a.StopsAt)
	storage := int64(storageAdvice)
	if n := len(o.Classes); n > 0 {
		a.Class, storage = o.Classes[n-1], o.Classes[n-1].Until+reserveTime-o.Now
	}
	a.EmptyAt = o.emptyAt(o.Balance.Standing)
	if a.EmptyAt != 0 && a.EmptyAt <= o.Now+Notice {
		a.Missing = max(a.Missing, cost(o.Balance.Standing, storage)-o.Balance.Amount)
	}
	if a.StopsAt > o.Now && a.EmptyAt != 0 {
		a.EmptyAt = min(a.EmptyAt, a.StopsAt+reserveTime)
	}
	if own := o.OwnEmptyAt(); own != 0 && (a.Class.Until == 0 || a.Class.Until > o.Now+ownGPUTime) {
		a.Delete, a.StopsAt = slices.Sorted(maps.Keys(o.Balance.Own)), min(a.StopsAt, own)
	}
	return a
}

// NeededBalance returns the Verda balance with which only the budget can stop a class. It is the rest of
// the budget, and a reserve that freeBalance requires but that is not spent.
func (o Outlook) NeededBalance() (total, reserve int64) {
	planned := o.Planned(Extra)
	var classMachines, until int64
	for _, p := range planned.periods() {
		classMachines, until = max(classMachines, p.Machines), max(until, p.Until)
	}
	billed := classMachines * finishTime
	if o.Settings.TargetWait > 0 { // The budget already keeps DrainLimit for each extra machine.
		billed += (o.Settings.MaxMachines - classMachines) * releaseTime
	}
	highest := max(o.Unit.Hour, o.ExtraPrice.Hour, o.Settings.MaxPrice.Hour) + planned.Disk
	reserve = cost(o.Balance.Standing, reserveTime) + cost(highest, billed)
	unbudgeted := cost(max(0, o.Balance.Standing-o.Standing[o.Balance.Currency]), until-o.Now)
	return max(0, o.budgetLeft()) + unbudgeted + reserve, reserve
}

// NightShortfall returns what the budget lacks for the waiting overnight renders. If no night is
// scheduled, it assumes one that starts now, or after the class that is in progress.
func (o Outlook) NightShortfall() int64 {
	if !o.NightUsed {
		return 0
	}
	night := o.Planned(Night)
	night.NightUsed, night.NightWork = true, o.NightWork
	if o.Night.Until <= o.Now {
		from := o.Now
		if len(o.Classes) > 0 && o.Classes[0].From <= o.Now {
			from = o.Classes[0].Until
		}
		night.Night = operations.Class{From: from, Until: from + longestNight, Machines: 1}
	}
	return night.nightLastJob() - night.Forecast().Left
}

// NightMargin returns what must be left after the classes for a short night to run between two of them.
func (o Outlook) NightMargin() int64 {
	if len(o.Classes) < 2 || o.Unit.Currency != o.Ledger.Budget.Currency {
		return 0
	}
	const shortNight = hour / 2 // including the machine's setup and deletion
	return cost(o.Unit.Hour+o.Disk, shortNight+DrainLimit)
}

// followsNight reports whether a class has yet to start, and does so no earlier than the night.
func (o Outlook) followsNight(c operations.Class) bool {
	return c.From > o.Now && c.From >= o.Night.From
}

// nightLastJob is what a night keeps back for its last job, so that a later class doesn't pay for it.
func (o Outlook) nightLastJob() int64 {
	if !o.NightUsed || o.Night.Until <= o.Now || !slices.ContainsFunc(o.Classes, o.followsNight) {
		return 0
	}
	return cost(o.Unit.Hour+o.Disk, DrainLimit)
}

// OwnEmptyAt returns when the balance reaches zero if the admin's own GPUs stay on, or 0 without any.
func (o Outlook) OwnEmptyAt() int64 {
	if own := o.Balance.Own.hourly()[o.Balance.Currency]; own > 0 {
		return o.emptyAt(o.Balance.Standing + own)
	}
	return 0
}

func (o Outlook) emptyAt(hourly int64) int64 {
	if hourly == 0 {
		return 0
	}
	const longest = 10 * 365 * 24 // hours, so that the time can't overflow
	return o.Now + duration(min(max(0, o.Balance.Amount), longest*hourly), hourly)
}

// DescribeOwn returns the sentences to append to a message about money while the admin's own GPUs are billed, or "".
func (o Outlook) DescribeOwn(zone cluster.TimeZone) string {
	own := o.Own
	if len(own) == 0 {
		own = o.Balance.Own
	}
	if len(own) == 0 {
		return ""
	}
	names := english.WordSeries(slices.Sorted(maps.Keys(own)), "and")
	return fmt.Sprintf(" You are also paying for %s, which the workshop can't delete.", names) + o.DescribeOwnEmpty(zone)
}

// DescribeOwnEmpty returns a sentence to append that gives OwnEmptyAt, or "".
func (o Outlook) DescribeOwnEmpty(zone cluster.TimeZone) string {
	at := o.OwnEmptyAt()
	if at == 0 {
		return ""
	}
	at -= at % hour // so that the text rarely changes
	return " If nothing is deleted, your Verda balance will be empty around " + zone.Stamp(time.UnixMilli(at), "Mon 2 Jan 15:04") + "."
}

// SpendsReserve reports whether the rented machines leave less than four days of storage and servers.
func (o Outlook) SpendsReserve() bool { return o.guardsBalance() && o.freeBalance(Timetable) < 0 }
