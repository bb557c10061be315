package capacity

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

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
	// offeredKeep is how long an offered machine is kept once it should be ready, even if it is idle.
	offeredKeep = 20 * minute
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

// targetAdds reports whether the target wait calls for one more machine.
func (s Situation) targetAdds() bool {
	return s.Renting.TargetWait > 0 && s.SpareHours >= 1 && s.Now-s.LastRelease >= releasePause && s.anotherWouldHelp()
}

// targetReleases reports whether a machine that the timetable doesn't need should go although it has
// had work lately. The scheduler spreads a light load over all machines, so none would become idle.
func (s Situation) targetReleases(m Machine) bool {
	if m.ForWait && (s.Renting.TargetWait == 0 || s.SpareHours < 0) {
		return true
	}
	if s.Renting.TargetWait == 0 || m.SpareSince == 0 || s.Now-max(m.Ready, m.KeepUntil) < loadWindow || s.Now-s.LastRelease < confirmTime {
		return false
	}
	return s.Now-max(m.SpareSince, s.Load.LastHeld) >= spareTime || s.Now-m.SpareSince >= heldSpareTime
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

// readTargetLimits sets LastRelease and SpareHours.
func (c *Controller) readTargetLimits(o *observation) {
	if o.Renting.TargetWait == 0 {
		return
	}
	for _, row := range o.table.Renting.Machines {
		if row.Ready != 0 && row.Reason != operations.ReleasedReclaimed || row.Reason == operations.ReleasedByAdmin || row.Reason == operations.ReleasedIdle {
			o.LastRelease = max(o.LastRelease, row.Released)
		}
	}
	price, ledger := c.snapshot().account.targetPrice(o.Renting), o.table.Ledger
	if price.Hour > 0 {
		planned := Hours(o.table, price, c.TimeZone()).Cost[price.Currency]
		o.SpareHours = float64(ledger.Budget.Amount-ledger.Used()-planned) / float64(price.Hour)
	}
}

// targetNote says why the target can't add machines, unless that is plain from the queue.
func (o *observation) targetNote(a *account) string {
	switch {
	case !o.Renting.On || o.Renting.TargetWait == 0:
	case o.EndedAt != 0:
		return "Class has ended, so no extra machines are rented before the next timetable step."
	case o.SpareHours < 1 && a.unitPrice(o.Renting).Hour > 0:
		return "No extra machines are rented, because too little of the budget is left beyond the timetable's machines."
	}
	return ""
}

// extraMachine returns the machine to offer while there is no target, or nil.
func (o *observation) extraMachine(a *account) *status.ExtraMachine {
	settings, l := o.Renting, o.Load
	if settings.TargetWait != 0 || !o.anotherWouldHelp() || len(l.Starting) > 0 || checkRoom(o.table.Renting) != nil {
		return nil
	}
	settings.Types = slices.DeleteFunc(slices.Clone(PreferredTypes(o.table.Renting)), func(name string) bool {
		return len(a.locations(o.Renting, name, settings.Spot)) == 0
	})
	price, horizon := a.unitPrice(settings), l.Setup+usefulTime
	minutes := func(millis int64) int64 { return max(1, (millis+minute/2)/minute) }
	extra := &status.ExtraMachine{
		Spot: settings.Spot, Price: price, Setup: minutes(l.Setup), KeepUntil: o.Now + l.Setup + offeredKeep,
		WaitWithout: minutes(l.waitAt(horizon, 0)), WaitWith: minutes(l.waitAt(horizon, 1)),
	}
	if o.ClassUntil != 0 { // so that the end of class releases it
		extra.KeepUntil = min(extra.KeepUntil, o.ClassUntil-minute)
	}
	left := o.table.Ledger.Budget.Amount - o.table.Ledger.Used()
	if affordable(o.table.Ledger, price) != nil || left < price.Hour*(extra.KeepUntil-o.Now)/hour {
		return nil
	}
	extra.Type = settings.Types[0] // there is one, since the price is known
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
		float64(s.TargetWait*second)/minute, status.Money(a.targetPrice(s).Hour*s.MaxMachines, a.currency))
}

// TargetPrice is the highest hourly price of a machine that the target wait may add, or zero without a
// target. It ignores stock, which an order changes.
func (c *Controller) TargetPrice() jobs.Price {
	return c.snapshot().account.targetPrice(c.Operations().Renting.Settings)
}

func (a *account) targetPrice(s operations.RentingSettings) (price jobs.Price) {
	if !s.On || s.TargetWait == 0 {
		return price
	}
	locations := slices.Collect(maps.Keys(a.stock))
	if only := a.onlyLocation(s); only != "" || len(locations) == 0 {
		locations = []string{only}
	}
	for _, name := range s.Types {
		t, _ := a.instanceType(name) // an unknown type has no price
		for _, location := range locations {
			if hourly := t.Price(location, s.Spot); hourly > price.Hour {
				price = jobs.Price{Hour: hourly, Currency: t.Currency}
			}
		}
	}
	return price
}
