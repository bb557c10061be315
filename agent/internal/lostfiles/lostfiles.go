// Package lostfiles marks the files that nobody has as lost, and clears the mark when a copy
// reappears. A server or backup target that doesn't answer always counts as having a copy.
package lostfiles

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
)

const (
	checkEvery = 2 * time.Second
	// searchEvery is also how long a file must have been missing, so that copies in progress aren't searched for.
	searchEvery   = 15 * time.Second
	searchTimeout = 2 * time.Minute
	batchSize     = 200
)

// verbLacking asks a server which of some blobs are neither on its disk nor in its backups.
const verbLacking peer.Verb = "lacking"

// Backups is a server's backup targets. backups.Manager implements it.
type Backups interface {
	// Lacking returns the blobs that no target has. It fails unless every target answers.
	Lacking(ctx context.Context, refs []cluster.Ref) ([]cluster.Ref, error)
	// MissingOffloaded returns the offloaded blobs that the last backup couldn't read in their own bucket.
	MissingOffloaded(ctx context.Context) []state.OffloadedFile
}

// Tracker runs on every server that stores files.
type Tracker struct {
	Node    *node.Node
	Backups Backups
	Logger  *slog.Logger

	suspects map[cluster.Ref]bool // missing at the last search
}

// Serve answers the trackers of all servers, including this one.
func (t *Tracker) Serve() {
	peer.Handle(t.Node.Server, verbLacking, peer.CoreOnly, func(ctx context.Context, _ peer.Who, refs []cluster.Ref) ([]cluster.Ref, error) {
		refs = slices.DeleteFunc(refs, func(ref cluster.Ref) bool { return !ref.Valid() || t.Node.Blobs.BringBack(ref) })
		return t.Backups.Lacking(ctx, refs)
	})
}

// Run keeps the marks up to date until ctx ends.
func (t *Tracker) Run(ctx context.Context) error {
	var searched time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(checkEvery):
		}
		err := t.clearMarks(ctx, func(ref cluster.Ref) bool { _, has := t.Node.Store().Has(ctx, ref); return has })
		if time.Since(searched) >= searchEvery {
			err = errors.Join(err, t.clearUnused(ctx), t.search(ctx))
			searched = time.Now()
		}
		if err != nil {
			t.Logger.Debug("could not check for lost files; will retry", "err", err)
		}
	}
}

func (t *Tracker) clearMarks(ctx context.Context, obsolete func(cluster.Ref) bool) error {
	var refs []cluster.Ref
	for ref := range t.Node.LostFiles() {
		if len(refs) < batchSize && obsolete(ref) {
			refs = append(refs, ref)
		}
	}
	if len(refs) == 0 {
		return nil
	}
	return cluster.Commit(ctx, t.Node.Core.Propose, &state.MarkLost{Clear: refs})
}

func (t *Tracker) clearUnused(ctx context.Context) error {
	if len(t.Node.LostFiles()) == 0 {
		return nil
	}
	used := t.used()
	return t.clearMarks(ctx, func(ref cluster.Ref) bool { return !used[ref] })
}

func (t *Tracker) used() map[cluster.Ref]bool {
	used := map[cluster.Ref]bool{}
	for _, ref := range t.Node.Core.Machine.Refs(cluster.Change{Tables: map[string]uint64{"all": 1}}) {
		used[ref] = true
	}
	return used
}

// search asks about the files that were also missing last time.
func (t *Tracker) search(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	missing, offloaded := t.Node.Core.Mirror.Wanted(), map[cluster.Ref]state.OffloadedFile{}
	for _, f := range t.Backups.MissingOffloaded(ctx) {
		missing, offloaded[f.Ref] = append(missing, f.Ref), f
	}
	earlier := t.suspects
	t.suspects = map[cluster.Ref]bool{}
	for _, ref := range missing {
		t.suspects[ref] = true
	}
	if len(missing) == 0 || t.Node.Core.Machine.Permits(state.MarkLost{}.Kind()) != nil {
		return nil //nolint:nilerr // Older servers can't store the mark.
	}
	used := t.used()
	missing = slices.DeleteFunc(missing, func(ref cluster.Ref) bool { return !earlier[ref] || !used[ref] })
	for batch := range slices.Chunk(missing, batchSize) {
		// A batch without losses means that the mirror is still copying, which narrows the next search.
		if marked, err := t.mark(ctx, batch, offloaded); err != nil || !marked {
			return err
		}
	}
	return nil
}

// holders returns the servers that store files and haven't been removed.
func (t *Tracker) holders() (ids []cluster.NodeID) {
	for _, n := range t.Node.Core.Machine.Nodes() {
		if n.ID != t.Node.Self.ID && n.Left == 0 && n.Core() && (n.HasRole(cluster.Gateway) || n.HasRole(cluster.Backup)) {
			ids = append(ids, n.ID)
		}
	}
	return append(ids, t.Node.Self.ID)
}

// mark marks those of the blobs that every holder lacks.
func (t *Tracker) mark(ctx context.Context, refs []cluster.Ref, offloaded map[cluster.Ref]state.OffloadedFile) (marked bool, _ error) {
	core, holders := t.Node.Core, t.holders()
	if slices.ContainsFunc(holders, func(id cluster.NodeID) bool { return !t.Node.Here(id) }) {
		return false, nil
	}
	for _, id := range holders {
		var lacking []cluster.Ref
		if err := t.Node.Client.Call(ctx, id, verbLacking, refs, &lacking); err != nil || len(lacking) == 0 {
			return false, err
		}
		refs = lacking
	}
	// A server that is behind may not know of every holder, or of a file that was just offloaded.
	if err := core.CaughtUp(ctx); err != nil || !slices.Equal(holders, t.holders()) {
		return false, err
	}
	var lost state.MarkLost
	var forget state.ForgetOffloaded // so that mirrors search for these as for any other lost file
	for _, ref := range refs {
		if record, inBucket := core.Machine.Offloaded(ref); record == offloaded[ref] {
			if lost.Lost = append(lost.Lost, ref); inBucket {
				forget.Files = append(forget.Files, record)
			}
		}
	}
	if _, err := core.Propose.Propose(ctx, &forget, &lost); err != nil {
		return false, err
	}
	t.Logger.Warn("marked files as lost: no server or backup has a copy", "files", len(lost.Lost))
	return true, nil
}
