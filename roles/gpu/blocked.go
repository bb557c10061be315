package gpu

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu/outcome"
)

// RequeueBlocked returns the jobs that a stalled volume has probably blocked to the queue, without a
// strike: those not yet sent to ComfyUI, and those that have been silent for the given time while
// ComfyUI is doing no work. Unlike HandBack, it does not need a job's goroutine, which may be inside
// a file system call. That goroutine cleans up whenever it resumes.
func (w *Worker) RequeueBlocked(ctx context.Context, silence time.Duration, reason jobs.Reason) {
	w.mu.Lock()
	held := slices.Clone(w.attempts)
	w.mu.Unlock()
	for _, a := range held {
		if a.abandoned.Load() || !a.blocked(silence) {
			continue
		}
		call, cancel := context.WithTimeout(ctx, callTimeout)
		err := w.insist(call, func(ctx context.Context) error { return w.cfg.Queue.Requeue(ctx, a.Lease, false, reason) })
		cancel()
		if err != nil && !errors.Is(err, outcome.ErrLost) {
			a.Log.Debug("could not requeue a blocked job; will retry", "err", err)
			continue
		}
		a.abandoned.Store(true)
		a.giveUp(outcome.ErrLost)
	}
}

func (a *attempt) blocked(silence time.Duration) bool {
	switch {
	case a.done.Load() || a.closing.Load():
		return false
	case !closed(a.sentOff):
		return true
	case a.Row.APINodes, a.w.cfg.Process == nil, a.w.cfg.Working == nil:
		// A job that waits for a paid service looks the same, and an attached ComfyUI's work cannot be seen.
		return false
	}
	return time.Since(time.Unix(0, a.lastEvent.Load())) >= silence && !a.w.cfg.Working()
}
