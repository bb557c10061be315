package gpu

import (
	"context"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gpu/outcome"
	"github.com/ahelme/comfyume/roles/gpu/wire"
)

// locate asks ComfyUI where the job is.
func (a *attempt) locate(ctx context.Context) (wire.Whereabouts, error) {
	ctx, cancel := context.WithTimeout(ctx, max(callTimeout, a.w.cfg.Patience.Lost/2))
	defer cancel()
	where, err := wire.Locate(ctx, a.w.client, a.ID)
	if err == nil && where == wire.Nowhere && a.done.Load() { // A workspace's history is cleared as soon as its job ends.
		where = wire.Past
	}
	return where, err
}

// search is the look for a job of which nothing is heard. Most are silent because
// a node says nothing while it works; but ComfyUI may also tell somebody else, or
// nobody, and then a page would show nothing and the job seem to last for ever.
type search struct {
	seen    chan sighting
	away    bool             // somebody looks
	asked   time.Time        // when that began last
	looks   int              // since something was heard
	last    wire.Whereabouts // what the look before found
	absent  int              // looks in a row at which ComfyUI did not know a prompt that had begun
	renewed time.Duration    // how long it had been silent when the connection was made anew last
	symptoms
}

// sighting is what a look found.
type sighting struct {
	where wire.Whereabouts
	err   error

	idle, behindAnother bool // the prompt waits, while nothing or another one runs
	checked, unhealthy  bool // a health check was made, and it failed
}

// patience is how long silence lasts before ComfyUI is asked: soon at first, then
// ever more rarely.
func (v *vigil) patience() time.Duration {
	switch p := v.w.cfg.Patience; {
	case v.grace != nil:
		return min(time.Second, p.Stop/4)
	case v.last == wire.Past, v.last == wire.Runs && !v.Begun: // its word may be on the way
		return p.Silence / 4
	default:
		return p.Silence << min(v.looks, 4)
	}
}

// look asks ComfyUI where the job is, beside what goes on here: Python can be too
// busy to answer.
func (v *vigil) look(ctx context.Context) {
	if v.away {
		return // what it finds sets the timer
	}
	if v.spoke.After(v.asked) {
		v.looks, v.last, v.renewed = 0, wire.Nowhere, 0
		v.failedInARow, v.idleSince = 0, time.Time{}
		if rest := v.patience() - time.Since(v.spoke); rest > 0 && v.grace == nil {
			v.quiet.Reset(rest)
			return
		}
	}
	v.away, v.asked = true, time.Now()
	v.looks++
	checkHealth := v.healthCheckDue()
	v.spawn(func() {
		var s sighting
		s.where, s.err = v.locate(ctx)
		v.examine(ctx, &s, checkHealth)
		v.seen <- s
	})
}

// saw draws the conclusion. A ComfyUI that does not answer is not dead: the socket
// tells. Its job is kept until it has gone too long without progress.
func (v *vigil) saw(ctx context.Context, s sighting) error {
	v.away = false
	if s.err != nil {
		v.w.log.Debug("ComfyUI is not responding", "err", s.err)
		if v.stuck() {
			return v.noProgress()
		}
		return nil
	}
	// What was sent before still counts; it is in the inbox by now.
	if err := v.events(ctx); err != nil || v.over {
		return err
	}
	before := v.last
	v.last = s.where
	if s.where == wire.Nowhere {
		return v.unknown()
	}
	v.absent = 0
	if !v.spoke.After(v.asked) {
		if err := v.checkSymptoms(s); err != nil {
			return err
		}
	}
	silent := time.Since(v.spoke)
	switch {
	case v.spoke.After(v.asked):
		return nil
	case s.where == wire.Runs && v.stuck():
		return v.noProgress()
	case s.where == wire.Waits, before != s.where && v.grace == nil && (s.where == wire.Past || !v.Begun):
		return nil
	case s.where == wire.Past:
		if !v.stopping() {
			v.w.miss("job finished")
			v.w.connection().Worn = true
		}
	case v.grace != nil:
	case !v.Begun:
		v.w.miss("job started")
		v.rejoin(ctx, silent)
	case silent >= 3*v.w.cfg.Patience.Silence && silent >= 2*v.renewed:
		v.rejoin(ctx, silent)
	}
	return v.found(ctx, s.where)
}

