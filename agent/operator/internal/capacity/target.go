package capacity

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/ahelme/comfyume/agent/operator/internal/spending"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

const (
	// The limits of the target wait.
	minTarget = minute
	maxTarget = hour
	// longWait takes the place of the target when a machine is only offered to the instructor.
	longWait = 3 * minute

	// usefulTime is how long a new machine must be needed for once it is ready.
	usefulTime = 5 * minute
	// confirmTime is how long the forecast must call for a machine before one is added or offered.
	confirmTime = minute
	// releasePause is how long after a release no machine is added for the target.
	releasePause = 5 * minute
	// spareLoad is the highest utilisation that releasing a machine may leave the others with.
	spareLoad = 0.7
	// spareTime is how long a machine must be spare before it is released. heldSpareTime applies
	// while jobs are on hold, since they are missing from the load.
	spareTime     = 3 * minute
	heldSpareTime = 15 * minute
	// talkTime replaces them for the machines that a class is expected to need. It outlasts a half-hour talk
	// and the time that the load takes to rise again.
	talkTime = 45 * minute
	// offeredKeep is how long an offered machine is kept once it should be ready, even if it is idle.
	offeredKeep = 20 * minute

	// minSpareHours is the budget that adding a machine takes: an hour of setup and work, and its last job.
	minSpareHours = float64(hour+drainLimit) / hour
)

// waitIsLong reports whether a machine that is ordered now would arrive in time to shorten a wait
// that is above the target.
func (s Situation) waitIsLong() bool {
	horizon := s.Load.Setup + usefulTime
	switch {
	case s.BudgetSpent, s.QueueHeld, s.EndedAt != 0, s.Load.Workers == 0:
		return false
	case s.ClassUntil != 0 && s.ClassUntil-s.Now < horizon+usefulTime:
		return false
	}
	return s.Load.waitAt(horizon, 0) > cmp.Or(s.Renting.TargetWait*second, longWait)
}

// anotherWouldHelp reports whether waits have been long for some time with every rented machine at work.
func (s Situation) anotherWouldHelp() bool {
	idle := func(m Machine) bool { return m.Kind == Rented && !m.Leaving && m.Workers > 0 && !m.Busy }
	return s.waitIsLong() && s.Load.LongSince != 0 && s.Now-s.Load.LongSince >= confirmTime && !slices.ContainsFunc(s.Machines, idle)
}

// targetAdds reports whether the target wait calls for one machine more than there are.
func (s Situation) targetAdds(machines int) bool {
	return s.Renting.TargetWait > 0 && s.ClassUntil != 0 && s.SpareHours >= minSpareHours && !s.ShareUsed &&
		s.Now-s.LastRelease >= releasePause && (machines < s.Opening || s.anotherWouldHelp())
}

// extraExpired reports whether a machine was added for the target, and is no longer allowed as an extra one.
func (s Situation) extraExpired(m Machine) bool {
	return m.ForWait && (s.Renting.TargetWait == 0 || s.ClassUntil == 0 || s.SpareHours < 0)
}

// IsExtra reports whether the target wait added an active machine, and so can release it again.
func IsExtra(row operations.Rented) bool {
	return row.Reason == operations.ForWait && row.KeepUntil == 0
}

// targetReleases reports whether a machine that the timetable doesn't need should go although it has
// had work lately. The scheduler spreads a light load over all machines, so none would become idle.
func (s Situation) targetReleases(m Machine) bool {
	if s.extraExpired(m) {
		return true
	}
	if s.Renting.TargetWait == 0 || m.SpareSince == 0 || s.Now-max(m.Ready, m.KeepUntil) < loadWindow || s.Now-s.LastRelease < confirmTime {
		return false
	}
	return s.Now-max(m.SpareSince, s.Load.LastHeld) >= spareTime || s.Now-m.SpareSince >= heldSpareTime
}

// isExpected reports whether a machine stays even without work, after some others have been kept.
func (s Situation) isExpected(m Machine, kept int) bool {
	if s.extraExpired(m) {
		return false
	}
	unneededSince := max(cmp.Or(m.SpareSince, m.IdleSince), s.ClassStart) // A machine that can't work is never spare.
	return kept < s.Opening || kept < s.Expected && m.DrainedBy == "" && s.Now-unneededSince < talkTime
}

// isSpare reports whether the other machines could meet the target without this one.
func (s Situation) isSpare(m Machine) bool {
	others := int64(s.Load.Workers - m.Workers)
	return m.Workers > 0 && others > 0 && s.Load.Rate <= spareLoad*float64(others) && s.Load.Backlog/others <= s.Renting.TargetWait*second/2
}

