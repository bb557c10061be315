package readahead

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/library"
)

const (
	// installCache is the memory that is left for unpacking and starting ComfyUI.
	installCache = 8 << 30
	// minSample is how much must have been read for the volume's speed to be reported.
	minSample = 64 << 20
)

// preload is the state of reading before the machine's first job with models. Only Run's goroutine
// uses the fields that are not atomic.
type preload struct {
	models  atomic.Pointer[[]string]
	started atomic.Bool // that job
	busy    atomic.Bool
	speed   atomic.Int64

	lease jobs.Lease // of that job
	// Linux evicts pages that were read once before those that were read twice, so the second pass
	// protects the models from the installation and from the checksums of other files.
	passes   [2]progress
	uncached map[library.Location]bool // the files whose first pass measures the volume
	bytes    int64
	elapsed  time.Duration
}

// Preload sets the models to read until the first job with models starts, the likeliest first.
func (r *Reader) Preload(models []string) { r.first.models.Store(&models) }

// WantsPreload reports whether no job with models has started yet.
func (r *Reader) WantsPreload() bool { return !r.first.started.Load() }

// VolumeBusy reports whether the first job's models are being read, here or by that job.
func (r *Reader) VolumeBusy() bool { return r.first.busy.Load() }

// VolumeSpeed returns the bytes per second at which uncached files were preloaded, or 0 if too few were.
func (r *Reader) VolumeSpeed() int64 { return r.first.speed.Load() }

// awaitsFirstJob reports whether no job with models has started. Afterwards it follows that job's loading.
func (r *Reader) awaitsFirstJob() bool {
	p, loading := &r.first, false
	for _, j := range r.machine.Renders() {
		if len(j.Models) > 0 && !p.started.Swap(true) {
			p.lease = j.Lease
		}
		loading = loading || j.Lease == p.lease && j.Loading
	}
	if !p.started.Load() {
		return true
	}
	p.busy.Store(loading)
	return false
}

// preload continues to read until it is time for a new plan, or a job with models starts.
func (r *Reader) preload(ctx context.Context) {
	p := &r.first
	var files []library.Location
	if models := p.models.Load(); models != nil {
		files = r.locate(*models, map[library.Location]bool{})
	}
	if len(files) == 0 {
		p.busy.Store(false)
		return
	}
	total, _ := r.machine.Memory()
	budget, deadline, interrupted := r.budget()-min(installCache, total/4), time.Now().Add(planEvery), false
	allowed := func(upTo int64) bool {
		if upTo > budget || ctx.Err() != nil || r.machine.Stalled() || !r.awaitsFirstJob() {
			return false
		}
		p.busy.Store(true)
		interrupted = !time.Now().Before(deadline)
		return !interrupted
	}
	r.readFiles(files, p.passes[0], allowed, r.measureChunk)
	r.readFiles(files, p.passes[1], allowed, r.readChunk)
	if !interrupted && !p.started.Load() {
		p.busy.Store(false)
		if r.buffer != nil { // Something was read.
			r.log.Info("preloaded models", "files", len(files), "volume_bytes_per_second", p.speed.Load())
		}
		r.buffer = nil
	}
}

// measureChunk reads a chunk, and times it unless its file may have been cached. That is decided once
// for each file, because the kernel's own read-ahead caches the next chunks.
func (r *Reader) measureChunk(c chunk) error {
	p := &r.first
	if c.offset == 0 {
		p.uncached[c.at] = !r.machine.HasRead(c.at) && !c.file.resident(c.at.Size/2, c.length/2)
	}
	began := time.Now()
	if err := r.readChunk(c); err != nil || !p.uncached[c.at] {
		return err
	}
	p.bytes, p.elapsed = p.bytes+c.length, p.elapsed+time.Since(began)
	if p.bytes >= minSample && p.elapsed > 0 {
		p.speed.Store(int64(float64(p.bytes) / p.elapsed.Seconds()))
	}
	return nil
}
