package node

import (
	"slices"
	"time"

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
	if len(n.PaidOnly) == 0 {
		return false
	}
	var reported []status.Worker
	for _, h := range s.Reports.List() {
		if h.Member.ID == n.ID {
			reported = h.Workers
		}
	}
	return reports.NoGPU(n.ID, n.PaidOnly, reported, s.Core.Machine.Models)
}

// PaidWorkerOnline reports whether a worker that is reserved for paid services takes jobs, now or in a moment.
func (s *Node) PaidWorkerOnline() bool {
	now, reserved := time.Now(), s.Core.Machine.PaidOnly()
	return slices.ContainsFunc(s.Reports.List(), func(h reports.Heard) bool {
		return now.Sub(h.At) <= freshReport && slices.ContainsFunc(h.Workers, func(w status.Worker) bool {
			return reserved[w.ID] == h.Member.ID && reports.AtHand(w, now)
		})
	})
}
