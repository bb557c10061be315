package capacity

import (
	"cmp"
	"slices"

	"github.com/ahelme/comfyume/cluster/operations"
)

// Situation is everything that a Decision depends on. Times are milliseconds since 1970.
type Situation struct {
	Now int64

	// InClass is set from a warm-up to its end of class, and ClassMachines is the number it asks for.
	ClassMachines int
	InClass       bool
	ClassUntil    int64 // the end of the class in progress, or 0
	// EarlyMachines is the number for the next class, once they must start downloading the models
	// because they will lack the shared volume.
	EarlyMachines int
	// InUnwarmedClass is set during a class without a warm-up, which rents nothing.
	InUnwarmedClass bool
	// EndedAt is the last end of class, until the timetable reaches another step. Jobs that are
	// queued up to ClosedUntil start no machines, then or later.
	EndedAt, ClosedUntil int64
	// Ending is set while the timetable carries out an end of class, and Reopened once it has
	// reached a later step.
	Ending, Reopened bool

	Jobs          int  // running, or waiting and able to start
	NewJobs       int  // those of Jobs that were queued after ClosedUntil
	OvernightDue  bool // overnight renders could run now
	OvernightSoon bool // or within 12 hours
	BudgetSpent   bool
	QueueHeld     bool // too few servers have room for results

	// Unfunded is the hourly cost of the machines that must go to protect the Verda balance.
	Unfunded int64
	// BalanceExhausted is set if even those that the admin asked for must go.
	BalanceExhausted bool
	// OnlyClassMoney is set outside class once the rest of the money is needed for classes.
	OnlyClassMoney bool

	Load Load
	// These are set only with a target wait. SpareHours is how long the spending rule allows one more
	// machine for. It is negative if the extra machines must go.
	SpareHours  float64
	LastRelease int64
	ShareUsed   bool // the extra machines already use this class's share of the spare budget
	Opening     int  // the machines that a class is expected to need, while it is starting
	Expected    int  // the machines that a class is expected to need or has kept busy, if the budget covers them in every class
	ClassStart  int64

	Renting  operations.RentingSettings
	Scaled   bool // a deployment other than --wake's was raised and has not been scaled down yet
	Machines []Machine
}

// Kind says how a machine can be stopped.
type Kind int

// The kinds of machine.
const (
	Free    Kind = iota // has no price, and is never drained
	Paid                // is drained, and then runs its own shutdown command
	Rented              // is deleted at Verda
	Replica             // ends when its container deployment is scaled down
)

// Machine is a GPU machine that exists or has been requested.
type Machine struct {
	Name      string
	Kind      Kind
	Available bool // takes jobs, or is assumed to while its report is late
	Busy      bool // holds a job, or is downloading what it needs
	SettingUp bool // is installing, or downloading models
	DrainedBy string
	// These are set only along with Situation.Load.
	Workers    int   // that are ready
	SpareSince int64 // since when the others could have done its work, or 0
	// Unreported is set until the machine has reported to this leader. It may then be a Replica.
	Unreported bool

	// These are set for Rented machines only.
	Leaving   bool // already released, but may still be billed
	Adopted   bool
	ForClass  bool // rented because the timetable asked for it
	ForWait   bool // rented to meet the target wait
	Unusable  bool // adopted and kept, although it cannot run jobs
	Silent    bool // unresponsive, and replaced or due for a replacement
	Redundant bool // replaces a machine that has responded again
	Overdue   bool // its results have waited too long for disk space
	Hourly    int64
	Requested int64
	Ready     int64
	IdleSince int64
	KeepUntil int64
}

// Choice is a machine with the reason why it is wanted or released.
type Choice struct {
	Name   string // "" for a machine that has yet to be rented
	Reason operations.Reason
}

// Decision is the wanted state.
type Decision struct {
	// Wanted lists the rented machines to keep and to add, or one entry for each wanted replica.
	Wanted  []Choice
	Release []Choice // rented machines to drain and delete

	// Wake and Hold are for machines that are started by --wake and stopped by their shutdown command.
	Wake int
	Hold bool // idle machines must stay on

	// Drain and Resume name the machines that stop and start accepting jobs.
	Drain  []Drain
	Resume []string
}

