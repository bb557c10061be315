package node

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/peer"
)

// OtherServers returns the other servers that are online. Each has the core tag on the network and
// is a current member in the table, so a machine's own claims about its roles don't put it here.
func (s *Node) OtherServers() []cluster.NodeID {
	return slices.DeleteFunc(s.otherCores(), func(id cluster.NodeID) bool { return !s.node(id).Believed(peer.OfTheTable) })
}
