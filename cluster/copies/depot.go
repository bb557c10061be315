package copies

import (
	"context"
	"log/slog"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/peer"
)

// Holders are the nodes that keep blobs for this one, the preferred one first.
type Holders func() []cluster.NodeID

// errAway is not NotFound: the table names the blob, so some machine has it.
var errAway = cluster.Errorf(cluster.Unavailable, "this file is stored on a machine that is offline; it will be available when that machine is back online")

// Depot brings bytes between a node whose disk does not count and those that
// keep them. It is the gpu role's Depot.
type Depot struct {
	Client  *peer.Client
	Local   *blob.Dir
	Holders Holders
	Logger  *slog.Logger // nil: what other machines do wrong is not logged
}

func (d *Depot) carrier() carrier {
	if d.Logger == nil {
		return carrier{d.Client, slog.New(slog.DiscardHandler)}
	}
	return carrier{d.Client, d.Logger.With("component", "copies")}
}

var errNoHolder = cluster.Errorf(cluster.Unavailable, "no storage server is responding; the result is being held on the GPU machine")

// Keep copies a blob to the first holder that takes it, then to a second one
// if it answers, and drops it here. It returns without error only when a
// holder has named it by its digest.
func (d *Depot) Keep(ctx context.Context, l jobs.Lease, ref cluster.Ref) error {
	f, err := d.Local.Open(ctx, ref)
	if err != nil {
		if _, kept := d.Kept(ctx, l, ref); kept {
			return nil // it was kept before, and dropped here
		}
		return err
	}
	defer f.Close()
	var list blob.Chunks
	if blob.SumBytes(f.Size()) > 0 {
		if list, err = d.Local.Chunks(ctx, ref, nil); err != nil {
			return err
		}
	}
	err = errNoHolder
	copies, full := 0, error(nil)
	for _, node := range d.Holders() {
		if copies == 2 || ctx.Err() != nil {
			break
		}
		got, serr := d.carrier().send(ctx, node, ref, f, list, l)
		switch code := cluster.CodeOf(serr); {
		case serr == nil && got == ref:
			copies++
		case serr == nil:
			err = cluster.Errorf(cluster.Unavailable, "the data stored by machine %s does not match what was sent", node)
		case code == cluster.Stale && copies == 0, code == cluster.NotFound && copies == 0, code == cluster.Forbidden && copies == 0:
			err = serr // the job may not be ours any more; another holder may know better
		case code == cluster.NoSpace:
			full = serr
		}
	}
	switch {
	case copies > 0:
		return d.Local.Remove(ref)
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case full != nil:
		return full
	}
	return err
}

// Fetch brings a blob here from a holder.
func (d *Depot) Fetch(ctx context.Context, l jobs.Lease, ref cluster.Ref) error {
	f, err := d.Local.Open(ctx, ref)
	if err == nil {
		return f.Close()
	}
	if code := cluster.CodeOf(err); code != cluster.NotFound && code != cluster.Internal {
		return err
	}
	return d.carrier().fetch(ctx, d.Local, d.Holders(), ref, l)
}

// Kept reports whether a holder has a blob.
func (d *Depot) Kept(ctx context.Context, l jobs.Lease, ref cluster.Ref) (int64, bool) {
	for _, node := range d.Holders() {
		if size, err := d.carrier().size(ctx, node, ref, l); err == nil {
			return size, true
		}
	}
	return 0, false
}
