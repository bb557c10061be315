package node

import (
	"slices"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

// GPUsOf returns the workers in a report, except those that are reserved for paid services.
func (s *Node) GPUsOf(h reports.Heard) []status.Worker {
	if s.Core == nil {
		return h.Workers
	}
	n, _ := s.Core.Machine.Node(h.Member.ID)
	return reports.GPUs(n.PaidOnly, h.Workers)
}

// NoGPU reports whether all of a machine's workers are reserved for paid services.
func (s *Node) NoGPU(n state.Node) bool {
	return len(n.PaidOnly) > 0 && !slices.ContainsFunc(s.Reports.List(), func(h reports.Heard) bool {
		return h.Member.ID == n.ID && len(reports.GPUs(n.PaidOnly, h.Workers)) > 0
	})
}