// rejoin makes the connection anew, in case that ComfyUI speaks to another one. If
// it cannot be had, the loss is noticed like any other.
func (v *vigil) rejoin(ctx context.Context, silent time.Duration) {
	v.renewed, v.rejoined = silent, true
	if err := v.w.rejoin(ctx); err != nil {
		v.w.log.Debug("could not reconnect to ComfyUI to check a job that stopped reporting progress", "err", err)
	}
}

// unknown is for a job of which ComfyUI knows nothing.
func (v *vigil) unknown() error {
	v.absent++
	switch {
	case v.due && !v.Begun: // it is on its way
		return nil
	case v.stopping():
		v.over = true
		return outcome.ErrStopped
	case v.Begun && v.absent > 1, !v.Begun && time.Since(v.accepted) > v.w.cfg.Patience.Start:
		v.over = true
		return outcome.GiveUp(true, jobs.WhyForgotten)
	}
	return nil
}

// stuck reports whether a job that runs has been without progress for too long.
// A model that is read from a slow disk, or a node that never reports, is given
// more time as long as something is seen to work.
func (v *vigil) stuck() bool {
	silent := time.Since(v.spoke)
	if v.grace != nil || silent < v.w.cfg.Patience.Stuck {
		return false
	}
	return silent > v.w.cfg.Patience.longestSilence() || v.w.cfg.Working == nil || !v.w.cfg.Working()
}

func (v *vigil) noProgress() error {
	v.deaf = true
	return outcome.GiveUp(true, jobs.WhyNoProgress, time.Since(v.spoke).Round(time.Second), v.w.cfg.ID)
}

// found goes on with what ComfyUI has.
func (v *vigil) found(ctx context.Context, where wire.Whereabouts) error {
	switch where {
	case wire.Past:
		// What was sent before still counts; it is in the inbox by now.
		if err := v.events(ctx); err != nil || v.over {
			return err
		}
		v.over = true
		return v.begin(ctx, v.ownStart())
	case wire.Runs:
		if err := v.events(ctx); err != nil || v.over {
			return err
		}
		return v.begin(ctx, v.ownStart()) // its start was missed
	}
	return nil
}

// missedWithin is how long it counts that events of a job did not come.
const missedWithin = 10 * time.Minute

// miss notes that ComfyUI did not tell of a job what it should have.
func (w *Worker) miss(what string) {
	w.log.Warn("missed a job event from ComfyUI", "what", what)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.missed = append(w.missed, time.Now())
}

// Missed is how often that happened a short while ago.
func (w *Worker) Missed() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.missed) > 0 && time.Since(w.missed[0]) > missedWithin {
		w.missed = w.missed[1:]
	}
	return len(w.missed)
}

// bar is how far a node was, and by how much it moved last.
type bar struct {
	node        string
	value, step float64
}

// skips takes the next progress and reports whether some in between were missed.
func (b *bar) skips(p events.ProgressData) bool {
	step := p.Value - b.value
	skipped := b.node == p.Node && b.step > 0 && step > 1.5*b.step
	*b = bar{p.Node, p.Value, step}
	return skipped
}

// greeted takes what ComfyUI says to a connection that was made anew in the middle
// of a job: the node that runs. Another one than was heard of was missed.
func (a *attempt) greeted(ctx context.Context, m events.Message) error {
	var e events.ExecutingData
	if m.Decode(&e) != nil || e.Node == nil || *e.Node == a.at {
		return nil
	}
	a.timer.Discard()
	a.w.miss("node " + *e.Node + " started")
	return a.message(ctx, events.Executing(*e.Node, *e.Node, a.ID))
}
