package capacity

import (
	"path"
	"slices"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
)

// observation is one reading of the tables and of the machines' reports.
type observation struct {
	Situation
	table    operations.Table
	members  []world.Machine
	reserved []world.Machine // left out of members, because they only call paid services
	held     map[string]int  // jobs by machine name, until their results are stored or overdue
	night    nightState
}

// nightState describes the remaining overnight renders. It changes whenever one ends.
type nightState struct {
	dailies.Plan
	unfinished int
}

// observe reads everything except the waiting jobs and what only the Controller remembers.
func observe(w *world.World) *observation {
	now := world.Now()
	o := &observation{table: w.Operations(), held: map[string]int{}}
	o.Now, o.Renting, o.BudgetSpent = now, o.table.Renting.Settings, o.table.Ledger.Spent()
	o.QueueHeld = w.FullDisks != nil && w.FullDisks() != ""
	scaled, _ := o.table.Renting.ScaledDeployment()
	o.Scaled = scaled != "" && scaled != w.WakeDeployment
	o.readMembers(w)
	o.readTimetable(w)
	w.Dailies(func(d *dailies.Table, t *jobs.Table) {
		t.Held(func(j *jobs.Job) bool {
			name := path.Dir(string(j.Worker))
			if j.GpuDone == 0 || !o.resultsOverdue(name) {
				o.held[name]++
			}
			// A job that is finishing on a drained machine needs no other.
			drained := slices.ContainsFunc(o.members, func(m world.Machine) bool { return m.Name == name && m.Drain != nil })
			if j.Priority != jobs.Overnight && !j.NoGPU && !drained && !o.isLeaving(name) {
				o.countJob(o.isLeftOver(j))
			}
			return true
		})
		o.readNight(d, t)
	})

	for _, row := range o.table.Renting.Machines {
		if !row.Stage.Billable() {
			continue
		}
		m := Machine{
			Name: row.Name, Kind: Rented, Leaving: !row.Stage.Active(),
			Adopted: row.Adopted, ForClass: row.Reason == operations.ForClass,
			ForWait: IsExtra(row), Ready: row.Ready, Hourly: row.Price.Hour,
			Requested: row.Requested, IdleSince: max(row.Requested, row.Ready), KeepUntil: row.KeepUntil,
		}
		if row.Reason == operations.ForWait && row.Requested < o.EndedAt { // The class may have ended early.
			m.KeepUntil = 0
		}
		if member, ok := o.member(row.Name); ok {
			m.Available, m.Busy = len(member.Ready()) > 0, o.holdsJobs(row.Name)
			m.Overdue = o.resultsOverdue(member.Name)
			if member.Drain != nil && !m.Leaving {
				m.DrainedBy = member.Drain.Actor
			}
		}
		o.Machines = append(o.Machines, m)
	}
	for _, member := range o.members {
		if o.isRented(member) || isManaged(member) {
			continue
		}
		m := Machine{Name: member.Name, Available: len(member.Available()) > 0, Busy: o.held[member.Name] > 0, Unreported: member.Seen == 0}
		if member.Drain != nil {
			m.DrainedBy = member.Drain.Actor
		}
		switch {
		case o.isReplica(member):
			m.Kind = Replica
		case o.table.Ledger.Last(member.ID).Price.Hour > 0, member.Replica && !member.Core() && w.WakeDeployment != "":
			m.Kind = Paid
		}
		o.Machines = append(o.Machines, m)
	}
	return o
}

func (o *observation) countJob(leftOver bool) {
	o.Jobs++
	if !leftOver {
		o.NewJobs++
	}
}

