package gpu

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu/outcome"
	"github.com/ahelme/comfyume/roles/gpu/wire"
)

// callTimeout bounds one small call to ComfyUI.
const callTimeout = 5 * time.Second

// keep renews the lease until ctx ends, but only while there is evidence that
// the job goes on: a job in a dead ComfyUI must become another worker's.
func (a *attempt) keep(ctx context.Context, lost context.CancelCauseFunc) {
	var wg sync.WaitGroup
	defer wg.Wait()
	if a.w.cfg.Await != nil {
		wg.Go(func() { a.await(ctx, lost) })
	}
	tick := time.NewTicker(a.w.cfg.RenewEvery)
	defer tick.Stop()
	clock := transferClock{last: time.Now()}
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if !a.evidence(ctx) {
			continue
		}
		v, err := a.w.cfg.Queue.Renew(ctx, a.Lease)
		a.judge(v, err, lost)
		if overdue := clock.advance(a, err == nil); overdue != nil {
			lost(overdue)
		}
	}
}

// await hears of a verdict as soon as it is made.
func (a *attempt) await(ctx context.Context, lost context.CancelCauseFunc) {
	pause := a.w.backoff()
	for ctx.Err() == nil {
		v, err := a.w.cfg.Await(ctx, a.Lease)
		a.judge(v, err, lost)
		if err == nil && v != jobs.Go {
			return
		}
		pause.Wait(ctx)
	}
}

func (a *attempt) judge(v jobs.Verdict, err error, lost context.CancelCauseFunc) {
	code := cluster.CodeOf(err)
	switch {
	case code == cluster.Stale, code == cluster.NotFound, err == nil && v == jobs.Lost:
		if !a.closing.Load() { // else it may be ours that is committed, and the report says so
			lost(outcome.ErrLost)
		}
	case err == nil && v == jobs.Stop:
		a.stop()
	}
}

func (a *attempt) evidence(ctx context.Context) bool {
	if a.busy.Load() || a.done.Load() || a.heard.Swap(false) {
		return true
	}
	call, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	q, err := a.w.client.Queue(call)
	if err != nil {
		return call.Err() != nil && a.unresponsiveButAlive(ctx)
	}
	return q.IsRunning(a.ID) || q.IsPending(a.ID)
}

// unresponsiveButAlive reports whether a ComfyUI that has not answered may still be working on the
// job: a node that holds Python's lock stops its whole server.
func (a *attempt) unresponsiveButAlive(ctx context.Context) bool {
	w := a.w
	if w.connection().Dead() || time.Since(time.Unix(0, a.lastEvent.Load())) > w.cfg.Patience.longestSilence() {
		return false
	}
	if p := w.cfg.Process; p != nil {
		return p.Generation() != 0
	}
	// A socket to a machine that has vanished also looks open. Only a live one accepts a new connection.
	ctx, cancel := context.WithTimeout(ctx, callTimeout/2)
	defer cancel()
	return closed(a.started) && w.client.Listening(ctx)
}

// interrupt stops the job at ComfyUI, whether it runs or waits there. It also
// works when this node is being stopped.
func (a *attempt) interrupt() {
	if !a.sent || a.over || a.done.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	// First out of the queue: what begins to run in between is then interrupted.
	err := errors.Join(a.w.client.DeleteQueued(ctx, a.ID), a.w.client.Interrupt(ctx, a.ID))
	if err != nil {
		a.w.log.Debug("interrupting", "attempt", a.ID, "err", err)
	}
}

// vacate waits until ComfyUI is rid of the job: some code is deaf to
// interruption, and the next job would only wait behind it.
func (a *attempt) vacate(ctx context.Context) {
	pause := a.w.backoff()
	began := time.Now()
	for a.sent && !a.over && !a.done.Load() && ctx.Err() == nil && !a.w.connection().Dead() && !a.w.connection().Doomed.Load() {
		where, err := a.locate(ctx)
		if err == nil && where != wire.Waits && where != wire.Runs {
			break
		}
		alive := err == nil || !a.w.connection().Dead() && ctx.Err() == nil
		if a.w.cfg.Process != nil && alive && (a.deaf || time.Since(began) > a.w.cfg.Patience.Stop) {
			// The next step of the ladder: SIGTERM, then SIGKILL.
			a.w.endProcess("restarting ComfyUI: it failed to stop a job owned by " + string(a.Row.ID.User))
			break
		}
		if time.Since(began) > a.w.cfg.Patience.Stop {
			a.requeueFollowers()
		}
		if err == nil {
			a.note(func(s *Status) {
				s.Phase, s.Problem = Waiting, "ComfyUI is still running a job after a request to stop it. If this continues, restart ComfyUI."
			})
			a.interrupt()
		}
		pause.Wait(ctx)
	}
	if a.sent && !a.w.connection().Dead() {
		a.forget(ctx)
	}
}

// forget takes the job out of ComfyUI's history, which shows all users' prompts
// to whoever asks it. Nothing depends on it.
func (a *attempt) forget(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()
	if err := a.w.client.DeleteHistory(ctx, a.ID); err != nil {
		a.w.log.Debug("could not clear ComfyUI's history", "attempt", a.ID, "err", err)
	}
	if _, err := a.w.systemStats(ctx); err != nil {
		a.w.log.Debug("could not get ComfyUI's status after a job", "err", err)
	}
}
