package gpu

import (
	"context"
	"errors"
	"maps"
	"path"
	"sync"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu/outcome"
)

// DiskFull is the key under which a worker is cordoned while its machine's disk is full.
const DiskFull = "disk full"

// DiskFullReason is the problem that such a worker reports.
const DiskFullReason = "This machine's disk is full. Jobs will resume when there is room."

const (
	diskCheckEvery = 2 * time.Second
	overflowsKept  = 24 * time.Hour
)

// errDiskFull ends an attempt that ran out of disk space on this machine.
var errDiskFull = errors.New("could not write a file: no space left on device")

// overflows records when jobs ran out of space on this machine.
type overflows struct {
	mu   sync.Mutex
	jobs map[jobs.ID]time.Time
	last time.Time
}

// add reports whether the job has run out of space here before.
func (o *overflows) add(id jobs.ID) (again bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.jobs == nil {
		o.jobs = map[jobs.ID]time.Time{}
	}
	maps.DeleteFunc(o.jobs, func(_ jobs.ID, at time.Time) bool { return time.Since(at) > overflowsKept })
	_, again = o.jobs[id]
	o.last = time.Now()
	o.jobs[id] = o.last
	return again
}

func (w *Worker) diskIsFull() bool { return w.cfg.DiskFull != nil && w.cfg.DiskFull() }

// diskMayBeLow checks an error's text, which a participant can choose, against the disk.
func (w *Worker) diskMayBeLow() bool { return w.cfg.ComfyUIDiskLow == nil || w.cfg.ComfyUIDiskLow() }

// ranOutOfSpace reports whether a full disk on this machine caused the attempt's error.
func (a *attempt) ranOutOfSpace(err error) bool {
	certain := a.overflowed.Load() || cluster.CodeOf(err) == cluster.NoSpace || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
	return outcome.OutOfSpace(err) && (certain || a.w.diskMayBeLow())
}

func (w *Worker) evictCaches(ctx context.Context) {
	if cache := w.cfg.Footage.Cache; cache != nil {
		cache.EvictUnused(ctx)
	}
}

func (w *Worker) watchDisk(ctx context.Context) {
	tick := time.NewTicker(diskCheckEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			w.checkDisk(ctx)
		}
	}
}

// checkDisk keeps the worker out of service while the disk is full. It also does so briefly after a
// job has run out of space, which lets another machine take that job.
func (w *Worker) checkDisk(ctx context.Context) {
	full := w.diskIsFull()
	if full {
		w.evictCaches(ctx)
		full = w.diskIsFull()
	}
	idle, o := !w.Busy(), &w.overflows
	o.mu.Lock()
	defer o.mu.Unlock()
	if full && idle { // No job's files are on the disk, so none of them was the cause.
		clear(o.jobs)
	}
	if full || time.Since(o.last) < w.cfg.Patience.DiskFull {
		w.Cordon(DiskFull, DiskFullReason)
	} else {
		w.Uncordon(DiskFull)
	}
}

// explainFullDisk replaces the error of a job that failed for lack of space on this machine. The
// job is requeued without a strike. If it fills a disk that had room a second time, it fails.
func (a *attempt) explainFullDisk(ctx context.Context, err error) error {
	given, gaveUp := errors.AsType[*outcome.GivenUp](err)
	// ComfyUI answers an upload to a full disk with a bare error 500.
	refusedInputs := gaveUp && given.Reason == jobs.Because(jobs.WhyInputsRefused) && a.w.diskIsFull()
	_, refused := errors.AsType[*outcome.Refusal](err)
	if refused || a.stopping() || !refusedInputs && !a.ranOutOfSpace(err) {
		return err
	}
	a.Log.Warn("a job ran out of disk space on this machine", "err", err)
	again := a.w.overflows.add(a.Row.ID)
	a.w.evictCaches(ctx)
	a.w.checkDisk(ctx)
	machine := path.Dir(string(a.w.cfg.ID))
	if again {
		return outcome.Refuse("gpu_disk_full", jobs.WhyFillsGPUDisk, machine)
	}
	return outcome.GiveUp(false, jobs.WhyGPUDiskFull, machine)
}