func (o *observation) readTimetable(w *world.World) {
	class, on := ClassAt(o.table.Timetable, o.Now)
	o.InClass, o.InUnwarmedClass, o.ClassMachines = class.Machines > 0, on && class.Machines == 0, int(class.Machines)
	o.ClassUntil = class.Until
	last := o.table.Timetable.LastStep(o.Now)
	o.Reopened = last.At != 0 && last.Do != operations.End
	if last.Do != operations.End {
		return
	}
	// Jobs wait for tomorrow's class. If there is none, new jobs can start a machine after 12 hours.
	o.EndedAt, o.ClosedUntil = last.At, last.At+12*hour
	for _, step := range o.table.Timetable.Steps {
		if !step.Skipped && step.At > o.Now && step.At-last.At < 24*hour {
			o.ClosedUntil = max(o.ClosedUntil, step.At)
		}
	}
	if began := w.Course().Since; began >= last.At { // That class was the previous course's.
		o.ClosedUntil = min(o.ClosedUntil, began)
	}
}

// nightStandstill is how long machines are held for overnight renders of which none starts.
const nightStandstill = 20 * minute

func (o *observation) readNight(d *dailies.Table, t *jobs.Table) {
	night := d.Night(o.Now)
	if night.Until <= o.Now {
		return
	}
	o.night.Plan = night.Plan
	for _, render := range d.All() {
		if render.NeedsGPU(t, o.Now) {
			o.night.unfinished++
		}
	}
	if o.night.unfinished == 0 {
		return
	}
	moved := night.From
	for _, j := range t.Recent(1, nil) {
		moved = max(moved, j.Ended)
	}
	o.OvernightSoon = night.From <= o.Now+12*hour && (t.Count().Running > 0 || o.Now-moved < nightStandstill)
	o.OvernightDue = night.Open(o.Now) && (night.Budget == 0 || night.Spent < night.Budget)
}

// OvernightSoon reports whether overnight renders are running or will start within 12 hours.
func OvernightSoon(w *world.World) bool {
	o := &observation{Situation: Situation{Now: world.Now()}}
	w.Dailies(o.readNight)
	return o.OvernightSoon
}

// IsHost reports whether a workshop machine's name is one that it gets on a host.
func IsHost(member, hostname string) bool { return operations.Rented{Name: hostname}.Hosts(member) }

// host returns the row with a name, or one that has only the name.
func (o *observation) host(name string) operations.Rented {
	row, _ := o.table.Renting.Machine(name)
	row.Name = name
	return row
}

// member finds the workshop machine on a host. Of several, it is the newest that is online.
func (o *observation) member(hostname string) (found world.Machine, ok bool) {
	host := o.host(hostname)
	for _, m := range o.members {
		if host.Hosts(m.Name) && (!ok || m.Here && !found.Here || m.Here == found.Here && m.Joined > found.Joined) {
			found, ok = m, true
		}
	}
	return found, ok
}

// holdsJobs reports whether any workshop machine on a host has a job whose results are not stored yet.
func (o *observation) holdsJobs(hostname string) bool {
	for name := range o.held {
		if o.host(hostname).Hosts(name) {
			return true
		}
	}
	return false
}

func (o *observation) isLeaving(member string) bool {
	return slices.ContainsFunc(o.table.Renting.Machines, func(row operations.Rented) bool {
		return row.Stage != operations.StageDeleted && !row.Stage.Active() && row.Hosts(member)
	})
}

// names reports whether a name in a Decision means a workshop machine.
func (o *observation) names(name string, m world.Machine) bool {
	return name == m.Name || o.host(name).Hosts(m.Name) && o.isRented(m)
}

func (o *observation) isRented(m world.Machine) bool {
	return slices.ContainsFunc(o.table.Renting.Machines, func(row operations.Rented) bool {
		return row.Stage != operations.StageDeleted && row.Hosts(m.Name)
	})
}

func (o *observation) isReplica(m world.Machine) bool {
	return m.Replica && !m.Core() && !isManaged(m) && (o.table.Renting.Scaled != "" || o.Renting.On && o.Renting.Deployment != "")
}

// allReported reports whether every machine has reported to a leader, or has had time to.
func (o *observation) allReported(leadsSince int64) bool {
	return o.Now-leadsSince >= reportTime || !slices.ContainsFunc(o.members, func(m world.Machine) bool { return m.Seen == 0 })
}

// works reports whether a machine's ComfyUI answers, whether or not the machine is drained.
func works(m world.Machine) bool { return m.Here && slices.ContainsFunc(m.GPUs(), reports.Answers) }
