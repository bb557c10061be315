package node

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/agent/internal/offload"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/copies"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/dustin/go-humanize/english"
	"golang.org/x/sync/errgroup"
)

// lookupWithin bounds the search of the backups, and each question about a server's bucket.
const lookupWithin = 10 * time.Second

// OnlyCopies describes the files that the workshop would lose access to without one server.
type OnlyCopies struct {
	Files int    `json:"files"`
	Text  string `json:"text"` // the count, what is known of backups, and how to keep the files
}

// CheckOnlyCopies returns an error if a server has the only copy of more files than the
// administrator has agreed to abandon.
func (s *Node) CheckOnlyCopies(ctx context.Context, server state.Node, abandoned int64) error {
	only, err := s.OnlyCopies(ctx, server)
	if err != nil || int64(only.Files) <= abandoned {
		return err
	}
	return cluster.Errorf(cluster.Conflict, "%s To remove it anyway, confirm the count: add --abandon-files=%d, or reopen the dashboard's dialog.", only.Text, only.Files)
}

// OnlyCopies asks the remaining servers about each file. What none of them confirms, counts. It
// must be called on a server.
func (s *Node) OnlyCopies(ctx context.Context, server state.Node) (OnlyCopies, error) {
	self := server.ID == s.Self.ID
	if !self && !server.HasRole(cluster.Gateway) && !server.HasRole(cluster.Backup) {
		return OnlyCopies{}, nil
	}
	var remaining []cluster.NodeID
	for _, n := range s.Core.Machine.Nodes() {
		if n.ID != server.ID && s.isOtherHolder(n) && !s.Gone(n.ID) && !s.isLeaving(ctx, n.ID) {
			remaining = append(remaining, n.ID)
		}
	}
	wanted := s.Core.irreplaceable()
	stranded := s.dropOffloaded(ctx, wanted, server.ID, remaining)
	only := slices.DeleteFunc(slices.Collect(maps.Keys(wanted)), func(ref cluster.Ref) bool {
		_, here := s.Blobs.Has(ctx, ref)
		if self { // whatever its roles are now
			return !here
		}
		return here && s.cfg.Keeps()
	})
	for _, id := range remaining {
		only = copies.Lacking(ctx, s.Client, id, only)
	}
	out := OnlyCopies{Files: len(only) + stranded}
	if out.Files == 0 {
		return out, context.Cause(ctx)
	}
	has, advice := "has", "To keep them, bring another server with the gateway or backup role online and wait until it has copied them."
	if !self {
		has, advice = "may have", "To keep them, bring it back online until another server has copied them."
	}
	out.Text = fmt.Sprintf("%s %s the only copy of %s (uploads, results, previews and job history). ", server.Name, has, english.Plural(out.Files, "file", "files"))
	if n := s.countBackedUp(ctx, only); n > 0 {
		out.Text += fmt.Sprintf("A backup has at least %d of them. ", n)
	}
	if stranded > 0 {
		out.Text += fmt.Sprintf("The backup bucket has %d of them, but no other online server can reach it: give one the same --backup-to setting. ", stranded)
	}
	out.Text += advice
	return out, context.Cause(ctx)
}

// verbLeaving asks a server whether it has begun to leave the workshop.
const verbLeaving peer.Verb = "leaving"

// isLeaving reports whether another server says that it is leaving. Older builds don't know the
// question, and a server that doesn't answer confirms no files either.
func (s *Node) isLeaving(ctx context.Context, id cluster.NodeID) (leaving bool) {
	ctx, cancel := context.WithTimeout(ctx, lookupWithin)
	defer cancel()
	return s.Client.Call(ctx, id, verbLeaving, struct{}{}, &leaving) == nil && leaving
}

// irreplaceable returns the blobs in use, except those that are already lost or that GPU machines send again.
func (c *Core) irreplaceable() map[cluster.Ref]bool {
	refs := c.named()
	maps.DeleteFunc(refs, func(ref cluster.Ref, _ bool) bool { return c.Machine.IsLost(ref) })
	for _, ref := range c.Machine.Refs(cluster.Change{Tables: map[string]uint64{"models": 1}}) {
		delete(refs, ref)
	}
	return refs
}

// dropOffloaded deletes the offloaded blobs from refs. It returns how many of them are in a bucket
// that only the departing server may be able to reach.
func (s *Node) dropOffloaded(ctx context.Context, refs map[cluster.Ref]bool, departing cluster.NodeID, remaining []cluster.NodeID) (stranded int) {
	offloaded := s.Core.Machine.OffloadedInUse()
	if len(offloaded) == 0 {
		return 0
	}
	if departing != s.Self.ID {
		remaining = append(slices.Clone(remaining), s.Self.ID)
	} else if !s.cfg.Keeps() {
		offloaded = nil // it serves no bucket, and has at most its own copies
	}
	reachable := map[string]bool{}
	for _, id := range remaining {
		asking, cancel := context.WithTimeout(ctx, lookupWithin)
		if store, err := (offload.Peer{Client: s.Client, Node: id}).StoreID(asking); err == nil {
			reachable[store] = true
		}
		cancel()
	}
	for _, f := range offloaded {
		delete(refs, f.Ref)
		if !reachable[f.Store] {
			stranded++
		}
	}
	return stranded
}

// countBackedUp returns how many of the blobs it finds in this server's backups within lookupWithin.
func (s *Node) countBackedUp(ctx context.Context, refs []cluster.Ref) int64 {
	ctx, cancel := context.WithTimeout(ctx, lookupWithin)
	defer cancel()
	var found atomic.Int64
	var group errgroup.Group
	group.SetLimit(16)
	for i := 0; i < len(refs) && s.Last != nil && ctx.Err() == nil; i++ {
		group.Go(func() error {
			if r, _, err := s.Last(ctx, refs[i]); err == nil {
				found.Add(1)
				_ = r.Close() // nothing was read
			}
			return nil
		})
	}
	_ = group.Wait() // none of them fails
	return found.Load()
}
