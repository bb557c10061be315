package transfer

import (
	"context"
	"io"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// AwaitSpace calls store, and repeats it for as long as a disk is too full.
type AwaitSpace func(ctx context.Context, store func() error) error

// WaitForSpace makes the job's results wait instead of failing when this machine's disk (local) or
// the servers' disks (remote) are full. Posters and proxies never wait. Call it once, before any transfer.
func (c *Carrier) WaitForSpace(local, remote AwaitSpace) {
	c.Blobs, c.Depot = waitingStore{c.Blobs, local}, waitingDepot{c.Depot, remote}
}

// direct returns the store and the depot that report a full disk immediately.
func (c *Carrier) direct() (blob.Store, Depot) {
	store, waits := c.Blobs.(waitingStore)
	depot, _ := c.Depot.(waitingDepot)
	if !waits {
		return c.Blobs, c.Depot
	}
	return store.Store, depot.Depot
}

// awaitLocalSpace is for content that store must open again for each try.
func (c *Carrier) awaitLocalSpace(ctx context.Context, store func() error) error {
	if s, waits := c.Blobs.(waitingStore); waits {
		return s.await(ctx, store)
	}
	return store()
}

type waitingStore struct {
	blob.Store
	await AwaitSpace
}

// Put waits for space if the content can be read again from its start.
func (s waitingStore) Put(ctx context.Context, r io.Reader, size int64) (ref blob.Ref, n int64, err error) {
	seeker, ok := r.(io.Seeker)
	if !ok {
		return s.Store.Put(ctx, r, size)
	}
	err = s.await(ctx, func() (err error) {
		if _, err = seeker.Seek(0, io.SeekStart); err == nil {
			ref, n, err = s.Store.Put(ctx, r, size)
		}
		return err
	})
	return ref, n, err
}

type waitingDepot struct {
	Depot
	await AwaitSpace
}

func (d waitingDepot) Keep(ctx context.Context, l jobs.Lease, ref cluster.Ref) error {
	return d.await(ctx, func() error { return d.Depot.Keep(ctx, l, ref) })
}