// Drain is a machine that must accept no new jobs, and on whose behalf.
type Drain struct{ Name, Actor string }

// idleLimit is how long a rented machine is kept without work outside a class.
const idleLimit = 5 * minute

// Decide returns the machines that the workshop should have. It is a pure function.
func Decide(s Situation) Decision {
	d := Decision{Hold: !s.BudgetSpent && !s.QueueHeld && (s.InClass || s.InUnwarmedClass || s.OvernightSoon)}
	count, reason := s.demand()
	d.decideRented(s, count, reason)
	d.decideDrains(s, count)
	switch {
	case !s.Renting.On && !s.Scaled: // while a deployment is scaled down, a woken replica would be drained too
		d.Wake = s.wake()
	case s.Renting.On && s.Renting.Deployment != "":
		for _, m := range s.Machines {
			if m.Available && !m.Unreported && (m.Kind == Free || m.Kind == Paid) {
				count--
			}
		}
		for range min(count, int(s.Renting.MaxMachines)) {
			d.Wanted = append(d.Wanted, Choice{Reason: reason})
		}
	}
	return d
}

// demand is the number of machines to pay for. Only the timetable asks for more than one. A long
// queue adds to that only if the admin has set a target wait (target.go).
func (s Situation) demand() (int, operations.Reason) {
	switch {
	case s.BudgetSpent, s.QueueHeld:
		return 0, ""
	case s.InClass:
		return max(1, s.ClassMachines), operations.ForClass
	case s.EarlyMachines > 0:
		return s.EarlyMachines, operations.ForClass
	case s.OvernightDue:
		return 1, operations.ForOvernight
	case s.startingJobs() > 0:
		return 1, operations.ForJobs
	}
	return 0, ""
}

// wake is the number for --wake: one machine for each job, which --wake-replicas limits.
func (s Situation) wake() int {
	if s.BudgetSpent || s.QueueHeld {
		return 0
	}
	n := s.ClassMachines
	if s.OvernightDue {
		n = max(n, 1)
	}
	return max(n, s.startingJobs())
}

// startingJobs is the number of jobs for which a machine may be started.
func (s Situation) startingJobs() int {
	if s.EndedAt != 0 {
		return s.NewJobs
	}
	return s.Jobs
}

// promised reports whether a machine is adopted and within the time for which it was promised. Its
// disk may hold the admin's own work, so only the budget or the admin can release it.
func (s Situation) promised(m Machine) bool { return m.Adopted && m.KeepUntil > s.Now }

