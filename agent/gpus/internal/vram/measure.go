package vram

import (
	"context"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/ahelme/comfyume/cluster/jobs"
)

const (
	sampleEvery  = 250 * time.Millisecond
	callWithin   = 5 * time.Second
	dropWithin   = 3 * time.Second
	unloadWithin = 20 * time.Second
	// contextGrowth is how much a process may keep beyond its models, such as kernels loaded on demand.
	contextGrowth = 512 << 20
)

// withMargin allows for spikes between two samples.
func withMargin(peak int64) int64 { return peak + max(peak/10, 256<<20) }

// read does not wait for a reading that hangs.
func (g *GPU) read(ctx context.Context) (used int64, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, callWithin)
	defer cancel()
	reading := make(chan int64, 1)
	go func() {
		defer close(reading)
		if used, err := g.cfg.Used(ctx); err == nil {
			reading <- used
		} else {
			g.cfg.Logger.Debug("could not read the GPU's memory use", "err", err)
		}
	}()
	select {
	case used, ok = <-reading:
	case <-ctx.Done():
	}
	return used, ok
}

// unload asks processes to unload, and waits a limited time until no more than kept bytes are held.
// It reports whether the GPU could be read.
func (g *GPU) unload(ctx context.Context, tenants []*Tenant, kept int64) bool {
	for _, t := range tenants {
		call, cancel := context.WithTimeout(ctx, callWithin)
		if err := t.unload(call); err != nil {
			g.cfg.Logger.Debug("could not ask an idle ComfyUI to unload its models", "err", err)
		}
		cancel()
	}
	g.mu.Lock()
	expected := g.base + kept + contextGrowth*int64(len(g.tenants))
	g.mu.Unlock()
	began := time.Now()
	used, ok := g.read(ctx)
	for before := used; ok && len(tenants) > 0 && time.Since(began) < unloadWithin; {
		// Jobs below their peaks can hide what has not been unloaded yet, so a drop must be seen too.
		if used <= expected && (kept == 0 || used < before || time.Since(began) >= dropWithin) {
			break
		}
		time.Sleep(sampleEvery)
		before = used
		used, ok = g.read(ctx)
		ok = ok && ctx.Err() == nil
	}
	if ok && kept == 0 {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.base, g.floor, g.shared.Capacity = used, min(g.floor, used), max(1, g.cfg.Total-used)
	}
	return ok
}

// measure samples the GPU while the job has it to itself. The peak is counted from the floor, so
// memory that was not unloaded in time can only make it larger.
func (u *Use) measure() {
	defer u.leave()
	g := u.tenant.gpu
	var highest int64
	ran, ended, ok := ranPart, false, true
	for ok && !ended {
		select {
		case ran = <-u.ended:
			ended = true // One more sample follows, which may be a short job's only one.
		case <-time.After(sampleEvery):
		}
		var used int64
		used, ok = g.read(context.Background())
		highest = max(highest, used)
	}
	if !ended {
		<-u.ended
	}
	if !ok {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if u.crowded { // Another job started beside one with a provisional peak.
		return
	}
	peak := withMargin(max(0, highest-g.floor))
	u.tenant.held = peak
	if ran == ranPart || ran == ranAllButEncoder && g.provisional[u.form] || u.form == "" {
		return
	}
	g.forget(u.form)
	for form := range g.shared.Peaks {
		if len(g.shared.Peaks) < jobs.MaxPeaks {
			break
		}
		g.forget(form)
	}
	g.shared.Peaks[u.form] = peak
	if ran == ranAllButEncoder {
		g.provisional[u.form] = true
	}
	g.cfg.Logger.Info("measured a workflow's GPU memory", "form", u.form, "needs", humanize.IBytes(uint64(peak)), "capacity", humanize.IBytes(uint64(g.shared.Capacity)))
}
