// Package vram divides one GPU's memory between the ComfyUI processes that share it. Jobs start
// together only if their measured peaks fit, and idle processes unload their models to make room.
//
// The scheduler works from the same figures (see Describe), so a job rarely has to wait here. This
// package has the last word, because the scheduler's copy can be old and an older leader ignores it.
package vram

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// Config describes a GPU. Sizes are in bytes.
type Config struct {
	Workers []cluster.WorkerID
	Total   int64
	// Used reads how much of the GPU's memory is in use, by any program.
	Used   func(context.Context) (int64, error)
	Logger *slog.Logger
}

// GPU keeps the account of one GPU. It is safe for concurrent use.
type GPU struct {
	cfg  Config
	turn chan struct{} // held while a job is being admitted, so that none is overtaken

	mu      sync.Mutex
	shared  jobs.SharedGPU
	base    int64 // in use with all models unloaded: the processes' contexts, and other programs
	floor   int64 // the lowest base so far
	tenants []*Tenant
	running []*Use
	changed chan struct{} // closed and replaced when a job ends

	provisional map[string]bool // forms whose peak was measured without an encoder; guarded by mu
}

// Tenant is one ComfyUI process.
type Tenant struct {
	gpu    *GPU
	unload func(context.Context) error

	// Guarded by GPU.mu.
	held int64  // the most that its last job can have left in memory
	load string // that job's LoadKey
}

// Use is one job's hold on the GPU.
type Use struct {
	tenant  *Tenant
	form    string
	ended   chan coverage // receives one value if the job is being measured
	once    sync.Once
	crowded bool // another process held memory during the job; guarded by GPU.mu
}

// coverage is how much of its workflow a job ran.
type coverage int

const (
	ranPart coverage = iota
	ranAllButEncoder
	ranAll
)

// New returns a GPU on which nothing has been measured.
func New(cfg Config) *GPU {
	return &GPU{
		cfg: cfg, turn: make(chan struct{}, 1), changed: make(chan struct{}), floor: cfg.Total, provisional: map[string]bool{},
		shared: jobs.SharedGPU{Workers: cfg.Workers, Capacity: cfg.Total, Peaks: map[string]int64{}},
	}
}

// Describe returns what the scheduler needs to know.
func (g *GPU) Describe() *jobs.SharedGPU {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.shared.Updated = max(g.shared.Updated+1, time.Now().UnixMilli())
	shared := g.shared
	shared.Peaks = maps.Clone(shared.Peaks)
	return &shared
}

// Join adds a process. unload asks it to move its models out of the GPU, which it may do later.
func (g *GPU) Join(unload func(context.Context) error) *Tenant {
	g.mu.Lock()
	defer g.mu.Unlock()
	t := &Tenant{gpu: g, unload: unload}
	g.tenants = append(g.tenants, t)
	return t
}

// Leave removes a process that has exited. A nil Tenant does nothing.
func (t *Tenant) Leave() {
	if t == nil {
		return
	}
	t.gpu.mu.Lock()
	defer t.gpu.mu.Unlock()
	t.gpu.tenants = slices.DeleteFunc(t.gpu.tenants, func(other *Tenant) bool { return other == t })
}

// Admit waits until the job may start. It fails only if ctx ends. The Use must be released.
func (t *Tenant) Admit(ctx context.Context, j *jobs.Job) (*Use, error) {
	g := t.gpu
	select {
	case g.turn <- struct{}{}:
		defer func() { <-g.turn }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	for {
		g.mu.Lock()
		fits, changed := g.shared.Fits(j.Form, g.runningNeed()), g.changed
		if fits {
			break
		}
		g.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	peak, measured := g.shared.Peak(j.Form)
	evicted, kept := g.evictFor(t, j)
	g.mu.Unlock()

	readable := measured && len(evicted) == 0 || g.unload(ctx, evicted, kept)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, idle := range evicted {
		idle.held = 0
	}
	u := &Use{tenant: t, form: j.Form}
	u.crowded = slices.ContainsFunc(g.tenants, func(other *Tenant) bool { return other != t && other.held > 0 })
	for _, other := range g.running {
		other.crowded = true
	}
	t.held, t.load, g.running = peak, j.LoadKey(), append(g.running, u)
	if readable && (!measured || g.provisional[j.Form] && !u.crowded) {
		u.ended = make(chan coverage, 1)
		go u.measure()
	}
	return u, nil
}

func (g *GPU) runningNeed() (sum int64) {
	for _, u := range g.running {
		peak, _ := g.shared.Peak(u.form)
		sum += peak
	}
	return sum
}

// evictFor chooses the idle processes that must unload for a job, largest first, and returns how
// much memory all processes may hold afterwards. The job's own process keeps only the job's models:
// once it runs, nothing could be taken from it for the next job.
func (g *GPU) evictFor(own *Tenant, j *jobs.Job) (evicted []*Tenant, kept int64) {
	peak, measured := g.shared.Peak(j.Form)
	idle := slices.DeleteFunc(slices.Clone(g.tenants), func(t *Tenant) bool {
		return t == own || t.held == 0 || slices.ContainsFunc(g.running, func(u *Use) bool { return u.tenant == t })
	})
	slices.SortStableFunc(idle, func(a, b *Tenant) int { return cmp.Compare(b.held, a.held) })
	kept = g.runningNeed()
	for _, t := range idle {
		kept += t.held
	}
	for _, t := range idle {
		if kept+peak > g.shared.Capacity {
			evicted, kept = append(evicted, t), kept-t.held
		}
	}
	if own.held > 0 && (!measured || own.load != j.LoadKey()) {
		return append(evicted, own), kept
	}
	return evicted, kept + own.held
}

// Release ends the job's hold. complete says that it succeeded and did all of its work, so that its
// peak holds for other jobs of its form. Release does not block, and only the first call counts.
func (u *Use) Release(complete bool) {
	if complete {
		u.release(ranAll)
	} else {
		u.release(ranPart)
	}
}

// ReleaseProvisional is Release for a job that succeeded and did all of its work except encoding. Its
// peak holds until a complete job happens to have the GPU to itself, so that trying seeds does not
// unload the models every time.
func (u *Use) ReleaseProvisional() { u.release(ranAllButEncoder) }

func (u *Use) release(ran coverage) {
	u.once.Do(func() {
		if u.ended != nil {
			u.ended <- ran
			return
		}
		u.leave()
	})
}

func (u *Use) leave() {
	g := u.tenant.gpu
	g.mu.Lock()
	defer g.mu.Unlock()
	g.running = slices.DeleteFunc(g.running, func(other *Use) bool { return other == u })
	close(g.changed)
	g.changed = make(chan struct{})
}

// OutOfMemory notes that the job ran out of memory, and reports whether it may fit alone. If so, a
// peak was too low, and the jobs that were running will be measured again.
func (u *Use) OutOfMemory() (retry bool) {
	g := u.tenant.gpu
	g.mu.Lock()
	defer g.mu.Unlock()
	if !u.crowded {
		return false
	}
	g.forget(u.form)
	for _, other := range g.running {
		g.forget(other.form)
	}
	return true
}

func (g *GPU) forget(form string) {
	delete(g.shared.Peaks, form)
	delete(g.provisional, form)
}
