package node

import "github.com/ahelme/comfyume/cluster"

// TimeZone returns the workshop's time zone. A GPU-only node takes it from the view it fetched
// last. It must not be called while a table is being read.
func (s *Node) TimeZone() cluster.TimeZone {
	switch {
	case s.Core != nil:
		return s.Core.Machine.TimeZone()
	case s.GPUOnly != nil:
		view, _, _ := s.GPUOnly.Last()
		return view.TimeZone()
	}
	return cluster.TimeZone{}
}
