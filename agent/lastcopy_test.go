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
