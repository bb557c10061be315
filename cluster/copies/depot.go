package copies

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/peer"
)

// Holders are the nodes that keep blobs for this one, the preferred one first.
type Holders func() []cluster.NodeID

// errAway is not NotFound: the table names the blob, and it is not marked as lost.
var errAway = cluster.Errorf(cluster.Unavailable, "no online server has this file; it may be on a machine that is offline")

// Depot brings bytes between a node whose disk does not count and those that
// keep them. It is the gpu role's Depot.
type Depot struct {
	Client  *peer.Client
	Local   *blob.Dir
	Holders Holders
	Logger  *slog.Logger // nil: what other machines do wrong is not logged
	// Acks is how many holders Keep waits for, if there are that many; 0 means one.
	Acks int
	// HasHolders reports whether the workshop has at least n holders besides this node, online or
	// not. With nil, only those that are online count.
	HasHolders func(n int) bool
	// FindHolders is Holders for Replicate, which must not mistake a failed search for there
	// being none. Nil means Holders.
	FindHolders func() ([]cluster.NodeID, error)

	taken     sync.Map // see progress
	confirmed sync.Map // when each blobCopy that waits for a second one was made, so that it is not sent again
	waiting   sync.Map // the blobCopy, without a node, of each blob that waits for a second one
}

// confirmedFor is well under the day after which a holder deletes a blob that no row names.
const confirmedFor = time.Hour

// AwaitsSecondCopy reports whether a job is waiting because a second holder has not taken its blob.
func (d *Depot) AwaitsSecondCopy() bool {
	for range d.waiting.Range {
		return true
	}
	return false
}

// noteWait records how a try ended, for AwaitsSecondCopy, and returns its error.
func (d *Depot) noteWait(ctx context.Context, l jobs.Lease, ref cluster.Ref, err error) error {
	key := blobCopy{lease: l, ref: ref}
	if !errors.Is(err, errOneCopy) || l == (jobs.Lease{}) {
		d.waiting.Delete(key)
	} else if _, known := d.waiting.LoadOrStore(key, true); !known {
		context.AfterFunc(ctx, func() { d.waiting.Delete(key) })
	}
	return err
}

// required is how many of want copies to wait for. Holders that are offline count only for a job's
// blobs, so that a worker can still register.
func (d *Depot) required(l jobs.Lease, online, want int) int {
	if online < want && l != (jobs.Lease{}) && d.HasHolders != nil && d.HasHolders(want) {
		return want
	}
	return min(want, online)
}

func (d *Depot) carrier() carrier {
	if d.Logger == nil {
		return carrier{d.Client, slog.New(slog.DiscardHandler)}
	}
	return carrier{d.Client, d.Logger.With("component", "copies")}
}

var errNoHolder = cluster.Errorf(cluster.Unavailable, "no storage server is responding; the result is being held on the GPU machine")

var errOneCopy = cluster.Errorf(cluster.Unavailable, "the result is waiting for a second storage server because --blob-ack=2 is set")

// Keep copies a blob to the first holder that takes it and drops it here. It returns without error
// only when a holder has named it by its digest. The other holders mirror it once a row names it.
func (d *Depot) Keep(ctx context.Context, l jobs.Lease, ref cluster.Ref) error {
	f, err := d.Local.Open(ctx, ref)
	if err != nil {
		if _, kept := d.Kept(ctx, l, ref); kept {
			return nil // it was kept before, and dropped here
		}
		return err
	}
	defer f.Close()
	holders := d.Holders()
	want := max(1, d.required(l, len(holders), d.Acks))
	if err := d.noteWait(ctx, l, ref, d.send(ctx, l, ref, f, holders, want)); err != nil {
		return err
	}
	return d.Local.Remove(ref)
}

// Replicate copies a blob to one other holder, if the workshop has one, and leaves it here. It is for a
// node that is a holder itself.
func (d *Depot) Replicate(ctx context.Context, l jobs.Lease, ref cluster.Ref) error {
	return d.noteWait(ctx, l, ref, d.replicate(ctx, l, ref))
}

func (d *Depot) replicate(ctx context.Context, l jobs.Lease, ref cluster.Ref) error {
	find := d.FindHolders
	if find == nil {
		find = func() ([]cluster.NodeID, error) { return d.Holders(), nil }
	}
	holders, err := find()
	if err != nil {
		return fmt.Errorf("%w: %s", errOneCopy, err.Error())
	}
	f, err := d.Local.Open(ctx, ref) // After a long wait, it may be gone.
	if err != nil {
		return err
	}
	defer f.Close()
	if d.required(l, len(holders), 1) == 0 {
		return nil
	}
	if err = d.send(ctx, l, ref, f, holders, 1); errors.Is(err, errNoHolder) {
		return errOneCopy // The first copy is here.
	}
	return err
}

// send returns when want of the holders have a blob. If there are fewer, it sends to those and fails.
func (d *Depot) send(ctx context.Context, l jobs.Lease, ref cluster.Ref, f blob.File, holders []cluster.NodeID, want int) (err error) {
	var list blob.Chunks
	if blob.SumBytes(f.Size()) > 0 {
		if list, err = d.Local.Chunks(ctx, ref, nil); err != nil {
			return err
		}
	}
	var sent atomic.Bool
	copies, failures := d.hedge(ctx, holders, want, func(ctx context.Context, node cluster.NodeID) error {
		entry, _ := d.confirmed.Load(blobCopy{l, ref, node})
		if at, confirmed := entry.(time.Time); confirmed && time.Since(at) < confirmedFor {
			return nil
		}
		got, err := d.carrier().send(ctx, node, ref, countedFile{f, d.progress(node)}, list, l)
		if err != nil {
			return err
		}
		if got != ref {
			return mismatchError{cluster.Errorf(cluster.Unavailable, "the data stored by machine %s does not match what was sent", node)}
		}
		d.progress(node).Add(minProgress)
		d.confirmed.Store(blobCopy{l, ref, node}, time.Now())
		sent.Store(true)
		return nil
	})
	switch {
	case copies == want:
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	default:
		err = explain(copies, failures)
	}
	forget := func() {
		for _, node := range holders {
			d.confirmed.Delete(blobCopy{l, ref, node})
		}
	}
	switch {
	case !errors.Is(err, errOneCopy):
		forget()
	case sent.Load():
		context.AfterFunc(ctx, forget) // The attempt may end before it tries again.
	}
	return err
}

// blobCopy is a holder's confirmation. It counts only for its lease: a holder may delete the blobs
// of an attempt that has ended.
type blobCopy struct {
	lease jobs.Lease
	ref   cluster.Ref
	node  cluster.NodeID
}

// mismatchError says that a holder stored other bytes than were sent.
type mismatchError struct{ error }

func (e mismatchError) Unwrap() error { return e.error }

// explain chooses the error to report when too few holders took a blob.
func explain(copies int, failures []error) error {
	err := error(errNoHolder)
	for _, failure := range failures {
		switch code := cluster.CodeOf(failure); {
		case code == cluster.NoSpace:
			return failure
		case code == cluster.Stale, code == cluster.NotFound, code == cluster.Forbidden, errors.As(failure, new(mismatchError)):
			err = failure
		}
	}
	if copies > 0 { // The lease is valid, whatever a holder that lags behind says.
		return errOneCopy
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
	var size atomic.Int64
	found, _ := d.hedge(ctx, d.Holders(), 1, func(ctx context.Context, node cluster.NodeID) error {
		n, err := d.carrier().size(ctx, node, ref, l)
		if err == nil {
			size.Store(n)
		}
		return err
	})
	return size.Load(), found > 0
}
