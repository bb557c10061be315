package node

import (
	"context"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/status"
)

// who names the node or person behind an address, with what this node knows of it.
func (s *Node) who(ctx context.Context, remote string) (peer.Who, error) {
	w, err := s.Reach.WhoIs(ctx, remote)
	w.Member = err == nil && w.Core && s.member(w.Node)
	return w, err
}

// node is a node that this one asks.
func (s *Node) node(id cluster.NodeID) peer.Who {
	w := s.Reach.known(id)
	w.Member = w.Core && s.member(id)
	return w
}

// member reports whether a core node is one of those that hold the table: as this
// node's copy says, or on one without a copy what it was shown last. Who has seen no
// table yet has none to lose. While two machines speak as one node, one of them may
// have a stolen copy of its folder: neither is heard about the table.
func (s *Node) member(id cluster.NodeID) bool {
	if s.Core == nil {
		v, _, at := s.GPUOnly.Last()
		return at.IsZero() || slices.ContainsFunc(v.Nodes, func(n status.Node) bool { return n.ID == id && n.Part != "" })
	}
	if row, ok := s.Core.Machine.Node(id); ok {
		return row.Core() && row.Left == 0 && !s.Duplicates.Disputed(id, time.Now())
	}
	applied, _ := s.Core.Machine.Applied()
	_, replacement := s.Core.replacements.Load(id)
	return applied == 0 || replacement
}
