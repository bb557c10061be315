package gpus

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ahelme/comfyume/agent/gpus/software"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gpu"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
	"github.com/ahelme/comfyume/roles/gpu/install"
	"github.com/ahelme/comfyume/roles/gpu/turns"
)

// join gives a ComfyUI its turn at its worker's GPU, and the row in which it describes itself.
func (w *worker) join(cfg *gpu.Config, machine string) {
	role := turns.Role{Busy: func() bool { return w.gpu.Busy() }, Free: func(ctx context.Context) error { return w.gpu.Free(ctx) }}
	switch register := cfg.Register; {
	case w.extra == nil:
		w.turns, role.Plain, role.Address = &turns.Worker{Queue: cfg.Queue}, true, operations.Address(w.id, "")
	case w.extra.Trial != "": // pages are not to offer its nodes yet
		role.Address, cfg.Register = operations.Address(w.id, w.extra.Trial), func(context.Context, models.Worker) error { return nil }
	default:
		role.Class = w.extra.Environment.Class()
		cfg.Register = func(ctx context.Context, row models.Worker) error {
			row.ID = models.EnvironmentID(machine, w.extra.Environment.Number)
			return register(ctx, row)
		}
	}
	w.member = w.turns.Join(role)
	cfg.Queue = w.member
}

// label goes before what a ComfyUI beside a worker says.
func (w *worker) label() string {
	if w.extra == nil {
		return ""
	}
	return "[" + cmp.Or(w.extra.Trial, w.extra.Environment.Name) + "] "
}

// machine is the fleet as the keeper of its software needs it.
type machine struct {
	*Fleet
	stops <-chan struct{} // closed when the agent does
}

// glance is how often something is looked at that is waited for.
const glance = 200 * time.Millisecond

// Up reports whether a worker has answered, and why none does if ComfyUI keeps ending.
func (m machine) Up() (up bool, err error) {
	for _, w := range m.workers() {
		var state comfyui.State
		if w.process != nil {
			state = w.process.State()
		}
		if up = up || m.hasStarted(w, state.Phase); state.GPUCheck.GPUAtFault {
			continue // The GPU check reports it. The installation has not failed.
		}
		if state.Phase == comfyui.Looping {
			err = &install.Failure{Lines: install.Last(w.printed())}
		} else if why := w.gpu.CordonedBy(gpu.FailedSelfCheck); why != "" {
			err = &install.Failure{Lines: []string{why}}
		}
	}
	return up, err
}

// hasStarted reports whether a worker accepts jobs. After a version switch, it may also be out of
// service for a reason other than its ComfyUI, such as a pause or a full disk.
func (m machine) hasStarted(w *worker, process comfyui.Phase) bool {
	phase := w.gpu.Status().Phase
	if phase == gpu.Cordoned && m.switched.Load() {
		return process == comfyui.Ready && w.gpu.CordonedBy(gpu.FailedSelfCheck) == "" && w.gpu.CordonedBy(gpu.WrongVersion) == ""
	}
	return process != comfyui.Stopping && phase.Takes()
}

func (w *worker) printed() string {
	var b strings.Builder
	for _, l := range w.process.Tail(0) {
		b.WriteString(l.Text + "\n")
	}
	return b.String()
}

// cordon keeps all workers from new jobs until undo.
func (m machine) cordon(why string) (undo func()) {
	all := m.workers()
	for _, w := range all {
		w.gpu.Cordon(why, why)
	}
	return func() {
		for _, w := range all {
			w.gpu.Uncordon(why)
		}
	}
}

const switching = "Switching to another ComfyUI version after the current job."

// Move restarts the workers from another folder when their jobs are done.
func (m machine) Move(ctx context.Context, dir string) error {
	defer m.cordon(switching)()
	for again := true; again; again = m.HasJob() {
		if !software.Rest(ctx, time.Second) {
			return ctx.Err()
		}
	}
	for _, w := range m.workers() {
		w.process.Move(dir)
	}
	software.Rest(ctx, time.Second) // else the one that ends is given a job
	m.switched.Store(true)
	return nil
}

// Beside runs a further ComfyUI on each GPU until ctx ends and their jobs are done, or one does not start.
func (m machine) Beside(ctx context.Context, x software.Extra, ready func()) error {
	hosts := slices.DeleteFunc(m.workers(), func(w *worker) bool { return w.process == nil })
	hosts = slices.CompactFunc(hosts, func(a, b *worker) bool { return a.card.index == b.card.index })
	// A broken GPU's ComfyUI keeps trying, but the others do not wait for it.
	needed := max(1, len(slices.DeleteFunc(slices.Clone(hosts), (*worker).gpuAtFault)))
	var up atomic.Int64
	all, ctx := errgroup.WithContext(ctx)
	for _, h := range hosts {
		all.Go(func() error {
			return m.run(ctx, h, &worker{id: h.id, card: h.card, turns: h.turns, extra: &x}, func() {
				if up.Add(1) == int64(needed) {
					ready()
				}
			})
		})
	}
	return all.Wait()
}

// run is the life of one of them. It gets a driver only when all its packs were imported, and a version on
// trial only when it has passed the release check.
func (m machine) run(ctx context.Context, host, w *worker, ready func()) error {
	room := software.Passing + rand.Text()[:8]
	if err := m.launch(w, w.extra.Base, w.extra.Packs, room); err != nil {
		return err
	}
	defer software.Sweep(m.rooms(), room)
	defer background(w.process.Run)()
	for s := w.process.State(); ; s = w.process.State() {
		brokenGPU := s.GPUCheck.GPUAtFault && host.gpuAtFault() // which says nothing about this software
		if err := w.extra.Judge(s, w.printed); err != nil && !brokenGPU {
			return err
		} else if s.Phase == comfyui.Ready {
			break
		}
		if !software.Rest(ctx, glance) {
			return nil
		}
	}
	if w.extra.Trial != "" {
		if err := w.checkStartedRelease(ctx); ctx.Err() != nil {
			return nil
		} else if err != nil {
			return &install.Failure{Lines: []string{"ComfyUI " + w.extra.Trial + " failed its self-check:", err.Error()}}
		}
	}
	if err := m.enlist(w, w.process.URL(), m.cfg.WorkersPerGPU); err != nil {
		return err
	}
	defer w.tenant.Leave()
	defer func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.beside = slices.DeleteFunc(m.beside, func(o *worker) bool { return o == w })
	}()
	defer background(w.gpu.Run)()
	defer w.member.Leave(m.stops)
	for !w.gpu.Status().Phase.Takes() {
		if why := w.gpu.CordonedBy(gpu.FailedSelfCheck); why != "" {
			return &install.Failure{Lines: []string{why}}
		}
		if !software.Rest(ctx, glance) {
			return nil
		}
	}
	ready()
	<-ctx.Done()
	return nil
}

// background runs something until stop, which waits for its end.
func background(run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = run(ctx) }) // it ends with ctx only
	return func() { cancel(); running.Wait() }
}
