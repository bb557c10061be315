package turns_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu"
	"github.com/ahelme/comfyume/roles/gpu/turns"
)

// line gives the first job that a claim can run, and notes what happens on the GPU.
type line struct {
	gpu.Queue
	mu      sync.Mutex
	waiting []string // each its classes
	story   []string
	onGPU   atomic.Int32
}

func (l *line) Claim(ctx context.Context, c jobs.Claim) (jobs.Assignment, error) {
	for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
		l.mu.Lock()
		for i, classes := range l.waiting {
			if j := (jobs.Job{ID: jobs.ID{Prompt: classes}, Classes: strings.Split(classes, "+")}); c.Can(&j) {
				l.waiting = slices.Delete(l.waiting, i, i+1)
				l.mu.Unlock()
				return jobs.Assignment{Lease: jobs.Lease{Job: j.ID}, Row: j}, nil
			}
		}
		l.mu.Unlock()
	}
	return jobs.Assignment{}, ctx.Err()
}

func (l *line) note(words string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.story = append(l.story, words)
}

// comfy asks ahead, as a driver does. Its jobs take a second.
func (l *line) comfy(ctx context.Context, w *turns.Worker, name string, r turns.Role, classes ...string) *turns.Member {
	var busy atomic.Int32
	r.Busy, r.Free = func() bool { return busy.Load() > 0 }, func(context.Context) error { l.note("free " + name); return nil }
	m, c := w.Join(r), jobs.Claim{Classes: map[string]bool{}}
	for _, class := range classes {
		c.Classes[class] = true
	}
	go func() {
		for a, err := m.Claim(ctx, c); err == nil; a, err = m.Claim(ctx, c) {
			if busy.Add(1); l.onGPU.Add(1) > 1 {
				l.note("two at once")
			}
			l.note(name + " runs " + a.Job.Prompt)
			c.Holds = []jobs.Lease{a.Lease}
			time.AfterFunc(time.Second, func() { l.onGPU.Add(-1); busy.Add(-1) })
		}
	}()
	return m
}

func TestComfyUIsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		defer func() { stop(); time.Sleep(time.Minute) }()
		first, crash := context.WithCancel(ctx)
		l := &line{}
		w := &turns.Worker{Queue: l}
		l.comfy(first, w, "plain", turns.Role{Plain: true, Address: "here"}, "core")
		a := l.comfy(ctx, w, "a", turns.Role{}, "core", "A")
		l.comfy(ctx, w, "b", turns.Role{}, "core", "B")
		l.comfy(ctx, w, "trial", turns.Role{Address: "new"}, "core", "N")
		w.Join(turns.Role{}) // one that is down
		plays := func(queued, want string) {
			t.Helper()
			time.Sleep(time.Second)
			l.mu.Lock()
			l.waiting, l.story = strings.Fields(queued), nil
			l.mu.Unlock()
			time.Sleep(10 * time.Second)
			l.mu.Lock()
			defer l.mu.Unlock()
			if got := strings.Join(l.story, ", "); got != want {
				t.Errorf("%s: got %q, want %q", queued, got, want)
			}
		}
		plays("core core+A A core", "plain runs core, free plain, a runs core+A, a runs A, free a, plain runs core")
		plays("N A+B here B+here", "plain runs A+B, plain runs here, free plain, b runs B+here")
		a.Leave(nil)
		plays("A B", "b runs B")
		crash()
		plays("core new", "free b, trial runs new")
	})
}
