package capacity

import (
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

// readMembers separates the GPU machines from those that are reserved for paid services.
func (o *observation) readMembers(w *world.World) {
	for _, m := range w.Machines() {
		if !w.NoGPU(m) || o.isRented(m) {
			o.members = append(o.members, m)
			continue
		}
		o.reserved = append(o.reserved, m)
		if drainedBySchedule(m) { // before it was reserved; it is listed only to be resumed
			o.Machines = append(o.Machines, Machine{Name: m.Name, DrainedBy: m.Drain.Actor})
		}
	}
}

// paidWorkers describes the reserved workers that are neither drained nor paused.
type paidWorkers struct {
	exist      bool
	unreported bool // a machine has not reported to this leader
	starting   bool // a ComfyUI is starting
	late       bool // a machine's report is late
}

func (o *observation) readPaidWorkers(w *world.World) (paid paidWorkers) {
	pauses := w.Settings().Pauses
	for _, m := range slices.Concat(o.members, o.reserved) {
		for _, id := range m.PaidOnly {
			if m.Drain != nil || slices.ContainsFunc(pauses, func(p state.Pause) bool { return p.Scope == state.PauseWorker(id) }) {
				continue
			}
			paid.exist, paid.unreported = true, paid.unreported || m.Seen == 0
			paid.late = paid.late || !m.Here && o.Now-m.Seen < reportTime
			paid.starting = paid.starting || m.Here && slices.ContainsFunc(m.Workers, func(w status.Worker) bool {
				return w.ID == id && !reports.Answers(w) && reports.AtHand(w, time.Now())
			})
		}
	}
	return paid
}

// withoutAwaitedPaid removes the jobs that only call a paid service while a reserved worker is
// starting or its report is late, so that a restart rents no GPU. It requires c.mu.
func (c *Controller) withoutAwaitedPaid(o *observation, runnable []jobs.ID) []jobs.ID {
	paid := o.readPaidWorkers(c.World)
	if paid.starting {
		c.memory.paidStarting = o.Now
	}
	// A worker that has started, or has a new leader, needs a moment to ask for a job.
	if paid.late || paid.exist && o.Now-max(c.memory.since, c.memory.paidStarting) < reportTime {
		c.Jobs(func(t *jobs.Table) {
			runnable = slices.DeleteFunc(runnable, func(id jobs.ID) bool {
				j, _ := t.Job(id)
				return j.PaidOnly
			})
		})
	}
	return runnable
}
