package peer

import (
	"context"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/ahelme/comfyume/cluster"
)

// What one machine that only runs jobs may take of this node at a time. One with
// thirty workers and short jobs stays far below; one that floods waits for its own
// requests, and is refused when that is too long. Others do not notice.
const (
	maxOpen     = 8 * MaxWorkers // requests, polls among them
	maxHeavy    = 8              // of those that are read now: each may have maxRequest bytes
	everySecond = 500            // requests
	atOnce      = 1000
	waitAtMost  = 2 * time.Second

	entriesEvery  = time.Second // changes of its rows in the table
	entriesAtOnce = 4 * MaxWorkers
)

// allowances are those of all such machines.
type allowances struct {
	mu sync.Mutex
	of map[cluster.NodeID]*allowance
}

type allowance struct {
	pace  *rate.Limiter
	enter *rate.Limiter
	heavy chan struct{}
	mu    sync.Mutex
	open  int
}

var errFlood = cluster.Errorf(cluster.Quota, "too many requests from one GPU machine; try again in a moment")

// begin lets a machine ask, after a while if it asks much. end must be called.
func (a *allowances) begin(ctx context.Context, id cluster.NodeID) (mine *allowance, end func(), err error) {
	a.mu.Lock()
	if a.of == nil {
		a.of = map[cluster.NodeID]*allowance{}
	}
	mine = a.of[id]
	if mine == nil {
		mine = &allowance{pace: rate.NewLimiter(everySecond, atOnce), enter: rate.NewLimiter(rate.Every(entriesEvery), entriesAtOnce), heavy: make(chan struct{}, maxHeavy)}
		a.of[id] = mine
	}
	a.mu.Unlock()
	mine.mu.Lock()
	full := mine.open >= maxOpen
	if !full {
		mine.open++
	}
	mine.mu.Unlock()
	if full {
		return nil, nil, errFlood
	}
	end = func() { mine.mu.Lock(); defer mine.mu.Unlock(); mine.open-- }
	wait, cancel := context.WithTimeout(ctx, waitAtMost)
	defer cancel()
	if mine.pace.Wait(wait) != nil {
		end()
		return nil, nil, errFlood
	}
	return mine, end, nil
}

// read lets few of a machine's requests be read at the same time.
func (a *allowance) read(ctx context.Context, do func() error) error {
	if a == nil {
		return do()
	}
	select {
	case a.heavy <- struct{}{}:
		defer func() { <-a.heavy }()
		return do()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (a *allowance) mayEnter() bool { return a == nil || a.enter.Allow() }

type allowanceKey struct{}

// allowanceOf is that of whoever asks in this context; nil is without bounds.
func allowanceOf(ctx context.Context) *allowance {
	a, _ := ctx.Value(allowanceKey{}).(*allowance)
	return a
}
