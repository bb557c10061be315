package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

// Who is there, and in which roles, comes from those who hold the table: they gossip
// among themselves. A machine that only runs jobs has no part in that, since whoever
// gossips can speak for every other. It reports to each core node once a second, and
// is gone when none of them hears it; what it does of others it has from them.

// shown is a node as a core node showed it last, for a node without a table.
func (s *Node) shown(id cluster.NodeID) (status.Node, bool) {
	v, _, _ := s.GPUOnly.Last()
	i := slices.IndexFunc(v.Nodes, func(n status.Node) bool { return n.ID == id })
	if i < 0 {
		return status.Node{}, false
	}
	return v.Nodes[i], true
}

// rank puts nodes that are believed to be there before others.
func (s *Node) rank(id cluster.NodeID) int {
	if s.Gone(id) {
		return 1
	}
	return 0
}

// hasRole reports whether a node plays a role, as the table says; true when it is
// not known, since asking in vain costs little.
func (s *Node) hasRole(id cluster.NodeID, r cluster.Role) bool {
	if s.Core == nil {
		n, ok := s.shown(id)
		return !ok || slices.Contains(n.Roles, r)
	}
	n, ok := s.Core.Machine.Node(id)
	return !ok || n.HasRole(r)
}

// Here reports whether a node is this one, or is known to be there.
func (s *Node) Here(id cluster.NodeID) bool {
	if id == s.Self.ID {
		return true
	}
	if g := s.Gossip.Load(); g != nil {
		if m, ok := g.State(id); ok {
			return m.State.Here()
		}
	}
	state, _ := s.Reports.State(id, time.Now())
	return state == reports.StateAlive
}

// Gone reports whether a node is believed to be there no more.
func (s *Node) Gone(id cluster.NodeID) bool {
	if s.Core == nil {
		n, ok := s.shown(id)
		return ok && (n.State == reports.StateDead || n.State == reports.StateLeft)
	}
	if g := s.Gossip.Load(); g != nil {
		if m, ok := g.State(id); ok {
			return !m.State.Here()
		}
	}
	state, _ := s.Reports.State(id, time.Now())
	return state == reports.StateDead || state == reports.StateLeft
}

// firstContactWithin is how long two running servers may take to hear of each other.
const firstContactWithin = 15 * time.Second

// Started returns when this node started.
func (s *Node) Started() time.Time { return s.began }

// withoutGone leaves out the servers that aren't worth waiting for. A coordination server can list a
// dead machine as online for many minutes.
func (s *Node) withoutGone(ids []cluster.NodeID) []cluster.NodeID {
	present := slices.DeleteFunc(slices.Clone(ids), s.knownGone)
	if s.Core == nil && len(present) == 0 { // Its view may be out of date, and it has no other source.
		return ids
	}
	return present
}

func (s *Node) knownGone(id cluster.NodeID) bool {
	if s.Core == nil {
		n, member := s.shown(id)
		return !member || s.Gone(id) || n.State == reports.StateSilent
	}
	if state, _ := s.Reports.State(id, time.Now()); state == reports.StateAlive || s.Here(id) || id == s.leader() {
		return false
	}
	row, member := s.Core.Machine.Node(id)
	neverHeard := member && min(time.Since(s.began), time.Since(time.UnixMilli(row.Changed))) > firstContactWithin
	return row.Left > 0 || s.Gone(id) || neverHeard
}

// goodbyeWithin bounds the farewell of a node that stops.
const goodbyeWithin = time.Second

// sayStops tells the core nodes that this one stops: nobody has to wonder what became
// of it.
func (s *Node) sayStops(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, goodbyeWithin)
	defer cancel()
	var wg sync.WaitGroup
	for _, id := range s.otherCores() {
		wg.Go(func() {
			if err := s.Client.Call(ctx, id, reports.VerbStops, struct{}{}, nil); err != nil {
				s.log.Debug("could not notify a server of this shutdown", "node", id, "err", err)
			}
		})
	}
	wg.Wait()
	return nil
}