// awaited reports whether a machine that was rented for the target is still starting and still wanted.
func (s Situation) awaited(m Machine) bool {
	return m.ForWait && m.Ready == 0 && s.Now-s.Load.LastWaiting < idleLimit
}

func (o *observation) readLastRelease() {
	if o.Renting.TargetWait == 0 {
		return
	}
	for _, row := range o.table.Renting.Machines {
		if row.Ready != 0 && row.Reason != operations.ReleasedReclaimed || row.Reason == operations.ReleasedByAdmin || row.Reason == operations.ReleasedIdle {
			o.LastRelease = max(o.LastRelease, row.Released)
		}
	}
}

// targetNote says why the target can't add machines, unless that is plain from the queue.
func (o *observation) targetNote(outlook spending.Outlook, zone cluster.TimeZone) string {
	switch {
	case !o.Renting.On || o.Renting.TargetWait == 0:
	case o.ClassUntil == 0:
		return "Extra machines are only rented during a class."
	case o.SpareHours < minSpareHours && !outlook.Incomplete:
		return "No extra machines are rented, because the rest of the budget or Verda balance is needed for the timetable and running costs." + outlook.DescribeOwn(zone)
	case o.ShareUsed:
		return "No more machines are rented, because the rest of the budget is for later classes." + outlook.DescribeOwn(zone)
	}
	return ""
}

// extraMachine returns the machine to offer while there is no target, or nil.
func (o *observation) extraMachine(a *account, outlook spending.Outlook) *status.ExtraMachine {
	settings, l := o.Renting, o.Load
	if settings.TargetWait != 0 || !o.anotherWouldHelp() || len(l.Starting) > 0 || checkRoom(o.table.Renting) != nil {
		return nil
	}
	available := a.choice(o.table.Renting).Placements("", false)
	if len(available) == 0 {
		return nil
	}
	price, horizon := available[0].Price, l.Setup+usefulTime
	minutes := func(millis int64) int64 { return max(1, (millis+minute/2)/minute) }
	extra := &status.ExtraMachine{
		Type: available[0].Type, Spot: settings.Spot, Price: price, Setup: minutes(l.Setup), KeepUntil: o.Now + l.Setup + offeredKeep,
		WaitWithout: minutes(l.waitAt(horizon, 0)), WaitWith: minutes(l.waitAt(horizon, 1)),
	}
	if o.ClassUntil != 0 { // so that the end of class releases it
		extra.KeepUntil = min(extra.KeepUntil, o.ClassUntil-minute)
	}
	if outlook.Check(spending.Manual, price, price.Hour*max(shortestRental, extra.KeepUntil-o.Now)/hour) != nil {
		return nil
	}
	return extra
}

func (c *Controller) checkTarget(s operations.RentingSettings) error {
	switch {
	case s.TargetWait == 0:
		return nil
	case s.TargetWait < minTarget/second || s.TargetWait > maxTarget/second:
		return invalid("Enter a target wait from %d to %d minutes.", minTarget/minute, maxTarget/minute)
	case s.Deployment != "":
		return invalid("A target wait can't be used with a container deployment. Remove the target, or choose GPU types.")
	case c.Level() < state.RentalDetailsLevel:
		return cluster.Errorf(cluster.Conflict, "%s", cure.UpgradeForTargetWait.Say())
	}
	return nil
}

// describeTarget states the target and the most that it can cost. The text begins with a space.
func (a *account) describeTarget(s operations.RentingSettings) string {
	if s.TargetWait == 0 {
		return ""
	}
	return fmt.Sprintf(" Extra machines are rented when waits exceed %.3g min. At the limit, machines cost up to %s per hour.",
		float64(s.TargetWait*second)/minute, a.workload.Money(a.targetPrice(s).Hour*s.MaxMachines, a.currency))
}

// targetPrice is the highest hourly price of a machine that the target wait may add, or zero without a
// target. It ignores stock, which an order changes.
func (a *account) targetPrice(s operations.RentingSettings) (price jobs.Price) {
	if !s.On || s.TargetWait == 0 {
		return price
	}
	if hasMaxPrice(s) {
		return s.MaxPrice
	}
	locations := slices.Collect(maps.Keys(a.stock))
	if only := a.onlyLocation(s); only != "" || len(locations) == 0 {
		locations = []string{only}
	}
	for _, name := range s.Types {
		t, _ := a.typeFor(s, name) // an unknown type has no price
		for _, location := range locations {
			if hourly := t.Price(location, s.Spot); hourly > price.Hour {
				price = jobs.Price{Hour: hourly, Currency: t.Currency}
			}
		}
	}
	return price
}
