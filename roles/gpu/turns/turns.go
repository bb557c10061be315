// Package turns lets several ComfyUIs be one worker: the plain one, one for each environment of custom
// nodes, and a version on trial. The scheduler sees one claim, so fairness and forecasts hold as they are.
// It promises that one of them has the GPU at a time, that a job goes to an environment only if the plain
// ComfyUI cannot run it, and that no job waits for a ComfyUI that it does not need.
package turns

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu"
)

// Worker is what they share. The zero value needs its Queue.
type Worker struct {
	Queue gpu.Queue

	mu      sync.Mutex
	members []*Member
	last    *Member            // whose models are in the GPU's memory
	recall  context.CancelFunc // of the claim that is out; nil when none is
}

// Member is the queue of one ComfyUI.
type Member struct {
	gpu.Queue
	Role
	of *Worker

	// The Worker's lock guards these.
	asks    *jobs.Claim      // while it waits for a job
	given   *jobs.Assignment // and has yet to take this one
	holds   []jobs.Lease
	renders bool      // the newest of them may still need the GPU
	took    time.Time // when it got that: it is Busy a moment later
	leaving bool
}

// Role is what a ComfyUI is there for.
type Role struct {
	Plain   bool   // it comes first, and others' classes are claimed only while it asks
	Address string // a class that it alone has. If it is not Plain, it gets no jobs but those
	Class   string // a class that stands for its environment, and is claimed with its real ones; "" for none
	Busy    func() bool
	Free    func(context.Context) error // gives the GPU's memory back
}

// Join adds a ComfyUI; the plain one first.
func (w *Worker) Join(r Role) *Member {
	w.mu.Lock()
	defer w.mu.Unlock()
	m := &Member{Queue: w.Queue, Role: r, of: w}
	w.members = append(w.members, m)
	return m
}

// look is how often a member that waits for another looks whether it is its turn.
const look = 25 * time.Millisecond

// Leave returns when the member has ended its jobs, or hurry is closed. It gets no more.
func (m *Member) Leave(hurry <-chan struct{}) {
	w := m.of
	w.change(func() { m.leaving = true })
	defer w.change(func() { w.members = slices.DeleteFunc(w.members, func(o *Member) bool { return o == m }) })
	for m.occupied() {
		select {
		case <-hurry:
			return
		case <-time.After(look):
		}
	}
}

func (m *Member) occupied() bool {
	m.of.mu.Lock()
	defer m.of.mu.Unlock()
	return m.works()
}

func (m *Member) works() bool {
	return m.given != nil || time.Since(m.took) < time.Second || len(m.holds) > 0 && m.Busy()
}

// change has the claim made anew after it.
func (w *Worker) change(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if do(); w.recall != nil {
		w.recall()
	}
}

// Claim waits for a job for this ComfyUI. Whichever member finds no claim out makes it, for all.
func (m *Member) Claim(ctx context.Context, c jobs.Claim) (jobs.Assignment, error) {
	w := m.of
	if m.Class != "" && c.Classes != nil {
		c.Classes = maps.Clone(c.Classes)
		c.Classes[m.Class] = true
	}
	w.change(func() { m.asks, m.holds, m.took = &c, c.Holds, time.Time{} })
	for {
		asked, err := w.claim(ctx)
		if a, over := m.take(ctx, err != nil || ctx.Err() != nil); a != nil {
			return *a, nil
		} else if over {
			return jobs.Assignment{}, cmp.Or(err, context.Cause(ctx))
		}
		if !asked {
			time.Sleep(look)
		}
	}
}

// take ends the member's wait if it has a job, or gives up.
func (m *Member) take(ctx context.Context, givesUp bool) (a *jobs.Assignment, over bool) {
	w := m.of
	w.mu.Lock()
	defer w.mu.Unlock()
	if a = m.given; a == nil && !givesUp {
		return nil, false
	}
	if m.asks = nil; w.recall != nil {
		w.recall()
	}
	if a == nil {
		return nil, true
	}
	if before := w.last; before != nil && before != m {
		w.mu.Unlock()
		soon, cancel := context.WithTimeout(ctx, 3*time.Second)
		_ = before.Free(soon) // one that does not run holds nothing
		cancel()
		w.mu.Lock()
	}
	w.last, m.given, m.took = m, nil, time.Now()
	return a, true
}