func (d *Decision) decideRented(s Situation, count int, reason operations.Reason) {
	var active []Machine
	billed, others := 0, 0
	for _, m := range s.Machines {
		switch {
		case m.Kind == Rented:
			billed++
			if !m.Leaving {
				active = append(active, m)
			}
		case m.Available:
			others++
		}
	}
	first := func(yes bool) int {
		if yes {
			return 0
		}
		return 1
	}
	working := func(m Machine) int { return first(!m.SettingUp && (m.Busy || m.Available)) }
	slices.SortStableFunc(active, func(a, b Machine) int {
		return cmp.Or(first(s.promised(a))-first(s.promised(b)), first(!a.Silent)-first(!b.Silent),
			first(!a.Redundant)-first(!b.Redundant), first(a.KeepUntil > s.Now)-first(b.KeepUntil > s.Now),
			working(a)-working(b), first(!s.extraExpired(a))-first(!s.extraExpired(b)), first(a.Busy)-first(b.Busy), first(a.Available)-first(b.Available))
	})

	rents, limit := s.Renting.On && s.Renting.Deployment == "", int(s.Renting.MaxMachines)
	// A machine that the admin asked for makes a new rental unnecessary, but displaces no other.
	serving, unusable, forClass := others, 0, 0
	funded := len(active)
	for excess := s.Unfunded; excess > 0 && funded > 0; funded-- {
		excess -= active[funded-1].Hourly
	}
	for i, m := range active {
		paused := m.DrainedBy != "" && m.DrainedBy != byRenting
		keep := func(why operations.Reason) { d.Wanted = append(d.Wanted, Choice{m.Name, why}) }
		release := func(why operations.Reason) { d.Release = append(d.Release, Choice{m.Name, why}) }
		if m.ForClass && !m.Silent {
			forClass++
		}
		switch {
		case s.BudgetSpent:
			release(operations.ReleasedBudget)
		case s.promised(m):
			keep(operations.ForAdmin)
			if m.Unusable || m.Silent {
				unusable++
			}
		case !rents:
			release(operations.ReleasedRentingOff)
		case i >= funded && (m.KeepUntil <= s.Now || s.BalanceExhausted):
			release(releasedBalance)
		case s.OnlyClassMoney && m.KeepUntil <= s.Now && (m.Requested >= s.EndedAt || s.OvernightDue):
			release(releasedReserved)
		case len(d.Wanted) >= limit:
			release(operations.ReleasedOverLimit)
		case m.Overdue, s.QueueHeld && !m.Busy && s.Now-m.IdleSince >= idleLimit:
			release(operations.ReleasedDiskFull)
		case m.Silent && (count > 0 || m.KeepUntil > s.Now): // It may respond again, with its results.
			unusable++
			keep(cmp.Or(reason, operations.ForAdmin))
		case m.Redundant && len(d.Wanted)-unusable+others >= count:
			release(releasedRecovered)
		case m.KeepUntil > s.Now:
			keep(operations.ForAdmin)
		case serving < count && (s.InClass || !paused):
			serving++
			keep(reason)
		case max(m.Requested, m.KeepUntil) < s.EndedAt:
			release(operations.ReleasedClassEnded)
		case m.ForClass && !s.QueueHeld && forClass > max(1, count): // or a busy queue would keep it beyond the planned hours
			release(operations.ReleasedFewerPlanned)
		case m.ForClass && !s.QueueHeld && m.SettingUp && count == 0: // its class was moved or removed
			release(operations.ReleasedFewerPlanned)
		case s.isExpected(m, len(d.Wanted)-unusable+others):
			keep(operations.ForWait)
		case len(d.Release) == 0 && s.targetReleases(m): // one at a time
			release(operations.ReleasedNotNeeded)
		case m.ForWait && (m.Busy || s.Now-m.IdleSince < idleLimit || s.awaited(m)):
			keep(operations.ForWait)
		case m.Busy || s.Now-m.IdleSince < idleLimit:
			keep(operations.ForJobs)
		default:
			release(operations.ReleasedIdle)
		}
	}
	if !rents {
		return
	}
	missing := count - len(d.Wanted) + unusable - others
	if missing <= 0 && len(d.Release) == 0 && s.targetAdds(count-missing) {
		missing, reason = 1, operations.ForWait
	}
	for range min(missing, limit-billed) {
		d.Wanted = append(d.Wanted, Choice{Reason: reason})
	}
}

// decideDrains never changes a drain that a person made. Rented machines and replicas are drained
// anyway before they are removed; at the end of class they are listed here too, so that the
// timetable can drain them before it lets the jobs start that wind-down held back.
func (d *Decision) decideDrains(s Situation, count int) {
	for _, m := range s.Machines {
		released := slices.IndexFunc(d.Release, func(c Choice) bool { return c.Name == m.Name })
		switch {
		case m.DrainedBy == ByBudget && !s.BudgetSpent,
			m.DrainedBy == ByTimetable && !s.Ending && (s.Reopened || s.OvernightSoon),
			m.DrainedBy == byRenting && m.Kind == Rented && released < 0:
			d.Resume = append(d.Resume, m.Name)
		case m.DrainedBy != "":
		case m.Kind == Paid && s.Ending:
			d.Drain = append(d.Drain, Drain{m.Name, ByTimetable})
		case m.Kind == Paid && s.BudgetSpent:
			d.Drain = append(d.Drain, Drain{m.Name, ByBudget})
		case m.Kind == Replica && s.EndedAt != 0 && count == 0,
			released >= 0 && d.Release[released].Reason == operations.ReleasedClassEnded:
			d.Drain = append(d.Drain, Drain{m.Name, byRenting})
		}
	}
}
