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
	step := stepWatch{w: a.w, began: began}
	for a.sent && !a.over && !a.done.Load() && ctx.Err() == nil && !a.w.connection().Dead() && !a.w.connection().Doomed.Load() {
		where, err := a.locate(ctx)
		if err == nil && where != wire.Waits && where != wire.Runs {
			break
		}
		alive := err == nil || !a.w.connection().Dead() && ctx.Err() == nil
		if a.w.cfg.Process != nil && alive && (a.deaf || time.Since(began) > a.w.cfg.Patience.Stop) && (!a.stopping() || !step.mayFinish()) {
			// The next step of the ladder: SIGTERM, then SIGKILL.
			a.w.endProcess("restarting ComfyUI: it failed to stop a job owned by " + string(a.Row.ID.User))
			break
		}
		if a.deaf && a.w.cfg.Process != nil || time.Since(began) > a.w.cfg.Patience.Stop {
			a.requeueFollowers()
		}
		if err == nil {
			a.note(func(s *Status) {
				s.Phase, s.Problem = Waiting, "ComfyUI is still running a job after a request to stop it. If this continues, restart ComfyUI."
				if a.w.cfg.Process != nil {
					s.Problem = "ComfyUI is finishing a step of a stopped job. It will restart if that takes over a minute."
				}
			})
			a.interrupt()
		}
		pause.Wait(ctx)
	}
	if a.sent && !a.w.connection().Dead() {
		a.forget(ctx)
	}
}

// Multiples of Patience.Stop. By default they are a minute, and long enough to notice a model loading from a slow disk.
const (
	stepLimit      = 12
	stepCheckEvery = 4
)

// stepWatch gives a ComfyUI time to finish a step that ignores interruption, as saving a video and loading a model
// do. A restart would drop everyone's models and cached results.
type stepWatch struct {
	w              *Worker
	began, checked time.Time
}

func (s *stepWatch) mayFinish() bool {
	cfg := &s.w.cfg
	if cfg.Working == nil || time.Since(s.began) > stepLimit*cfg.Patience.Stop {
		return false
	}
	if time.Since(s.checked) < stepCheckEvery*cfg.Patience.Stop {
		return true
	}
	s.checked = time.Now()
	return cfg.Working()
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