// claim asks the queue if it is time to, and gives the job to a member.
func (w *Worker) claim(ctx context.Context) (asked bool, err error) {
	mine, cancel := context.WithCancel(ctx)
	defer cancel()
	w.mu.Lock()
	all, due := w.together()
	if !due {
		w.mu.Unlock()
		return false, nil
	}
	w.recall = cancel
	w.mu.Unlock()

	a, err := w.Queue.Claim(mine, all)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.recall = nil
	if err != nil && mine.Err() != nil && ctx.Err() == nil {
		return true, nil
	}
	// A job that nobody takes is not among the next claim's Holds, and the scheduler takes it back.
	if m := w.runner(&a.Row); err == nil && a.Row.ID.Prompt != "" && m != nil {
		m.given, m.renders, m.holds = &a, true, append(slices.Clone(m.holds), a.Lease)
	}
	return true, err
}

// offers reports whether the classes of a member are claimed.
func (w *Worker) offers(m *Member) bool {
	return m.asks != nil && !m.leaving && (m.Plain || m.Address == "" && w.members[0].asks != nil)
}

// together is the claim of all who ask. A ComfyUI that is alone may ask ahead; several wait for the GPU.
func (w *Worker) together() (all jobs.Claim, due bool) {
	if w.recall != nil || slices.ContainsFunc(w.members, func(m *Member) bool { return m.given != nil || len(w.members) > 1 && m.renders && m.works() }) {
		return all, false
	}
	all.Classes, all.Models = map[string]bool{}, map[string]bool{}
	for _, m := range slices.Backward(w.members) {
		if len(w.members) == 1 || m.works() {
			all.Holds = append(all.Holds, m.holds...)
		}
		if m.asks == nil || m.leaving {
			continue
		}
		all.Worker, all.Node, all.Memory, all.CancelsTasks = m.asks.Worker, m.asks.Node, m.asks.Memory, m.asks.CancelsTasks
		if maps.Copy(all.Models, m.asks.Models); m.Address != "" {
			all.Classes[m.Address], due = true, true
		}
		if w.offers(m) {
			maps.Copy(all.Classes, m.asks.Classes)
		}
		if m.Plain && m.asks.Classes == nil { // not known: it takes anything
			all.Classes = nil
		}
		if m.Plain && m.asks.Models == nil {
			all.Models = nil
		}
	}
	return all, due
}

// runner is who gets a job. The gateway adds classes that stand for a job's option values, and refuses one that
// needs two environments. If such a job was queued earlier, the plain ComfyUI refuses it, so it does not come again and again.
func (w *Worker) runner(j *jobs.Job) *Member {
	needs := slices.DeleteFunc(slices.Clone(j.Classes), func(class string) bool { return class == w.members[0].Address })
	for _, m := range w.members {
		if m.asks != nil && !m.leaving && slices.Contains(needs, m.Address) || w.offers(m) && m.asks.Can(&jobs.Job{Classes: needs}) {
			return m
		}
	}
	for _, class := range needs {
		if !slices.ContainsFunc(w.members, func(m *Member) bool { return w.offers(m) && m.asks.Classes[class] }) {
			return nil
		}
	}
	if w.members[0].asks == nil {
		return nil
	}
	return w.members[0]
}

// GpuDone lets the next job come while this one's results are stored.
func (m *Member) GpuDone(ctx context.Context, l jobs.Lease) error {
	err := m.Queue.GpuDone(ctx, l)
	m.of.mu.Lock()
	defer m.of.mu.Unlock()
	if n := len(m.holds); n > 0 && m.holds[n-1] == l {
		m.renders = false
	}
	return err
}
