package offload_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/internal/nodetest"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/state"
)

const (
	clipSize = 300_000
	diskSize = 20 * clipSize // each clip takes 5%
)

var errDown = cluster.Errorf(cluster.Unavailable, "the bucket is down")

// memoryBucket is the backup bucket as one server sees it.
type memoryBucket struct {
	objects sync.Map
	down    atomic.Bool
	// verified, if set, runs at the end of Offload, and its error replaces the result.
	verified atomic.Pointer[func() error]
	server   *node.Node
}

func (b *memoryBucket) StoreID(context.Context) (string, error) {
	if b.down.Load() {
		return "", errDown
	}
	return "store", nil
}

func (b *memoryBucket) Offload(ctx context.Context, ref cluster.Ref) (string, error) {
	if b.down.Load() {
		return "", errDown
	}
	raw, err := readBlob(ctx, b.server.Store(), ref)
	if err != nil {
		return "", err
	}
	b.objects.Store(ref, raw)
	if hook := b.verified.Load(); hook != nil {
		err = (*hook)()
	}
	return "store", err
}

func (b *memoryBucket) OpenOffloaded(_ context.Context, ref cluster.Ref) (blob.File, error) {
	if b.down.Load() {
		return nil, errDown
	}
	object, _ := b.objects.Load(ref)
	raw, ok := object.([]byte)
	if !ok {
		return nil, cluster.Errorf(cluster.NotFound, "missing from the bucket")
	}
	return struct {
		*io.SectionReader
		io.Closer
	}{io.NewSectionReader(objectReader{b, bytes.NewReader(raw)}, 0, int64(len(raw))), io.NopCloser(nil)}, nil
}

type objectReader struct {
	bucket *memoryBucket
	*bytes.Reader
}

func (r objectReader) ReadAt(p []byte, offset int64) (int, error) {
	if r.bucket.down.Load() {
		return 0, errDown
	}
	return r.Reader.ReadAt(p, offset)
}

func readBlob(ctx context.Context, from blob.Store, ref cluster.Ref) ([]byte, error) {
	f, err := from.Open(ctx, ref)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return io.ReadAll(f)
}

// server is a storage server with a small simulated disk.
type server struct {
	*node.Node
	t       *testing.T
	c       *nodetest.Cluster
	dir     string
	size    atomic.Int64
	enabled atomic.Bool
	bucket  *memoryBucket
}

func startServer(t *testing.T, c *nodetest.Cluster, name string, withBucket bool) *server {
	t.Helper()
	s := &server{t: t, c: c, dir: t.TempDir()}
	s.size.Store(diskSize)
	s.Node = c.Start(name, "queue,gateway", func(n *node.Node) {
		var err error
		n.Blobs, err = blob.OpenDir(blob.DirConfig{Path: s.dir, Logger: slog.New(slog.DiscardHandler), Space: s.space})
		s.check(err)
		n.Core.OffloadEnabled = s.enabled.Load
		if withBucket {
			s.bucket = &memoryBucket{server: n}
			n.Core.UseBucket(s.bucket)
		}
	})
	c.Until(name+" has joined", func() bool {
		_, member := s.Core.Machine.Node(s.Self.ID)
		return member && s.Core.Machine.Level() == state.Level
	})
	return s
}

// run runs the service until stop is called.
func (s *server) run() (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = s.Core.Offload.Run(ctx) })
	return func() { cancel(); running.Wait() }
}

func (s *server) space(string) (free, total int64, err error) {
	total = s.size.Load()
	free = total
	_ = filepath.WalkDir(s.dir, func(_ string, e fs.DirEntry, err error) error { // Files may vanish meanwhile.
		if err == nil && !e.IsDir() {
			if info, err := e.Info(); err == nil {
				free -= info.Size()
			}
		}
		return nil
	})
	return free, total, nil
}

func (s *server) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func content(n, size int) ([]byte, cluster.Ref) {
	raw := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(n), byte(n >> 8)}).Read(raw)
	sum := sha256.Sum256(raw)
	return raw, cluster.Ref(hex.EncodeToString(sum[:]))
}

// store stores blob number n, and dates it by the virtual clock. No two blobs get the same time.
func (s *server) store(n, size int) cluster.Ref {
	s.t.Helper()
	raw, _ := content(n, size)
	ref, _, err := s.Blobs.Put(s.t.Context(), bytes.NewReader(raw), int64(size))
	s.check(err)
	stored := time.Now()
	if err := os.Chtimes(filepath.Join(s.dir, "blobs", string(ref[:2]), string(ref)), stored, stored); !os.IsNotExist(err) {
		s.check(err)
	}
	time.Sleep(time.Millisecond)
	return ref
}

func clipPlace(n int) files.Place { return files.Place{Area: files.Input, Name: fmt.Sprint(n, ".mov")} }

// upload stores clips from..to-1 as Ann's uploads.
func (s *server) upload(from, to int) (refs []cluster.Ref) {
	s.t.Helper()
	for n := from; n < to; n++ {
		ref := s.store(n, clipSize)
		s.c.Commit(s.Node, &files.PutInput{User: "ann", Place: clipPlace(n), Ref: ref, Size: clipSize})
		refs = append(refs, ref)
	}
	return refs
}

// layout shows each blob as L if it is on the disk, otherwise as a dash.
func (s *server) layout(refs []cluster.Ref) (out string) {
	for _, ref := range refs {
		if _, here := s.Blobs.Has(s.t.Context(), ref); here {
			out += "L"
		} else {
			out += "-"
		}
	}
	return out
}

// settle lets 30 seconds of virtual time pass, after which the service has nothing left to do.
func settle() { time.Sleep(30 * time.Second) }

func (s *server) expectLayout(refs []cluster.Ref, want string) {
	s.t.Helper()
	settle()
	if got := s.layout(refs); got != want {
		s.t.Fatalf("%s stores %s, want %s; status %+v", s.Self.Name, got, want, s.Core.Offload.Status())
	}
	if n := s.Core.Mirror.Missing(); n != 0 {
		s.t.Fatalf("%s reports %d missing files", s.Self.Name, n)
	}
}

func (s *server) expectIntact(refs []cluster.Ref) {
	s.t.Helper()
	for _, ref := range refs {
		raw, err := readBlob(s.t.Context(), s.Store(), ref)
		sum := sha256.Sum256(raw)
		if size, ok := s.Store().Has(s.t.Context(), ref); err != nil || hex.EncodeToString(sum[:]) != string(ref) || !ok || size != int64(len(raw)) {
			s.t.Fatalf("%s read %d bytes of %s (Has: %d, %v): %v", s.Self.Name, len(raw), ref.Short(), size, ok, err)
		}
	}
}

// noLeader is the proposer of a server that is cut off.
type noLeader struct{}

func (noLeader) Propose(context.Context, ...cluster.Command) (cluster.Outcome, error) {
	return cluster.Outcome{}, cluster.Errorf(cluster.NoLeader, "no leader")
}
