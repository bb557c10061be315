package node

import (
	"cmp"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/status"
)

// FullDisks names the servers whose full disks hold the queue. It returns "" if enough have room,
// and always on a GPU-only machine.
func (s *Node) FullDisks() string {
	if s.Core == nil {
		return ""
	}
	now := time.Now()
	all := s.Reports.List()
	if s.cfg.Keeps() { // Its own report may be seconds old.
		i := slices.IndexFunc(all, func(h reports.Heard) bool { return h.Member.ID == s.Self.ID })
		if i < 0 {
			i, all = len(all), append(all, reports.Heard{Report: reports.Report{Member: s.Self}})
		}
		all[i].Space, all[i].At = &status.Space{Keeper: true}, now
		if s.Blobs.Full() {
			all[i].Space.Used = 100
		}
		slices.SortFunc(all, func(a, b reports.Heard) int { return cmp.Compare(a.Member.Name, b.Member.Name) })
	}
	return reports.FullDisks(all, now)
}

// WhyQueueHeld tells participants, in a clause, why a full disk keeps their jobs waiting, or returns "".
func (s *Node) WhyQueueHeld() string {
	if names := s.FullDisks(); names != "" {
		return "the workshop's disk (" + names + ") is full; jobs will resume automatically when there is room"
	}
	return ""
}
