package gpu

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/ahelme/comfyume/roles/gpu/outcome"
)

// VRAMUse is a job's hold on the memory of a GPU that several workers share.
type VRAMUse interface {
	// Release ends it without blocking; only the first call counts. complete says that the job
	// succeeded and did all of its work.
	Release(complete bool)
	// ReleaseProvisional is Release for a job that succeeded and did all of its work except encoding.
	ReleaseProvisional()
	// OutOfMemory notes that the job ran out of memory, and reports whether it may fit alone.
	OutOfMemory() (retry bool)
}

// vramHold is an attempt's VRAMUse.
type vramHold struct {
	use      VRAMUse     // nil unless the GPU is shared; set before the prompt is sent
	uncached atomic.Bool // ComfyUI has said that it runs all of the job's heavy nodes

	encoderCached atomic.Bool // ComfyUI has said that it runs all of them except an encoder
}

func (h *vramHold) release(succeeded bool) {
	switch {
	case h.use == nil:
	case succeeded && h.encoderCached.Load():
		h.use.ReleaseProvisional()
	default:
		h.use.Release(succeeded && h.uncached.Load())
	}
}

// awaitVRAM waits until the job may start on a shared GPU.
func (a *attempt) awaitVRAM(ctx context.Context) error {
	if a.w.cfg.AdmitToGPU == nil {
		return nil
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		if until(ctx, a.stopped) == nil {
			cancel(outcome.ErrStopped)
		}
	}()
	use, err := a.w.cfg.AdmitToGPU(ctx, &a.Row)
	if err == nil {
		a.vram.use = use
	}
	return err
}

// UnloadModels asks ComfyUI to move its models out of the GPU. Unlike Free, it keeps cached results.
func (w *Worker) UnloadModels(ctx context.Context) error {
	if err := w.client.UnloadModels(ctx); err != nil {
		return fmt.Errorf("could not unload the models: %w", err)
	}
	return nil
}
