package gpu

import (
	"context"
	"fmt"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu/outcome"
)

// MemoryTaken is why a worker takes no jobs while something else holds most of its GPU's memory.
// Scripts see this value in the reason of a job that the worker gave up.
const MemoryTaken = "quarantine"

// releaseTime is how long ComfyUI and the driver may take to release memory.
const releaseTime = 15 * time.Second

// memoryWatch tells a GPU whose memory is taken from a job that is too large. It goes by what
// ComfyUI measures, never by how many jobs fail. Only the holder of the turn uses it.
type memoryWatch struct {
	baseline  int64 // bytes in use that a restart is known not to free
	restarted bool  // ComfyUI was restarted to free memory, which has not been measured since
}

// memoryUse is a measurement in bytes. It is zero if it says nothing about the GPU.
type memoryUse struct{ used, total int64 }

func (m memoryUse) mostlyTaken() bool { return m.used > m.total/2 }

// elsewhere deals with a job that ran out of memory: the memory is freed, so
// that the next job finds it, and the job goes to a GPU with more if there is
// one. It reports whether it does. A job that shared its GPU is first given up, to run alone.
func (a *attempt) elsewhere(ctx context.Context) (bool, error) {
	w := a.w
	m := w.memory()
	free, cancel := context.WithTimeout(ctx, callTimeout)
	if err := w.Free(free); err != nil {
		w.log.Warn("could not free GPU memory after an out-of-memory error", "err", err)
	}
	cancel()
	if use := a.vram.use; use != nil && use.OutOfMemory() {
		return false, &outcome.GivenUp{Reason: jobs.Said("the job ran out of memory on a shared GPU; it will run alone")}
	}
	if a.reclaimMemory(ctx) && a.Row.Strikes == 0 && !a.Row.APINodes { // Only once, because the job itself may leak.
		return false, &outcome.GivenUp{Strike: true, Reason: jobs.Said("the GPU's memory was still in use; the job will run again once it is free")}
	}
	var moved bool
	err := w.insist(ctx, func(ctx context.Context) (err error) {
		moved, err = w.cfg.Queue.OutOfMemory(ctx, a.Lease, m)
		return err
	})
	if err != nil {
		return false, fmt.Errorf("could not report that the job ran out of GPU memory: %w", err)
	}
	if moved {
		w.log.Warn("job ran out of GPU memory; moving it to a larger GPU", "user", a.Row.ID.User, "job", a.Row.ID.Prompt, "device", m.Device)
	}
	return moved, nil
}

// reclaimMemory checks that ComfyUI has released its memory after a job ran out of it, and has
// ComfyUI restarted if not. It reports whether the job may have failed through no fault of its own.
func (a *attempt) reclaimMemory(ctx context.Context) bool {
	w := a.w
	retained := func(m memoryUse) bool { return m.used > w.vram.baseline+m.total/4 }
	m := w.awaitRelease(ctx, retained)
	switch {
	case !retained(m):
		w.vram.baseline = min(w.vram.baseline, m.used)
		return false
	case w.cfg.Process == nil:
		return w.cordonIfTaken(m, "ComfyUI unloaded its models. Restart ComfyUI on its machine, or stop the program that is using the GPU")
	}
	a.restart, w.vram.restarted = "GPU memory stayed in use after its models were unloaded", true
	return true
}

// checkMemory takes the GPU out of service if a restart has not freed its memory, and returns it
// once the memory is free. It is called between jobs.
func (w *Worker) checkMemory(ctx context.Context) {
	if w.vram.restarted {
		w.vram.restarted = false
		w.cordonIfTaken(w.awaitRelease(ctx, memoryUse.mostlyTaken), "ComfyUI was restarted. Stop the other program that is using the GPU")
	} else if w.CordonedBy(MemoryTaken) != "" {
		if m := w.measureMemory(ctx); !m.mostlyTaken() {
			w.vram.baseline = m.used
			w.Uncordon(MemoryTaken)
		}
	}
}

// cordonIfTaken acts on a measurement made when nothing more can be freed, and reports whether the GPU is out of service.
func (w *Worker) cordonIfTaken(m memoryUse, remedy string) bool {
	w.vram.baseline = m.used
	if m.mostlyTaken() {
		const why = "%s of this GPU's %s stayed in use after %s. The GPU will then return to service automatically."
		w.Cordon(MemoryTaken, fmt.Sprintf(why, humanize.IBytes(uint64(m.used)), humanize.IBytes(uint64(m.total)), remedy))
	}
	return m.mostlyTaken()
}

// awaitRelease measures the memory until it is no longer taken, or releaseTime has passed.
func (w *Worker) awaitRelease(ctx context.Context, taken func(memoryUse) bool) memoryUse {
	deadline, pause := time.Now().Add(releaseTime), w.backoff()
	for {
		if m := w.measureMemory(ctx); !taken(m) || time.Now().After(deadline) {
			return m
		}
		pause.Wait(ctx)
	}
}

// measureMemory ignores a device that uses system memory, and one on which the workshop's other jobs hold memory.
func (w *Worker) measureMemory(ctx context.Context) memoryUse {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	stats, err := w.systemStats(ctx)
	if err != nil || len(stats.Devices) == 0 || w.cfg.OthersHoldMemory != nil && w.cfg.OthersHoldMemory() {
		return memoryUse{}
	}
	d := stats.Devices[0]
	if d.VRAMTotal <= 0 || d.VRAMTotal == stats.System.RAMTotal {
		return memoryUse{}
	}
	return memoryUse{used: max(0, d.VRAMTotal-d.VRAMFree), total: d.VRAMTotal}
}

// HoldsMemory reports whether ComfyUI has been sent a job since its memory was last freed.
func (w *Worker) HoldsMemory() bool { return w.loaded.Load() }
