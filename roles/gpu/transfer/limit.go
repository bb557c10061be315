package transfer

import (
	"context"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// MachineUploads is how many results all of a machine's workers may store at the same time. A
// server refuses a machine that has too many requests open, including those that renew its leases.
const MachineUploads = 2 * uploadsAtOnce

// LimitedDepot is a Depot whose Keep and Kept each wait for a slot.
type LimitedDepot struct {
	Depot
	Slots chan struct{} // shared by the machine's workers; its capacity is the limit
}

// Keep stores a blob once a slot is free.
func (d LimitedDepot) Keep(ctx context.Context, l jobs.Lease, ref cluster.Ref) error {
	if !d.acquire(ctx) {
		return context.Cause(ctx)
	}
	defer d.release()
	return d.Depot.Keep(ctx, l, ref)
}

// Kept asks about a blob once a slot is free.
func (d LimitedDepot) Kept(ctx context.Context, l jobs.Lease, ref cluster.Ref) (int64, bool) {
	if !d.acquire(ctx) {
		return 0, false
	}
	defer d.release()
	return d.Depot.Kept(ctx, l, ref)
}

func (d LimitedDepot) acquire(ctx context.Context) bool {
	select {
	case d.Slots <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (d LimitedDepot) release() { <-d.Slots }
