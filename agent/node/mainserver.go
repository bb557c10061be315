package node

import (
	"context"
	"maps"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/state"
)

// MainServer returns online members that could lead and serve a class in place of a standby. They
// are one machine where possible. It must be called on a server.
func (s *Node) MainServer() (voter, gateway state.Node, ok bool) {
	for _, member := range s.Core.Raft.Status().Servers {
		n, _ := s.Core.Machine.Node(member.Node)
		if n.Incarnation != member.Incarnation || n.Left > 0 || s.IsStandby(n.ID) || !s.Here(n.ID) {
			continue
		}
		canLead := n.HasRole(cluster.Queue) && consensus.Vote(n.Vote) != consensus.VoteNever
		switch {
		case canLead && n.HasRole(cluster.Gateway):
			return n, n, true
		case canLead:
			voter = n
		case n.HasRole(cluster.Gateway):
			gateway = n
		}
	}
	if voter.ID == "" || gateway.ID == "" {
		return state.Node{}, state.Node{}, false
	}
	return voter, gateway, true
}

// StoredFiles returns the files in use that are on this server's disk and have not been offloaded.
func (s *Node) StoredFiles(ctx context.Context) []cluster.Ref {
	refs := s.Core.named()
	for _, f := range s.Core.Machine.OffloadedInUse() {
		delete(refs, f.Ref)
	}
	return slices.DeleteFunc(slices.Collect(maps.Keys(refs)), func(ref cluster.Ref) bool {
		_, here := s.Blobs.Has(ctx, ref)
		return !here
	})
}
