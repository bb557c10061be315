package gpu

import (
	"context"
	"slices"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu/outcome"
	"github.com/ahelme/comfyume/roles/gpu/wire"
)

// take takes the turn if nobody has it.
func (w *Worker) take() bool {
	select {
	case w.turn <- struct{}{}:
		return true
	default:
		return false
	}
}

// pass gives the turn up.
func (w *Worker) pass() { <-w.turn }

// queueUp waits for the turn. A job that waits for it while another runs is given
// back when the worker is to take no more.
func (a *attempt) queueUp(ctx context.Context) error {
	if a.w.take() {
		return nil
	}
	for {
		why, changed := a.w.aside.reason()
		if why != "" {
			return outcome.GiveUp(false, jobs.WhyAside, a.w.aside.keys())
		}
		select {
		case a.w.turn <- struct{}{}:
			return nil
		case <-changed:
		case <-a.stopped:
			return outcome.ErrStopped
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// whileHolding calls f unless the turn has been passed on, which the socket's reader can do at
// any moment. The turn is not passed on during the call.
func (a *attempt) whileHolding(f func()) {
	a.handing.Lock()
	defer a.handing.Unlock()
	if a.holds.Load() {
		f()
	}
}

// handOver passes the turn on, once: when ComfyUI is seen to be done with the
// job, or when the attempt ends. It may be called from the socket's reader.
func (a *attempt) handOver() {
	a.handing.Lock() // The attempt must not close its files while the reader is still in here.
	defer a.handing.Unlock()
	if a.holds.CompareAndSwap(true, false) {
		a.vram.release(false)
		a.files.end(a.w.pass)
	}
}

// connection is the link to ComfyUI; it may be dead, and is never nil.
func (w *Worker) connection() *wire.Link {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.link == nil {
		return wire.None
	}
	return w.link
}

// enlist adds an attempt to what is held.
func (w *Worker) enlist(a *attempt) {
	w.mu.Lock()
	w.attempts = append(w.attempts, a)
	alone := w.shown == nil
	w.mu.Unlock()
	if alone {
		a.show(Staging)
	}
}

// delist takes an attempt off the list and shows the worker idle if nothing
// else is under way.
func (w *Worker) delist(a *attempt) {
	w.mu.Lock()
	w.attempts = slices.DeleteFunc(w.attempts, func(b *attempt) bool { return a == b })
	last := w.shown == a
	if last {
		w.shown = nil
	}
	w.mu.Unlock()
	if last {
		w.note(func(s *Status) {
			s.Job, s.NodeID, s.Value, s.Max, s.Progress = nil, "", 0, 0, jobs.Progress{}
			if s.Phase = Idle; w.CordonedFor() != "" {
				s.Phase, s.Problem = Cordoned, w.CordonedFor()
			}
		})
	}
}

// holds are the leases of what is held: the queue gives what runs no second time
// and takes nothing of it back.
func (w *Worker) holds() (out []jobs.Lease) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range w.attempts {
		out = append(out, a.Lease)
	}
	return out
}

// note changes the status as far as it tells of this attempt.
func (a *attempt) note(change func(*Status)) {
	a.w.mu.Lock()
	shown := a.w.shown == a
	a.w.mu.Unlock()
	if shown {
		a.w.note(change)
	}
}

// show makes the status tell of this attempt.
func (a *attempt) show(p Phase) {
	a.w.mu.Lock()
	a.w.shown = a
	a.w.mu.Unlock()
	a.w.note(func(s *Status) {
		s.Phase, s.Job, s.NodeID, s.Value, s.Max, s.Problem = p, &a.Row.ID, "", 0, 0, ""
		s.Progress = jobs.Progress{}
	})
}

// withdrawable lets recheck end a claim that waits; the result takes that back.
func (w *Worker) withdrawable(cancel context.CancelCauseFunc) func() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reclaim = cancel
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.reclaim = nil
	}
}

// recheck has ComfyUI looked at anew before more is asked for.
func (w *Worker) recheck() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.reclaim == nil {
		w.recheckPending.Store(true)
	} else {
		w.reclaim(errAgain)
	}
}

// earlier are the attempts that came before this one and are not over.
func (a *attempt) earlier(counts func(*attempt) bool) (out []*attempt) {
	a.w.mu.Lock()
	defer a.w.mu.Unlock()
	for _, b := range a.w.attempts {
		if b == a {
			break
		}
		if counts(b) {
			out = append(out, b)
		}
	}
	return out
}

// awaitEarlier waits until all earlier attempts are over.
func (a *attempt) awaitEarlier(ctx context.Context) error {
	for _, b := range a.earlier(func(*attempt) bool { return true }) {
		b.proxies.hurry()
		if err := until(ctx, b.left); err != nil {
			return err
		}
	}
	return nil
}

// idle waits for a while, no longer than the newest job takes.
func (w *Worker) idle(ctx context.Context, p *outcome.Pause) {
	w.mu.Lock()
	var left <-chan struct{}
	if n := len(w.attempts); n > 0 {
		left = w.attempts[n-1].left
	}
	w.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if left != nil {
		go func() {
			defer cancel()
			_ = until(ctx, left)
		}()
	}
	p.Wait(ctx)
}

// until waits for something of an earlier attempt.
func until(ctx context.Context, c <-chan struct{}) error {
	select {
	case <-c:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
