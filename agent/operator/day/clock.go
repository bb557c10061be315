// Package day is time and money: it carries out the timetable, meters rented machines and keeps to the
// budget. It promises that a running job is never stopped for money, that a machine which a person drained
// stays so, and that a step which was missed is made up for only if it still matters. It refuses to end a
// machine: it has the machine run its admin's own hook.
//
//	clock.go  steps, when they are due     steps.go  the timetable, edited and shown
//	money.go  the meter and the budget     costs.go  sums and the forecast
package day

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/dustin/go-humanize/english"
)

// The actors, in the audit and at what they drained.
const (
	byTimetable = "the timetable"
	byBudget    = "the budget"
)

const (
	minute = 60_000
	hour   = 60 * minute
	// secondThoughts is how long a machine stays after the budget is spent: the instructor may raise it.
	secondThoughts = 10 * minute
)

// Clock is the leader's desk of the timetable.
type Clock struct {
	*world.World
	Prefetch func(context.Context)                                            // the models of all templates
	Warm     func(ctx context.Context, w cluster.WorkerID, class int64) error // harmless when repeated
	Release  func(context.Context, cluster.NodeID) error                      // has its idle hook run

	done map[string]int64 // machines that were released and workers that were warmed, and when; Round's own
}

// Round does what is due.
func (c *Clock) Round(ctx context.Context) error {
	ctx = cluster.ActedBy(ctx, byTimetable)
	return errors.Join(c.next(ctx), c.followEnd(ctx), c.tend(ctx))
}

// next carries out the first step that is due. It is marked afterwards: all can be done twice.
func (c *Clock) next(ctx context.Context) error {
	t, now := c.Operations().Timetable, world.Now()
	i := slices.IndexFunc(t.Steps, func(s operations.Step) bool { return !s.Done })
	if i < 0 || t.Steps[i].At > now {
		return nil
	}
	s := t.Steps[i]
	overtaken := slices.ContainsFunc(t.Steps[i+1:], func(o operations.Step) bool {
		return o.At <= now && !o.Skipped && (s.Do != operations.WarmUp || o.Do == operations.End)
	})
	if !s.Skipped && !overtaken {
		if s.Do == operations.End && c.dailies(12*hour) {
			return nil
		}
		if err := c.carryOut(ctx, s, t); err != nil {
			return err
		}
	}
	t.Steps = slices.Clone(t.Steps)
	t.Steps[i].Done = true
	return c.Commit(cluster.ActedBy(ctx, ""), &operations.SetTimetable{Timetable: t})
}

func (c *Clock) carryOut(ctx context.Context, s operations.Step, t operations.Timetable) error {
	if err := drain(ctx, c.World, s.Do == operations.End); err != nil {
		return err
	}
	switch s.Do {
	case operations.WarmUp:
		c.Prefetch(ctx)
	case operations.End:
	case string(policy.WindDown):
		return c.Commit(ctx, windDown(t))
	default:
		return c.Commit(ctx, &state.SetClass{Mode: s.Do, N: s.N})
	}
	return c.Commit(ctx, &state.SetClass{Mode: string(policy.FreeRun)})
}

// windDown is towards the next end; without one the class runs freely.
func windDown(t operations.Timetable) *state.SetClass {
	i := slices.IndexFunc(t.Steps, func(s operations.Step) bool { return s.Do == operations.End && !s.Done })
	if i < 0 || t.Steps[i].Skipped || t.Steps[i].At-world.Now() > 12*hour {
		return &state.SetClass{Mode: string(policy.FreeRun)}
	}
	return &state.SetClass{Mode: string(policy.WindDown), Until: t.Steps[i].At}
}

// followEnd keeps a wind-down in step with an end that was moved or skipped since.
func (c *Clock) followEnd(ctx context.Context) error {
	is, want := c.Settings().Class, windDown(c.Operations().Timetable)
	if is == nil || is.Actor != byTimetable || is.Mode != string(policy.WindDown) || is.Until == want.Until {
		return nil
	}
	return c.Commit(ctx, want)
}

// drain drains the paid machines under the actor of ctx, or ends that actor's drains.
func drain(ctx context.Context, w *world.World, on bool) (err error) {
	ledger := w.Operations().Ledger
	for _, m := range w.Machines() {
		if on && m.Drain == nil && ledger.Last(m.ID).Price.Hour > 0 || !on && m.Drain != nil && m.Drain.Actor == cluster.Actor(ctx) {
			err = errors.Join(err, w.Commit(ctx, &state.DrainNode{ID: m.ID, Undo: !on}))
		}
	}
	return err
}

