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

// retryGPUs is the pause after all of a machine's GPUs have failed their check.
const retryGPUs = time.Minute

var errGPUAtFault = errors.New("the GPU failed its check")

// checkRelease tests a ComfyUI on the first GPU that works. It waits for one, because a GPU's failure
// says nothing about the release. The machine must have no workers yet.
func (f *Fleet) checkRelease(cards []card) software.Check {
	return func(ctx context.Context, base install.Base) error {
		defer f.planChecks(cards)
		for {
			for nth := range cards {
				if err := f.checkReleaseOn(ctx, base, cards, nth); !errors.Is(err, errGPUAtFault) {
					return err
				}
			}
			if !software.Rest(ctx, retryGPUs) {
				return ctx.Err()
			}
		}
	}
}

// checkReleaseOn starts a ComfyUI on the nth GPU, tests it and stops it.
func (f *Fleet) checkReleaseOn(ctx context.Context, base install.Base, cards []card, nth int) error {
	w, room := &worker{id: f.nextID(), card: cards[nth]}, software.Passing+rand.Text()[:8]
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
		if errors.Is(err, errGPUAtFault) {
			f.recordPlannedCheck(nth, w.process.State())
		}
		return err
	}
	return w.checkStartedRelease(ctx)
}

// checkStartedRelease tests a ComfyUI that is ready and has not been given any jobs.
func (w *worker) checkStartedRelease(ctx context.Context) error {
	if err := software.CheckCoreImports(w.printed()); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, checkJobsLimit)
	defer cancel()
	return w.process.Workspaces().CheckRelease(ctx)
}

func awaitStart(ctx context.Context, w *worker) error {
	deadline := time.Now().Add(checkStartLimit)
	for software.Rest(ctx, glance) {
		state := w.process.State()
		switch check := state.GPUCheck; {
		case check.GPUAtFault && check.Failed:
			return errGPUAtFault
		case check.GPUAtFault:
			deadline = time.Now().Add(checkStartLimit)
		case time.Now().After(deadline):
			return fmt.Errorf("ComfyUI did not start within %.0f minutes", checkStartLimit.Minutes())
		}
		if err := new(software.Extra).Judge(state, w.printed); err != nil || state.Phase == comfyui.Ready {
			return err
		}
	}
	return ctx.Err()
}
