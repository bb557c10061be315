package capacity

import (
	"cmp"
	"path"
	"slices"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/state"
)

// memory holds a leader's observations since its election. Losing it delays a release by a few
// minutes, and cannot cause a deletion. The refusals are also stored; see storeRefusals.
type memory struct {
	since    int64
	machines map[string]machineHistory // by the name in the workshop
	waiting  map[jobs.ID]int64         // since when each job has been able to start

	refused   map[jobs.ID]refusal
	equipment string // with which they were refused

	own ownMachines

	heldSince int64 // since when a full disk has held the queue

	lastWaiting, lastHeld, longSince int64            // see Load
	peakRate                         float64          // see Load
	peakClass                        int64            // the end of its class
	spareSince                       map[string]int64 // see Machine
	paidStarting                     int64            // when a worker for paid services was last seen starting

	night        string // see nightStamp
	nightSince   int64  // since when overnight renders have been due in that state
	nightRefused bool
}

type machineHistory struct {
	lastJob   int64 // when it was last busy
	freeSince int64 // since when it has worked without being busy; 0 = it is not free
}

// How long an idle machine may leave work untouched before the work counts as unrunnable. The
// scheduler waits two minutes after a job before it starts an overnight render.
const (
	jobPatience   = 2 * minute
	nightPatience = 4 * minute
	// downloadPatience applies while a download has no expected end, such as between retries.
	downloadPatience = 30 * minute
)

// complete adds the waiting jobs and the machines' history to an observation.
func (c *Controller) complete(o *observation) {
	var runnable []jobs.ID
	if c.Host != nil {
		runnable = c.Host.Runnable()
	}
	leftOver := o.leftOver(c.World, runnable)
	var forecast *policy.Forecast
	if c.Host != nil && (len(runnable) > 0 || rentsMachines(o.Renting)) {
		forecast = c.Host.Forecast()
	}
	work, prospects := c.readWork(o, forecast), c.readProspects(o, forecast)
	o.readLastRelease()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.memory.refused == nil {
		stored := o.table.Renting.Blocked
		c.memory.since, c.memory.refused, c.memory.equipment = o.Now, c.restoreRefusals(stored.Jobs), stored.Equipment
		c.memory.night, c.memory.nightSince, c.memory.nightRefused = stored.Night, o.Now, stored.Night != ""
	}
	c.expireRefusals(o, prospects)
	freeSince := c.followMachines(o)
	c.followHold(o)
	c.followJobs(o, c.withoutAwaitedPaid(o, runnable), leftOver, freeSince, prospects)
	c.followOwnMachines(o, prospects)
	c.followNight(o, freeSince)
	c.followLoad(o, work)
}

// followMachines returns since when a machine of the kind that the controller would start has been
// free, or 0 if none is.
func (c *Controller) followMachines(o *observation) (freeSince int64) {
	seen := make(map[string]machineHistory, len(o.members))
	for _, member := range o.members {
		h, known := c.memory.machines[member.Name]
		if !known {
			h = machineHistory{lastJob: c.lastJob(member)}
		}
		settingUp := member.Here && c.Host != nil && c.Host.SettingUp(member.Name)
		busy := o.held[member.Name] > 0 || settingUp
		switch {
		case busy:
			h = machineHistory{lastJob: o.Now}
		case works(member) && member.Drain == nil: // a drained machine says nothing about what can run
			h.freeSince = cmp.Or(h.freeSince, o.Now)
		default:
			h.freeSince = 0
		}
		seen[member.Name] = h
		if h.freeSince != 0 && (o.isRented(member) || o.isReplica(member) || !o.Renting.On && !member.Core()) {
			freeSince = min(cmp.Or(freeSince, o.Now), h.freeSince)
		}
		for i := range o.Machines {
			m := &o.Machines[i]
			m.SettingUp = m.SettingUp || settingUp && o.names(m.Name, member)
			switch {
			case m.Kind == Rented && o.host(m.Name).Hosts(member.Name):
				m.Busy, m.IdleSince = m.Busy || busy, max(m.IdleSince, h.lastJob)
			case m.Name == member.Name && !member.Here && member.Drain == nil && o.Now-cmp.Or(member.Seen, c.memory.since) < reportTime:
				m.Available = true
			}
		}
	}
	c.memory.machines = seen
	return freeSince
}

func (c *Controller) lastJob(m world.Machine) (ended int64) {
	c.Jobs(func(t *jobs.Table) {
		for _, j := range t.Recent(1, func(j *jobs.Job) bool { return path.Dir(string(j.Worker)) == m.Name }) {
			ended = j.Ended
		}
	})
	return ended
}

func (c *Controller) followNight(o *observation, freeSince int64) {
	m := &c.memory
	if o.QueueHeld || o.OvernightDue && slices.ContainsFunc(c.Settings().Pauses, func(p state.Pause) bool { return p.Scope == state.PauseAll }) {
		o.OvernightDue = false
	}
	if night := o.nightStamp(c.Catalogue()); !o.OvernightDue || m.night != night {
		m.night, m.nightSince, m.nightRefused = night, o.Now, false
	}
	rendering := len(o.held) > 0
	if freeSince != 0 && !rendering && o.Now-max(freeSince, m.nightSince) >= nightPatience {
		m.nightRefused = true
	}
	o.OvernightDue = o.OvernightDue && !m.nightRefused
}
