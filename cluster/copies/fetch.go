package copies

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// fetching is the way of one blob into a store.
type fetching struct {
	c     carrier
	to    *blob.Dir
	part  *blob.Partial
	ref   cluster.Ref
	lease jobs.Lease
	wrong map[cluster.NodeID]bool // sent a chunk that is not what the list says
	false map[cluster.NodeID]bool // gave a list that was false, or that nobody could serve
	giver cluster.NodeID          // of the list that is gone by
}

// fetch copies a blob from those that keep it into a store, which checks its
// digest before it gets its name. What comes of a large one is kept, whoever it
// came from: the next source, or the next call, goes on from there.
func (c carrier) fetch(ctx context.Context, to *blob.Dir, from []cluster.NodeID, ref cluster.Ref, l jobs.Lease) error {
	part, err := to.Partial(ctx, ref)
	if err != nil {
		return err
	}
	defer part.Close()
	if _, here := to.Has(ctx, ref); here {
		return nil // somebody else has fetched it meanwhile
	}
	f := &fetching{c: c, to: to, part: part, ref: ref, lease: l, wrong: map[cluster.NodeID]bool{}, false: map[cluster.NodeID]bool{}}
	err = errAway
	for again := true; again; {
		again = false
		for _, node := range from {
		sources:
			for tail := true; tail && !f.wrong[node] && !f.false[node]; {
				had := part.Size()
				ferr := f.from(ctx, node)
				switch code := cluster.CodeOf(ferr); {
				case ferr == nil:
					f.done()
					return nil
				case code == cluster.NoSpace:
					return ferr // no other source makes room here
				case ctx.Err() != nil:
					return context.Cause(ctx)
				case errors.Is(ferr, blob.ErrLost):
					err = blob.ErrLost
					break sources
				case code == cluster.NotFound:
					break sources // not there: what another says of it counts
				}
				err = f.judge(node, ferr)
				tail = errors.Is(ferr, blob.ErrTail)
				again = again || errors.Is(ferr, blob.ErrList) || part.Size() >= had+blob.Chunk
			}
		}
		if !again {
			again = f.doubt()
		}
	}
	return err
}

// judge says what is wrong with a source, and whose fault that is.
func (f *fetching) judge(node cluster.NodeID, err error) error {
	log := f.c.log.With("ref", f.ref.Short(), "node", node, "bytes_here", f.part.Size())
	switch {
	case errors.Is(err, blob.ErrTail):
		log.Warn("a previously downloaded chunk is corrupt; downloading it again")
	case errors.Is(err, blob.ErrChunk) && node == f.giver:
		f.wrong[node] = true
		err = f.accuse(node, "a chunk it sent does not match its own chunk list")
	case errors.Is(err, blob.ErrChunk): // who of the two is right is known when the whole is
		f.wrong[node] = true
		err = cluster.Errorf(cluster.Internal, "machine %s or machine %s has a corrupt copy of file %s: a chunk from one does not match the other's chunk list", node, f.giver, f.ref.Short())
		log.Warn("a downloaded chunk does not match the chunk list from a different machine; trying other machines", "lists", f.giver)
	case errors.Is(err, blob.ErrList):
		f.false[f.giver] = true
		clear(f.wrong) // that they do not agree with it says nothing against them
		err = f.accuse(f.giver, "its chunk list does not match the file's checksum")
	default:
		log.Info("could not download a file from this peer; will retry or use another machine", "err", err)
		err = fmt.Errorf("could not download a file from %s: %w", node, err)
	}
	return err
}

// accuse names a node that lies, or whose disk does.
func (f *fetching) accuse(node cluster.NodeID, why string) error {
	f.c.log.Error("another machine has a corrupt copy of a file; trying other machines", "ref", f.ref.Short(), "node", node, "why", why)
	return cluster.Errorf(cluster.Internal, "machine %s has a corrupt copy of file %s: %s", node, f.ref.Short(), why)
}

// done names those that a list disagreed with which has turned out to be true.
func (f *fetching) done() {
	for node := range f.wrong {
		if node != f.giver {
			_ = f.accuse(node, "a chunk failed its checksum")
		}
	}
}

// doubt drops a list by which somebody's part was wrong and nobody's was right:
// another is asked for.
func (f *fetching) doubt() bool {
	if len(f.wrong) == 0 || f.false[f.giver] {
		return false
	}
	f.c.log.Warn("no online machine has chunks that match the chunk list; requesting another list", "ref", f.ref.Short(), "node", f.giver)
	f.false[f.giver] = true
	clear(f.wrong)
	return f.part.Drop() == nil
}

// from fetches what is missing from one node.
func (f *fetching) from(ctx context.Context, node cluster.NodeID) error {
	if f.part.Chunks().Size == 0 {
		whole, err := f.list(ctx, node)
		if err != nil || whole {
			return err
		}
	}
	f.giver = f.part.Chunks().From
	if f.part.Size() == f.part.Chunks().Size {
		return f.part.Take(ctx, nil)
	}
	r, body, err := f.c.get(ctx, node, f.ref, f.lease, "from", strconv.FormatInt(f.part.Size(), 10))
	if err != nil {
		return err
	}
	if r.StatusCode != http.StatusPartialContent {
		return errors.Join(cluster.Errorf(cluster.Unavailable, "machine %s runs an older version that cannot send part of a file", node), body.Close())
	}
	err = f.part.Take(ctx, body)
	if cerr := body.Close(); err == nil {
		err = cerr
	}
	return err
}

// list asks a node for the list of a blob's chunks. A small blob comes itself.
func (f *fetching) list(ctx context.Context, node cluster.NodeID) (whole bool, err error) {
	r, body, err := f.c.get(ctx, node, f.ref, f.lease, "list", "1")
	if err != nil {
		return false, err
	}
	defer body.Close()
	if r.Header.Get(sizeHeader) == "" {
		got, _, err := f.to.Put(ctx, body, r.ContentLength)
		if err == nil && got != f.ref {
			err = cluster.Errorf(cluster.Internal, "machine %s has a corrupt copy of file %s", node, f.ref.Short())
		}
		return err == nil, err
	}
	size, err := strconv.ParseInt(r.Header.Get(sizeHeader), 10, 64)
	if err != nil || blob.SumBytes(size) == 0 {
		return false, cluster.Errorf(cluster.Internal, "machine %s reported an invalid size for file %s: %.20q", node, f.ref.Short(), r.Header.Get(sizeHeader))
	}
	sums := make([]byte, blob.SumBytes(size))
	if _, err := io.ReadFull(body, sums); err != nil {
		if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
			err = cluster.Errorf(cluster.Unavailable, "machine %s did not send the chunk list for file %s", node, f.ref.Short())
		}
		return false, err
	}
	return false, f.part.Adopt(ctx, blob.Chunks{Size: size, Sums: sums, From: node})
}
