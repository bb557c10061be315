package readahead

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu"
	"github.com/ahelme/comfyume/roles/library"
)

const (
	modelSize = 100 * chunkSize
	chunkTime = 100 * time.Millisecond
	reserve   = 1 << 30
)

// machine runs a job with the model "current". Its volume needs ten seconds for a model.
type machine struct {
	t      *testing.T
	reader *Reader
	stop   func()

	mu        sync.Mutex
	job       gpu.Render
	next      []string
	nextErr   error
	available int64
	stalled   bool
	blocked   chan struct{}    // reads wait for it, unless it is nil
	cached    map[string]int64 // the bytes at the start of each file
	read      map[string]int64
}

type slowFile struct {
	m    *machine
	path string
}

func (slowFile) Close() error { return nil }

func (f slowFile) resident(offset, length int64) (yes bool) {
	f.m.with(func() { yes = offset+length <= f.m.cached[f.path] })
	return yes
}

func (f slowFile) ReadAt(p []byte, _ int64) (int, error) {
	var blocked chan struct{}
	f.m.with(func() { f.m.read[f.path], blocked = f.m.read[f.path]+int64(len(p)), f.m.blocked })
	if blocked != nil {
		<-blocked
	}
	if f.path != "downloaded" && f.path != "cached" {
		time.Sleep(chunkTime)
	}
	return len(p), nil
}

func (m *machine) with(do func()) { m.mu.Lock(); defer m.mu.Unlock(); do() }

func (m *machine) bytesRead(path string) (n int64) {
	m.with(func() { n = m.read[path] })
	return n
}

func (m *machine) expectEventually(path string, want int64) {
	m.t.Helper()
	time.Sleep(30 * time.Second)
	if got := m.bytesRead(path); got != want {
		m.t.Errorf("%d chunks of %s were read, want %d", got/chunkSize, path, want/chunkSize)
	}
}

func (m *machine) Renders() (all []gpu.Render) {
	m.with(func() { all = []gpu.Render{m.job} })
	return all
}

func (m *machine) NextModels(context.Context, jobs.Lease) (next []string, err error) {
	m.with(func() { next, err = m.next, m.nextErr })
	return next, err
}

func (m *machine) Locate(name string) []library.Location {
	return []library.Location{{Path: name, Size: modelSize}}
}

func (m *machine) HasRead(at library.Location) bool { return at.Path == "downloaded" }

func (m *machine) Memory() (total, available int64) {
	m.with(func() { available = m.available })
	return 8 << 30, available
}

func (m *machine) Stalled() (stalled bool) { m.with(func() { stalled = m.stalled }); return stalled }

func withMachine(t *testing.T, test func(*machine)) {
	synctest.Test(t, func(t *testing.T) {
		m := &machine{t: t, job: gpu.Render{Models: []string{"current"}}, next: []string{"next"}, available: 8 << 30, cached: map[string]int64{}, read: map[string]int64{}}
		r := New(m, slog.New(slog.DiscardHandler))
		m.reader = r
		r.open = func(at library.Location) (file, error) {
			if at.Path == "missing" {
				return nil, os.ErrNotExist
			}
			return slowFile{m, at.Path}, nil
		}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- r.Run(ctx) }()
		m.stop = sync.OnceFunc(func() {
			cancel()
			if err := <-ended; err != nil && !errors.Is(err, context.Canceled) {
				t.Error(err)
			}
		})
		test(m)
		m.stop()
		time.Sleep(time.Second)
	})
}

func TestReadsWhatTheNextJobLacksOnce(t *testing.T) {
	withMachine(t, func(m *machine) {
		m.with(func() { m.next, m.cached["half"] = []string{"current", "half", "missing", "next"}, modelSize/2 })
		time.Sleep(planEvery + 150*chunkTime)
		if got := m.bytesRead("next"); got < modelSize {
			t.Errorf("the volume was left idle: only %d chunks were read", got/chunkSize)
		}
		m.expectEventually("next", modelSize)
		m.expectEventually("half", modelSize/2)
		m.expectEventually("current", 0)
	})
}

func TestStopsWithinAChunkAndResumes(t *testing.T) {
	for name, set := range map[string]func(m *machine, on bool){
		"the job loads a model": func(m *machine, on bool) { m.job.Loading = on },
		"the volume stalls":     func(m *machine, on bool) { m.stalled = on },
		"memory runs low":       func(m *machine, on bool) { m.available = map[bool]int64{true: reserve, false: 8 << 30}[on] },
	} {
		t.Run(name, func(t *testing.T) {
			withMachine(t, func(m *machine) {
				time.Sleep(3*time.Second + chunkTime/2)
				m.with(func() { set(m, true) })
				m.expectEventually("next", m.bytesRead("next"))
				m.with(func() { set(m, false) })
				m.expectEventually("next", modelSize)
			})
		})
	}
}

func TestFollowsAChangedForecast(t *testing.T) {
	withMachine(t, func(m *machine) {
		time.Sleep(3*time.Second + chunkTime/2)
		m.with(func() { m.next = []string{"other"} })
		m.expectEventually("other", modelSize)
		m.expectEventually("next", int64(3*time.Second/chunkTime)*chunkSize)
	})
}

func TestLeavesRoomForTheRunningJobsModels(t *testing.T) {
	withMachine(t, func(m *machine) {
		m.with(func() { m.next, m.available = []string{"first", "second"}, reserve+modelSize+modelSize*3/2 })
		m.expectEventually("first", modelSize)
		m.expectEventually("second", modelSize/2)
	})
}

func TestOlderLeaderGivesNoHint(t *testing.T) {
	withMachine(t, func(m *machine) {
		m.with(func() { m.next, m.nextErr = nil, errors.New("unsupported") })
		m.expectEventually("next", 0)
	})
}

func TestBlockedReadDoesNotDelayStopping(t *testing.T) {
	withMachine(t, func(m *machine) {
		blocked := make(chan struct{})
		m.with(func() { m.blocked = blocked })
		m.expectEventually("next", chunkSize)
		m.stop()
		close(blocked)
		m.expectEventually("next", chunkSize)
	})
}

func TestOnlyTheLocatedFileIsOpened(t *testing.T) {
	model, pipe := filepath.Join(t.TempDir(), "model"), filepath.Join(t.TempDir(), "pipe")
	if err := errors.Join(os.WriteFile(model, []byte("weights"), 0o600), syscall.Mkfifo(pipe, 0o600)); err != nil {
		t.Fatal(err)
	}
	for at, want := range map[library.Location]bool{{Path: model, Size: 7}: true, {Path: model, Size: 8}: false, {Path: pipe}: false} {
		f, err := openModel(at)
		if (err == nil) != want {
			t.Errorf("%v: %v", at, err)
		}
		if err == nil {
			if f.resident(chunkSize, chunkSize) {
				t.Error("a range beyond the end is resident")
			}
			if err := f.Close(); err != nil {
				t.Error(err)
			}
		}
	}
}
