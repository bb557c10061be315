package node

import "github.com/ahelme/comfyume/cluster"

// LostFiles returns the blobs that no server, backup or bucket has, so that nothing should wait for
// them. It must be called on a server.
func (s *Node) LostFiles() map[cluster.Ref]bool {
	lost := map[cluster.Ref]bool{}
	for _, f := range s.Core.Machine.LostFiles() {
		lost[f.Ref] = true
	}
	return lost
}

// FallbackAddress returns where this gateway's participants can continue if it stops answering, or "".
func (s *Node) FallbackAddress() string {
	if s.IsStandby(s.Self.ID) {
		return s.UsualAddress()
	}
	return s.SpareAddress()
}
