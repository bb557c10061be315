package gpu

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/gpu/outcome"
)

// report ends a job that ComfyUI is done with: what is not home yet is brought,
// and history says how it went.
func (a *attempt) report(ctx context.Context) error {
	a.note(func(s *Status) { s.Phase, s.NodeID, s.Value, s.Max = Storing, "", 0, 0 })
	a.setProgress(jobs.StoringProgress())
	a.freed()
	past, err := a.past(ctx)
	if err != nil {
		return err
	}
	if past != nil {
		if err := a.complete(ctx, past); err != nil {
			return err
		}
	}
	if err := <-a.freed(); err != nil {
		return fmt.Errorf("could not report that the GPU is idle: %w", err)
	}
	a.busy.Store(true)
	a.recall(past)
	if err := a.checkDeviceError(); err != nil {
		return err
	}
	end := a.explainNaN(a.explainOddSize(a.explainUnreadableModel(a.Ending(past, false, a.w.memory()))))
	if end.Unread != nil {
		a.w.log.Warn("could not parse ComfyUI's error report", "err", end.Unread)
	}
	if end.OutOfSpace() && !a.stopping() && a.w.diskMayBeLow() {
		a.overflowed.Store(true)
		return errDiskFull
	}
	if end.OutOfMemory && !a.stopping() {
		a.reportDynamicVRAMError()
		if moved, err := a.elsewhere(ctx); moved || err != nil {
			return err
		}
	}
	refused, err := a.files.collect(ctx, end.State == jobs.Done)
	if err != nil {
		return err
	}
	if err := a.CheckPlaced(ctx); err != nil {
		a.w.log.Error("a stored output is missing; returning the job to the queue", "user", a.Row.ID.User, "job", a.Row.ID.Prompt, "err", err)
		return outcome.GiveUp(false, jobs.WhyResultGone)
	}
	a.makeProxies()
	switch {
	case a.Row.Priority == jobs.Overnight && end.State == jobs.Done && refused == nil:
		// Reported as interrupted, it would be rendered again.
	case a.stopping():
		end = a.Interrupted()
	case refused != nil && end.State == jobs.Done:
		end = a.Failed(*refused)
	}
	return a.finish(ctx, end, past)
}

// free says that the GPU is free of the job, after it was said that it runs.
func (a *attempt) free() error {
	ctx, cancel := outcome.Linger(a.ctx, a.w.cfg.Patience.Bye)
	defer cancel()
	if err := until(ctx, a.started); err != nil {
		return err
	}
	err := a.w.insist(ctx, func(ctx context.Context) error { return a.w.cfg.Queue.GpuDone(ctx, a.Lease) })
	if errors.Is(err, outcome.ErrLost) {
		// Taken back while the queue was out of reach: the result still counts if no
		// other worker has begun.
		if v, verr := a.w.cfg.Queue.Renew(ctx, a.Lease); verr == nil && v == jobs.Go {
			return nil
		}
	}
	return err
}

// looks is how often history is asked for a prompt before it counts as not there.
const looks = 4

// past reads the prompt's history. ComfyUI writes it before its last message,
// but some versions a moment after. Without history (somebody may have cleared
// it), what was heard has to do: nil.
func (a *attempt) past(ctx context.Context) (*comfy.HistoryEntry, error) {
	pause := a.w.backoff()
	for n := 1; ; n++ {
		entry, ok, err := a.files.history(ctx)
		switch {
		case ok && err == nil:
			return &entry, nil
		case context.Cause(ctx) != nil:
			return nil, context.Cause(ctx)
		case n < looks:
		case err != nil && !a.Ended():
			return nil, outcome.GiveUp(true, jobs.WhyStoppedHere)
		default:
			a.w.log.Warn("could not get a job's history from ComfyUI; using its live events instead", "user", a.Row.ID.User, "job", a.Row.ID.Prompt, "err", err)
			return nil, nil
		}
		pause.Wait(ctx)
	}
}

// recall takes from history what was not heard. What was heard says more: some servers
// keep only "execution_error: why".
func (a *attempt) recall(past *comfy.HistoryEntry) {
	if past == nil {
		return
	}
	for _, m := range past.Status.Messages {
		if _, heard := a.Told[m.Type]; !heard && len(m.Data) > 0 {
			a.remember(events.Message(m))
		}
	}
}

// complete brings what history names and no message did.
func (a *attempt) complete(ctx context.Context, past *comfy.HistoryEntry) error {
	var all rawjson.Object
	for _, f := range past.Outputs {
		own, err := a.files.output(ctx, f.Key, f.Value, true)
		if err != nil {
			return err
		}
		all.Set(f.Key, own)
		if !a.shown[f.Key] {
			a.shown[f.Key] = true
			a.publish(events.Executed(f.Key, past.DisplayNode(f.Key), own, a.ID))
		}
	}
	a.Outputs = all
	return nil
}

// finish keeps the history entry and ends the job.
func (a *attempt) finish(ctx context.Context, e outcome.Ending, past *comfy.HistoryEntry) error {
	a.tell.Release()
	packed := comfy.Pack(a.Entry(e, past).Encode())
	var ref cluster.Ref
	err := a.w.insist(ctx, func(ctx context.Context) (err error) {
		if ref, _, err = a.Blobs.Put(ctx, bytes.NewReader(packed), int64(len(packed))); err != nil {
			return err
		}
		return a.Depot.Keep(ctx, a.Lease, ref)
	})
	if err != nil {
		return fmt.Errorf("could not store the job history: %w", err)
	}
	s := comfy.SummarizeOutputs(a.Outputs)
	f := jobs.Finish{Lease: a.Lease, State: e.State, Failure: e.Failure, History: ref, Outputs: int64(s.Count), Previewable: int64(s.Previewable), Preview: outcome.Bounded(s.Preview)}
	f.Phases, f.Cached = a.timer.Phases(), a.tracker != nil && a.tracker.ReusedResult()
	for _, before := range a.tell.First {
		if !a.Begun {
			break // of this one pages are told nothing
		}
		if err := until(ctx, before); err != nil {
			return err
		}
	}
	a.tell.MayTell()
	// A gateway tells the end when it sees the row: it must have all before it.
	flush, cancel := context.WithTimeout(ctx, flushWithin)
	if a.resultFrames {
		a.w.cfg.FlushAll(flush)
	} else {
		a.w.cfg.Flush(flush)
	}
	cancel()
	a.closing.Store(true)
	if err := a.w.insist(ctx, func(ctx context.Context) error { return a.w.cfg.Queue.Finish(ctx, f) }); err != nil {
		return fmt.Errorf("could not report that the job finished: %w", err)
	}
	a.w.log.Info("job finished", "user", a.Row.ID.User, "job", a.Row.ID.Prompt, "state", e.State, "outputs", s.Count)
	return nil
}

// flushWithin is how long the end of a job waits for pages' gateways.
const flushWithin = 2 * time.Second
