package copies

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
)

// The next holder is tried as well when the current one takes less than minProgress bytes,
// and answers nothing, in hedgeAfter.
const (
	hedgeAfter  = time.Second
	minProgress = 64 << 10
)

// progress counts the bytes that a holder has taken from all of a Depot's transfers, since one
// of many that share a link is slow through no fault of the holder.
func (d *Depot) progress(node cluster.NodeID) *atomic.Int64 {
	entry, _ := d.taken.LoadOrStore(node, new(atomic.Int64))
	count, _ := entry.(*atomic.Int64) // the map holds nothing else
	return count
}

// hedge calls try for the first want holders, and for one more whenever a call fails or the newest
// stalls. It returns how many calls succeeded, and the errors of those that failed. Once want have
// succeeded, it cancels the others and waits for them.
func (d *Depot) hedge(ctx context.Context, holders []cluster.NodeID, want int, try func(context.Context, cluster.NodeID) error) (succeeded int, failures []error) {
	var calls sync.WaitGroup
	defer calls.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results, stall := make(chan error, len(holders)), time.NewTicker(hedgeAfter)
	defer stall.Stop()
	var started int
	var before int64 // the newest holder's progress at the last check
	startNext := func() {
		if started == len(holders) || ctx.Err() != nil {
			return
		}
		node := holders[started]
		started, before = started+1, d.progress(node).Load()
		stall.Reset(hedgeAfter)
		calls.Go(func() { results <- try(ctx, node) })
	}
	for range want {
		startNext()
	}
	for succeeded < want && succeeded+len(failures) < started {
		select {
		case err := <-results:
			if err != nil {
				failures = append(failures, err)
				startNext()
			} else {
				succeeded++
			}
		case <-stall.C:
			now := d.progress(holders[started-1]).Load()
			stalled := now-before < minProgress
			if before = now; stalled {
				startNext()
			}
		}
	}
	return succeeded, failures
}

// countedFile adds the bytes that are read from a file to a holder's progress.
type countedFile struct {
	blob.File
	count *atomic.Int64
}

func (f countedFile) ReadAt(p []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(p, at)
	f.count.Add(int64(n))
	return n, err
}