// tend warms GPUs before class, and releases machines that the timetable or the budget has drained.
func (c *Clock) tend(ctx context.Context) (err error) {
	now := world.Now()
	if maps.DeleteFunc(c.done, func(_ string, at int64) bool { return now-at > 24*hour }); c.done == nil {
		c.done = map[string]int64{}
	}
	once := func(key string, do func() error) {
		if c.done[key] != 0 {
			return
		}
		failed := do()
		if err = errors.Join(err, failed); failed == nil {
			c.done[key] = now
		}
	}
	last := c.last()
	for _, m := range c.Machines() {
		for _, w := range m.Ready() {
			if last.Do == operations.WarmUp && now-last.At < 2*hour {
				once(fmt.Sprint(w.ID, last.At), func() error { return c.Warm(cluster.ActedBy(ctx, ""), w.ID, last.At) })
			}
		}
		switch d := m.Drain; {
		case d != nil && m.Seen > 0 && now-m.Seen > 5*minute: // a provider may bill it all the while
			c.done[fmt.Sprint("off ", m.ID, d.At)] = now
		case d == nil || !m.Here || c.busy(m):
		case d.Actor == byTimetable && (c.Operations().Ledger.Last(m.ID).From > d.At || c.done[fmt.Sprint("off ", m.ID, d.At)] != 0): // somebody has switched it on again
			err = errors.Join(err, c.Commit(ctx, &state.DrainNode{ID: m.ID, Undo: true}))
		case now-d.At < hour && (d.Actor == byTimetable || d.Actor == byBudget && now-d.At >= secondThoughts):
			once(fmt.Sprint(m.ID, d.At), func() error {
				soon, cancel := context.WithTimeout(ctx, 5*time.Second)
				defer cancel()
				return c.Release(soon, m.ID)
			})
		}
	}
	return err
}

func (c *Clock) busy(m world.Machine) (busy bool) {
	c.Jobs(func(t *jobs.Table) {
		t.Held(func(j *jobs.Job) bool { busy = path.Dir(string(j.Worker)) == m.Name; return !busy })
	})
	return busy
}

// last is the newest step that was carried out.
func (c *Clock) last() (last operations.Step) {
	for _, s := range c.Operations().Timetable.Steps {
		if s.Done && !s.Skipped {
			last = s
		}
	}
	return last
}

// dailies reports whether some wait for a night that has begun, or will within a time, and has not come to a
// standstill: its budget may be spent.
func (c *Clock) dailies(within int64) (open bool) {
	now := world.Now()
	c.Dailies(func(d *dailies.Table, t *jobs.Table) {
		night := d.Night(now)
		if night.From > now+within || night.Until <= now {
			return
		}
		moved := night.From
		for _, j := range t.Recent(1, nil) {
			moved = max(moved, j.Ended)
		}
		open = (t.Count().Running > 0 || now-moved < 20*minute) && slices.ContainsFunc(d.All(), func(one dailies.Daily) bool { return !jobs.State(one.State).Ended() })
	})
	return open
}

// Needed reports whether idle machines shall stay.
func (c *Clock) Needed() bool {
	t := c.Operations()
	_, on := t.Timetable.ClassAt(world.Now())
	return !t.Ledger.Spent() && (on || c.dailies(12*hour))
}

// Wanted is how many machines to wake for so many jobs: none without money or in the night after the day's
// end, and during a class at least those of its warm-up.
func (c *Clock) Wanted(open int) int {
	t, last := c.Operations(), c.last()
	class, _ := t.Timetable.ClassAt(world.Now())
	if last.Do == operations.End && world.Now()-last.At < 12*hour {
		open = 0
	}
	if c.dailies(0) {
		open = max(open, 1)
	}
	if t.Ledger.Spent() {
		return 0
	}
	return max(open, int(class.Machines))
}

// Concerns names a class whose machines have not come.
func (c *Clock) Concerns() []status.Problem {
	t, up := c.Operations(), int64(0)
	class, on := t.Timetable.ClassAt(world.Now())
	for _, m := range c.Machines() {
		up += int64(min(1, len(m.Ready())))
	}
	if want := max(1, class.Machines); on && up < want && world.Now()-class.From > 15*minute && !t.Ledger.Spent() {
		what := fmt.Sprintf("the timetable calls for %s, with %d ready so far", english.Plural(int(want), "GPU machine", ""), up)
		return []status.Problem{{Level: status.Warn, Cause: "warm-up", Short: "Fewer GPUs than planned", What: what, Cure: cure.AddGPU.Say()}}
	}
	return nil
}
