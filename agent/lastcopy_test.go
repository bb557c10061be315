package agent

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/state"
)

// namedBucket only tells its identity.
type namedBucket struct {
	node.Bucket
	id string
}

func (namedBucket) HasBucket() bool { return true }

func (b namedBucket) StoreID(context.Context) (string, error) { return b.id, nil }

func TestOffloadedFilesNeedAServerThatReachesTheirBucket(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		ctx := context.Background()
		a := s.start("a", "queue,gateway")
		s.settled(1, 1)
		b := s.start("b", "queue,gateway")
		s.settled(1, 2)
		s.until("the current data format", time.Minute, func() bool { return a.Core.Machine.Level() == state.Level })
		ref := cluster.Ref(strings.Repeat("ef", 32))
		if _, err := a.Core.Propose.Propose(ctx,
			&files.PutInput{User: "ann", Place: files.Place{Area: files.Input, Name: "a.mov"}, Ref: ref, Size: 1},
			&state.PutOffloaded{Files: []state.OffloadedFile{{Ref: ref, Size: 1, Store: "r2"}}},
		); err != nil {
			t.Fatal(err)
		}
		a.Core.UseBucket(namedBucket{id: "r2"})
		b.Core.UseBucket(namedBucket{id: "another"})
		if err := a.Leave(ctx, "test"); cluster.CodeOf(err) != cluster.Conflict || !strings.Contains(err.Error(), "The backup bucket has 1 of them") {
			t.Fatalf("leaving as the only server with the bucket: %v", err)
		}
		b.Core.UseBucket(namedBucket{id: "r2"})
		if err := a.Leave(ctx, "test"); err != nil {
			t.Errorf("leaving once another server has the bucket: %v", err)
		}
	})
}

// storeInput uploads a file whose content is its name.
func (n *testNode) storeInput(s *shop, name string) cluster.Ref {
	ref, size, err := n.Blobs.Put(s.t.Context(), strings.NewReader(name), -1)
	if err == nil {
		err = cluster.Commit(s.t.Context(), n.Core.Propose, &files.PutInput{User: "ann", Place: files.Place{Area: files.Input, Name: name}, Ref: ref, Size: size})
	}
	if err != nil {
		s.t.Fatal(err)
	}
	return ref
}

func TestTwoServersCannotLeaveOnEachOthersCopies(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		ctx := s.t.Context()
		s.start("queue", "queue")
		s.settled(1, 1)
		a, b := s.start("a", "gateway"), s.start("b", "gateway")
		s.settled(1, 3)
		ref := a.storeInput(s, "clip")
		s.until("both servers to have the file", time.Minute, func() bool { _, ok := b.Blobs.Has(ctx, ref); return ok })
		ended := make(chan error)
		for _, n := range []*testNode{a, b} {
			go func() { ended <- n.Leave(ctx, "test") }()
		}
		first, second := <-ended, <-ended
		if first == nil && second == nil {
			s.t.Fatal("both servers left")
		}
		for _, err := range []error{first, second} {
			if err != nil && !strings.Contains(err.Error(), "the only copy of 1 file") {
				s.t.Error(err)
			}
		}
		if first != nil && second != nil { // each saw the other leaving
			if err := a.Leave(ctx, "test"); err != nil {
				s.t.Errorf("leaving alone: %v", err)
			}
		}
	})
}

func TestLeaveIsUndoneForAFileThatIsRecordedMeanwhile(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		ctx := s.t.Context()
		a := s.start("a", "queue,gateway")
		s.settled(1, 1)
		b := s.start("b", "queue")
		s.settled(1, 2)
		hasLeft := func(seenBy *testNode) bool { row, _ := seenBy.Core.Machine.Node(a.Self.ID); return row.Left > 0 }
		ref, size, err := a.Blobs.Put(ctx, strings.NewReader("early"), -1)
		if err != nil {
			s.t.Fatal(err)
		}
		w := a.Core.Machine.Watch()
		defer w.Close()
		ended := make(chan error, 1)
		go func() { ended <- a.Leave(ctx, "test") }()
		waiting, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		for !hasLeft(a) {
			if _, err := w.Next(waiting); err != nil {
				s.t.Fatal("the leave never began")
			}
		}
		if _, _, err := a.Blobs.Put(ctx, strings.NewReader("late"), -1); cluster.CodeOf(err) != cluster.Unavailable || a.Blobs.Renew(ref) {
			s.t.Errorf("a leaving server accepted a file: %v", err)
		}
		if err := cluster.Commit(ctx, a.Core.Propose, &files.PutInput{User: "ann", Place: files.Place{Area: files.Input, Name: "early"}, Ref: ref, Size: size}); err != nil {
			s.t.Fatal(err)
		}
		if err := <-ended; err == nil || !strings.Contains(err.Error(), "the only copy of 1 file") {
			s.t.Fatalf("leaving with an only copy: %v", err)
		}
		s.until("the server to be back", time.Minute, func() bool { return !hasLeft(a) && !hasLeft(b) })
		s.settled(1, 2)
		a.storeInput(s, "afterwards")
	})
}
