package capacity

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
)

// budgetGrace is how long a paid machine stays on after the budget is spent, since the instructor
// may raise it and the workshop cannot start the machine again.
const budgetGrace = 10 * minute

// UpdateDrains drains and resumes machines without waiting for a round. The timetable sets
// ending at the end of class: paid machines are drained only then, so that a person can undo it.
func UpdateDrains(ctx context.Context, w *world.World, ending bool) error {
	o := observe(w)
	o.Ending = ending
	return applyDrains(ctx, w, o, Decide(o.Situation))
}

// Holds reports whether idle machines must stay on.
func Holds(w *world.World) bool { return Decide(observe(w).Situation).Hold }

// WakeFor is the number of machines that --wake should ask for, given a number of runnable jobs.
// It has no leader's memory, so a paid job's own age limits its wait for an unreported worker.
func WakeFor(w *world.World, runnable int) int {
	o := observe(w)
	paid, awaiting := o.readPaidWorkers(w), 0
	w.Jobs(func(t *jobs.Table) {
		t.Waiting(func(j *jobs.Job) bool {
			switch {
			case j.Priority == jobs.Overnight:
			case j.PaidOnly && (paid.starting || paid.late || paid.unreported && o.Now-j.Created < reportTime):
				awaiting++
			default:
				o.countJob(o.isLeftOver(j))
			}
			return true
		})
	})
	if awaiting > 0 {
		runnable = min(runnable, o.Jobs)
	}
	o.Jobs, o.NewJobs, o.OvernightDue = runnable, min(runnable, o.NewJobs), o.OvernightDue && o.OvernightSoon
	return Decide(o.Situation).Wake
}

func applyDrains(ctx context.Context, w *world.World, o *observation, d Decision) (err error) {
	for _, m := range slices.Concat(o.members, o.reserved) {
		for _, drain := range d.Drain {
			if o.names(drain.Name, m) && m.Drain == nil {
				err = errors.Join(err, w.Commit(cluster.ActedBy(ctx, drain.Actor), &state.DrainNode{ID: m.ID}))
			}
		}
		for _, name := range d.Resume {
			if o.names(name, m) && m.Drain != nil && (drainedBySchedule(m) || m.Drain.Actor == byRenting) {
				err = errors.Join(err, w.Commit(cluster.ActedBy(ctx, m.Drain.Actor), &state.DrainNode{ID: m.ID, Undo: true}))
			}
		}
	}
	return err
}

// drainedBySchedule reports whether the timetable or the budget drained a machine.
func drainedBySchedule(m world.Machine) bool {
	return m.Drain != nil && (m.Drain.Actor == ByTimetable || m.Drain.Actor == ByBudget)
}

// runHooks asks each drained machine, once, to run its shutdown command. The machine itself
// retries a command that fails.
func (c *Controller) runHooks(ctx context.Context, o *observation) (err error) {
	maps.DeleteFunc(c.hooks, func(_ string, at int64) bool { return o.Now-at > 24*hour })
	for _, m := range o.members {
		if !drainedBySchedule(m) || o.isRented(m) {
			continue
		}
		if current, _ := c.Node(m.ID); current.Drain == nil { // resumed in this round
			continue
		}
		drain := m.Drain
		asked, wasOff := fmt.Sprint("asked ", m.ID, drain.At), fmt.Sprint("off ", m.ID, drain.At)
		restarted := o.table.Ledger.Last(m.ID).From > drain.At && o.table.Ledger.Last(m.ID).Source != operations.ByProvider
		switch age := o.Now - drain.At; {
		case m.Seen > 0 && o.Now-m.Seen > 5*minute:
			c.hooks[wasOff] = o.Now
		case !m.Here || o.held[m.Name] > 0:
		case drain.Actor == ByTimetable && (restarted || c.hooks[wasOff] != 0): // somebody switched it on again
			err = errors.Join(err, c.Commit(cluster.ActedBy(ctx, ByTimetable), &state.DrainNode{ID: m.ID, Undo: true}))
		case c.hooks[asked] == 0 && age < hour && (drain.Actor == ByTimetable || age >= budgetGrace):
			soon, cancel := context.WithTimeout(ctx, 5*time.Second)
			failed := c.Release(soon, m.ID)
			cancel()
			if failed != nil {
				err = errors.Join(err, fmt.Errorf("could not ask %s to run its shutdown command: %w", m.Name, failed))
				continue
			}
			c.hooks[asked] = o.Now
		}
	}
	return err
}
