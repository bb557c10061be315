package gpus

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/ahelme/comfyume/agent/gpus/software"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

// Time limits for checking a new ComfyUI version. A first start compiles code and loads CUDA from a cold disk.
const (
	checkStartLimit = 10 * time.Minute
	checkJobsLimit  = 3 * time.Minute
)

// checkRelease starts a ComfyUI on the first GPU, tests it and stops it. The machine must have no workers yet.
func (f *Fleet) checkRelease(cards []card) software.Check {
	return func(ctx context.Context, base install.Base) error {
		w, room := &worker{id: f.nextID(), card: cards[0]}, software.Passing+rand.Text()[:8]
		if err := f.launch(w, base, "", room); err != nil {
			return err
		}
		defer func() {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.port = 0 // the first worker gets --comfyui-port
		}()
		defer software.Sweep(f.rooms(), room)
		defer background(w.process.Run)()
		if err := awaitStart(ctx, w); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, checkJobsLimit)
		defer cancel()
		return w.process.Workspaces().CheckRelease(ctx)
	}
}

func awaitStart(ctx context.Context, w *worker) error {
	ctx, cancel := context.WithTimeout(ctx, checkStartLimit)
	defer cancel()
	for software.Rest(ctx, glance) {
		state := w.process.State()
		if err := new(software.Extra).Judge(state, w.printed); err != nil || state.Phase == comfyui.Ready {
			return err
		}
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("ComfyUI did not start within %.0f minutes", checkStartLimit.Minutes())
	}
	return ctx.Err()
}
