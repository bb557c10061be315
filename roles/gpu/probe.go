package gpu

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gpu/names"
	"github.com/ahelme/comfyume/roles/gpu/survey"
)

// probeTimeout bounds one look at ComfyUI: object_info of a large installation
// takes many seconds.
const probeTimeout = 3 * time.Minute

// ability is what one ComfyUI can do, as far as claims and jobs need it.
type ability struct {
	classes map[string]bool
	models  map[string]bool // the model files that it lists
	names.Listing
	setsPreviews bool // its command line chooses a preview method
}

// reader reads what ComfyUI can do, once before the first job and then beside the
// work: nobody's job waits for it.
type reader struct {
	last  atomic.Pointer[ability] // never nil; its classes are nil before
	doubt chan struct{}           // one token when ComfyUI was seen to be another than was read
	saved atomic.Bool             // a job has left something there for the next, which waits for it to be listed

	mu       sync.Mutex     // held while it is read
	read     time.Time      // when it was last
	mirrored *survey.Mirror // what pages may ask of models and custom nodes
	registry survey.Registry
}

// keepReading reads it again now and then, and soon after a doubt: one workflow
// that ComfyUI refused may mean that it has changed, a hundred mean no more.
// ComfyUI answers slowly while it lists what it has, so it is asked when no job is
// there; that is waited for, but not for long.
func (w *Worker) keepReading(ctx context.Context) {
	r, every := &w.reader, w.cfg.Patience.Refresh
	soon, moment := every/10, every/300
	next := time.NewTimer(every)
	defer next.Stop()
	var since time.Time // when it was due
	doubted := false
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.doubt:
			doubted = true
			r.mu.Lock()
			rest := time.Until(r.read.Add(soon))
			r.mu.Unlock()
			if r.saved.Load() {
				rest = 0
			}
			next.Reset(max(moment, rest))
			continue
		case <-next.C:
		}
		if since.IsZero() {
			since = time.Now()
		}
		limit := soon
		if r.saved.Load() {
			limit = 3 * moment
		}
		// A routine look must not make the GPU wait between jobs.
		if w.Busy() && (time.Since(since) < limit || w.backend.listsNeedTurn() && !doubted) {
			next.Reset(moment)
			continue
		}
		r.saved.Store(false)
		before := r.last.Load()
		if err := w.readAgain(ctx); err != nil && ctx.Err() == nil {
			w.log.Debug("could not refresh ComfyUI's capabilities", "err", err)
		}
		if doubted && r.last.Load() == before { // For example, the connection was renewed during a long job.
			next.Reset(soon / 3)
			continue
		}
		since, doubted = time.Time{}, false
		next.Reset(every)
	}
}

// readAgain reads it while ComfyUI is connected. One that does not answer though
// it has no job gets none before it does.
func (w *Worker) readAgain(ctx context.Context) error {
	l, before := w.connection(), w.reader.last.Load()
	if l.Dead() || before.classes == nil {
		return nil // whoever connects reads it
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		_ = until(ctx, l.Lost)
	}()
	asked := func() {}
	if w.backend.listsNeedTurn() {
		select {
		case w.turn <- struct{}{}:
			asked = w.pass
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	err := w.probe(ctx, asked)
	var away *unreadable
	switch {
	case errors.As(err, &away) && ctx.Err() == nil && w.take():
		w.probed = false
		w.pass()
	case err != nil:
		return err
	default:
		if now := w.reader.last.Load(); maps.Equal(before.classes, now.classes) && maps.Equal(before.models, now.models) {
			return nil
		}
	}
	w.recheck() // a claim names what ComfyUI can do
	return err
}

// unreadable says that ComfyUI itself did not answer.
type unreadable struct{ error }

func (u *unreadable) Unwrap() error { return u.error }

// Relist has ComfyUI's lists read at once, and the worker claim anew: its model files are others.
func (w *Worker) Relist() {
	w.reader.saved.Store(true)
	w.doubted()
	w.recheck()
}

// RegisterAgain reports ComfyUI's capabilities even if they haven't changed.
func (w *Worker) RegisterAgain() {
	w.reader.registry.Expire()
	w.Relist()
}

// doubted has it read again soon.
func (w *Worker) doubted() {
	select {
	case w.reader.doubt <- struct{}{}:
	default:
	}
}

// probe learns what ComfyUI can do and registers it if it is not what was
// registered before. It calls asked as soon as it no longer needs ComfyUI.
func (w *Worker) probe(ctx context.Context, asked func()) error {
	w.reader.mu.Lock()
	defer w.reader.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	stats, caps, info, err := w.ask(ctx)
	asked()
	if err != nil {
		return &unreadable{err}
	}
	w.backend.describe(caps)
	listed := w.rooms.Sift(caps, info)
	info = listed.Info
	classes := make(map[string]bool, info.Len())
	for _, name := range info.Names() {
		classes[name] = true
	}
	if err := w.reader.registry.Register(ctx, stats, caps); err != nil {
		return err
	}
	w.reader.last.Store(&ability{classes, listed.Models(), listed, setsPreviewMethod(stats.System.Argv)})
	w.reader.read = time.Now()
	return nil
}

// ask asks ComfyUI how it is and for all that it can do.
func (w *Worker) ask(ctx context.Context) (stats comfy.SystemStats, c *inventory.Capabilities, info *workflow.ObjectInfo, err error) {
	if stats, err = w.systemStats(ctx); err != nil {
		return stats, nil, nil, err
	}
	w.checkVersion(stats)
	if err := w.backend.beforeListing(ctx); err != nil {
		return stats, nil, nil, err
	}
	c, info, err = survey.Ask(ctx, w.client, w.reader.mirrored, w.connection(), stats)
	return stats, c, info, err
}

// checkVersion keeps a worker of another version than it shall be from jobs:
// templates are saved for one version, and run otherwise, or not, on another.
func (w *Worker) checkVersion(stats comfy.SystemStats) {
	got, want := stats.System.ComfyUIVersion, strings.TrimPrefix(w.cfg.Version, "v")
	if want == "" || strings.TrimPrefix(got, "v") == want {
		w.Uncordon(WrongVersion)
		return
	}
	w.Cordon(WrongVersion, fmt.Sprintf("This machine has ComfyUI version %s, but --comfyui-version requires %s. Install that version.", cmp.Or(got, "unknown"), want))
}
