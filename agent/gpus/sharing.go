package gpus

import (
	"context"
	"fmt"
	"slices"

	"github.com/ahelme/comfyume/agent/gpus/internal/vram"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu"
	"github.com/ahelme/comfyume/roles/gpu/sensors"
)

// shareGPU returns the memory account of the machine's nth GPU. It is nil if the GPU has only one
// worker, or does not report its memory.
func (f *Fleet) shareGPU(nth int, g sensors.GPU) *vram.GPU {
	count := f.cfg.WorkersPerGPU
	if count < 2 || g.Total <= 0 || g.Used < 0 {
		return nil
	}
	cfg := vram.Config{Total: g.Total, Logger: f.log.With("gpu", g.Index), Used: func(ctx context.Context) (int64, error) { return usedVRAM(ctx, g.Index) }}
	first := len(f.workers()) + nth*count // Attached workers have the first numbers.
	for n := range count {
		cfg.Workers = append(cfg.Workers, f.workerID(first+n))
	}
	return vram.New(cfg)
}

func (f *Fleet) workerID(n int) cluster.WorkerID {
	return cluster.WorkerID(fmt.Sprintf("%s/%d", f.node.Self.Name, n))
}

func usedVRAM(ctx context.Context, index int) (int64, error) {
	all, tool, err := sensors.Reader{}.Read(ctx)
	if err != nil {
		return 0, err
	}
	for _, g := range all {
		if g.Index == index && g.Used >= 0 {
			return g.Used, nil
		}
	}
	return 0, fmt.Errorf("%s did not report the memory of GPU %d", tool, index)
}

// shareVRAM makes a worker's jobs wait for their share of its GPU's memory.
func (w *worker) shareVRAM(cfg *gpu.Config) {
	if w.card.vram == nil {
		return
	}
	cfg.Queue = sharedQueue{cfg.Queue, w.card.vram}
	// A process is only asked to unload after it has had a job, so w.gpu is set by then.
	w.tenant = w.card.vram.Join(func(ctx context.Context) error { return w.gpu.UnloadModels(ctx) })
	cfg.AdmitToGPU = func(ctx context.Context, j *jobs.Job) (gpu.VRAMUse, error) { return w.tenant.Admit(ctx, j) }
}

// othersHoldMemory reports whether another worker or environment may hold memory on a worker's GPU.
// An attached ComfyUI's GPU is unknown, so it may be any.
func (f *Fleet) othersHoldMemory(w *worker) bool {
	return slices.ContainsFunc(f.everyone(), func(other *worker) bool {
		sameGPU := other.card.index == w.card.index || other.card.index < 0 || w.card.index < 0
		return other != w && sameGPU && other.gpu.HoldsMemory()
	})
}

// sharedQueue tells the scheduler about a shared GPU.
type sharedQueue struct {
	gpu.Queue
	vram *vram.GPU
}

// Claim adds the GPU's description.
func (q sharedQueue) Claim(ctx context.Context, c jobs.Claim) (jobs.Assignment, error) {
	c.Shared = q.vram.Describe()
	return q.Queue.Claim(ctx, c)
}
