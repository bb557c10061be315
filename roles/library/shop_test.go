package library_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/roles/gpu/names"
	"github.com/ahelme/comfyume/roles/library"
	"github.com/ahelme/comfyume/roles/library/dispatch"
)

// shop is real libraries on real folders with the real dispatcher and table, in virtual time. It is also their
// link, which sends 64 kB a second on each connection.
type shop struct {
	volumeBusy atomic.Bool

	t          *testing.T
	file       []byte
	dispatcher dispatch.Dispatcher
	machines   sync.Map // *machine by cluster.NodeID
	sent       atomic.Int64
	asked      atomic.Int64
	answer     func(nth int64) (stalls bool, err error) // nil: all is well
	noRanges   bool
	older      atomic.Bool           // machines report as earlier releases do
	drained    atomic.Bool           // machine a
	configure  func(*library.Config) // of the machines that start next; may be nil

	mu    sync.Mutex
	table catalogue.Table
}

var lora = catalogue.ID{Folder: "loras", Name: "grain.safetensors"}

func inShop(t *testing.T, play func(*shop)) {
	synctest.Test(t, func(t *testing.T) { play(&shop{t: t, file: weightstest.Noise(1, 3<<20)}) })
}

func (s *shop) world() dispatch.World {
	s.mu.Lock()
	defer s.mu.Unlock()
	return dispatch.World{Table: new(s.table), Drained: map[cluster.NodeID]bool{"a": s.drained.Load()}, Names: map[cluster.NodeID]string{"a": "a", "b": "b", "c": "c"}}
}

func (s *shop) do(cmd cluster.Command) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	mutate, err := s.table.Plan(cmd)
	if err == nil {
		mutate()
	}
	return err
}

func (s *shop) edit(id catalogue.ID, change func(*catalogue.Model)) {
	synctest.Wait()
	row := s.world().Model(id)
	change(&row)
	if err := s.do(&catalogue.Put{Model: row}); err != nil {
		s.t.Fatal(err)
	}
}

// known is what a template and its hub say; wanted is that after a fetch.
func (s *shop) known(m *catalogue.Model) {
	m.Link, m.Size, m.SHA256, m.Templates = "https://example.net/grain", int64(len(s.file)), cluster.Ref(weightstest.Sum(s.file)), []string{"t"}
}

func (s *shop) wanted(m *catalogue.Model) { s.known(m); m.Wanted = time.Now().UnixMicro() }

func (s *shop) Look(context.Context, hub.Link) (catalogue.Facts, error) {
	return catalogue.Facts{Size: int64(len(s.file))}, nil
}

func (s *shop) Range(ctx context.Context, _ hub.Link, size, from, to int64) (io.ReadCloser, bool, error) {
	each := time.Second
	if nth := s.asked.Add(1); s.answer != nil {
		stalls, err := s.answer(nth)
		if err != nil {
			return nil, false, err
		}
		if stalls {
			each = time.Hour
		}
	}
	if s.noRanges {
		from, to = 0, size
	}
	return piped(func(w io.Writer) error {
		for ; from < to; from += 64 << 10 {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(each):
			}
			n, _ := w.Write(s.file[from:min(to, from+64<<10)])
			s.sent.Add(int64(n))
		}
		return nil
	}), s.noRanges, nil
}

func piped(write func(io.Writer) error) io.ReadCloser {
	r, w := io.Pipe()
	go func() { w.CloseWithError(write(w)) }()
	return r
}

type machine struct {
	*library.Library
	dir              string
	stop             func()
	rendering, stale atomic.Bool
}

func (s *shop) start(name cluster.NodeID, dir string) *machine {
	m := &machine{dir: dir}
	cfg := library.Config{
		Node: name, Dirs: []string{dir}, Into: []string{dir}, Own: []string{dir}, Memory: dir + string(name) + ".json", Rooms: names.NewRooms([]byte(name), ""), Hub: s,
		Rendering: m.rendering.Load, VolumeBusy: s.volumeBusy.Load, Changed: func(_ context.Context, stale bool) { m.stale.CompareAndSwap(false, stale) }, Logger: slog.New(slog.DiscardHandler),
		Leader: func(_ context.Context, r library.Report) (library.Orders, error) {
			for _, cmd := range s.dispatcher.Tidy(s.world()) {
				_ = s.do(cmd) // another machine's report was quicker
			}
			if s.older.Load() {
				r.Scanned = 0
			}
			return s.dispatcher.Hear(s.world(), name, r)
		},
		Peer: func(ctx context.Context, node cluster.NodeID, sum cluster.Ref, from, to int64) (io.ReadCloser, error) {
			other, ok := s.machines.Load(node)
			if !ok {
				return nil, io.ErrClosedPipe
			}
			return piped(func(w io.Writer) error { return other.(*machine).Send(ctx, w, sum, from, to) }), nil
		},
	}
	if s.configure != nil {
		s.configure(&cfg)
	}
	m.Library = library.New(cfg)
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = m.Run(ctx) })
	s.machines.Store(name, m)
	m.stop = func() { s.machines.CompareAndDelete(name, m); cancel(); running.Wait() }
	s.t.Cleanup(m.stop)
	return m
}

func (m *machine) path() string { return filepath.Join(m.dir, lora.String()) }

func (s *shop) write(path string, raw []byte) {
	_ = os.MkdirAll(filepath.Dir(path), 0o755)
	if err := os.WriteFile(path, raw, 0o644); err != nil {
		s.t.Fatal(err)
	}
}

// reads waits until people read some words of a model, and returns all that they read.
func (s *shop) reads(words string) (all string) {
	s.t.Helper()
	for range 300 {
		time.Sleep(time.Second)
		synctest.Wait()
		all = ""
		for _, m := range s.dispatcher.View(s.world()) {
			all += m.Key + " " + m.Words + ". " + m.Cure + "\n"
		}
		if strings.Contains(all, words) {
			return all
		}
	}
	s.t.Fatalf("people read %q, want %q", all, words)
	return ""
}

// have checks that machines have the model and nothing beside it, and that the link has sent it once.
func (s *shop) have(all ...*machine) {
	s.t.Helper()
	for _, m := range all {
		left, _ := os.ReadDir(filepath.Dir(m.path()))
		if got, err := os.ReadFile(m.path()); !bytes.Equal(got, s.file) || len(left) != 1 {
			s.t.Errorf("a machine has %v: %v", left, err)
		}
	}
	if sent := s.sent.Load(); sent > int64(len(s.file))*11/10 {
		s.t.Errorf("the link has sent %d bytes of %d", sent, len(s.file))
	}
}
