package node

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/state"
)

// IsStandby reports whether a machine is a standby, also after it has taken over. See config.Config.Standby.
func (s *Node) IsStandby(id cluster.NodeID) bool {
	if id == s.Self.ID {
		return s.cfg != nil && s.cfg.Standby()
	}
	if s.Core == nil {
		n, _ := s.shown(id)
		return n.Standby
	}
	n, _ := s.Core.Machine.Node(id)
	return n.Standby.On && n.Left == 0
}

// TakenOver reports whether a standby is the leader, and so serves the class.
func (s *Node) TakenOver() bool {
	if s.Core == nil {
		view, _, _ := s.GPUOnly.Last()
		return view.Head.TakenOver
	}
	leader := s.leader()
	return leader != "" && s.IsStandby(leader)
}

// StandingBy reports whether a machine is a standby that has not taken over.
func (s *Node) StandingBy(id cluster.NodeID) bool {
	if s.Core == nil {
		n, _ := s.shown(id)
		return n.Standby && !n.Leader
	}
	return s.IsStandby(id) && s.leader() != id
}

// standbysLast moves standbys behind the machines that are online, however near they are.
func (s *Node) standbysLast(ids []cluster.NodeID) []cluster.NodeID {
	if !slices.ContainsFunc(ids, s.StandingBy) {
		return ids
	}
	rank := func(id cluster.NodeID) int { return slices.Index([]bool{s.Gone(id), s.StandingBy(id), true}, true) }
	slices.SortStableFunc(ids, func(a, b cluster.NodeID) int { return rank(b) - rank(a) })
	return ids
}

// SpareAllowed reports whether the instructor has turned the spare address on.
func (s *Node) SpareAllowed() bool {
	option, _ := s.Core.Machine.Settings().Option(state.OptionSpareAddress)
	return option.Value == "on"
}

// SpareAddress returns the https address of the standby that has taken over or could, or "".
func (s *Node) SpareAddress() (address string) {
	switch {
	case s.Core == nil:
		view, _, _ := s.GPUOnly.Last()
		return view.Head.SpareAddress
	case s.TakenOver():
		return s.SpareAddressOf(s.leader())
	case s.IsStandby(s.Self.ID):
		return s.SpareAddressOf(s.Self.ID)
	}
	for _, n := range s.Core.Machine.Nodes() {
		if n.Standby.On && (address == "" || s.Here(n.ID)) {
			address = cmp.Or(s.SpareAddressOf(n.ID), address)
		}
	}
	return address
}

// SpareAddressOf returns one standby's spare address, or "".
func (s *Node) SpareAddressOf(id cluster.NodeID) string {
	if !s.IsStandby(id) || !s.SpareAllowed() {
		return ""
	}
	if own := s.spare.Load(); own != nil && id == s.Self.ID {
		return *own
	}
	n, _ := s.Core.Machine.Node(id)
	return n.Standby.Spare
}

// SetSpareAddress records the address that this standby has opened.
func (s *Node) SetSpareAddress(address string) { s.spare.Store(&address) }

// UsualAddress returns the address of a gateway that is not a standby, or "". A standby remembers it
// while that gateway is down, also across a restart.
func (s *Node) UsualAddress() (address string) {
	for _, h := range s.Reports.List() {
		usable := h.Door != "" && h.Standby == nil && !s.IsStandby(h.Member.ID) && time.Since(h.At) < reports.Fresh
		if usable && (address == "" || strings.HasPrefix(h.Door, "https:") && !strings.HasPrefix(address, "https:")) {
			address = h.Door
		}
	}
	if address != "" || s.Core == nil {
		return address
	}
	self, _ := s.Core.Machine.Node(s.Self.ID)
	return self.Standby.Usual
}

// recordStandby keeps this server's state.Standby up to date until ctx ends.
func (s *Node) recordStandby(ctx context.Context) error {
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		s.dropReplacedTemplates(ctx)
		var want state.Standby
		if s.cfg.Standby() {
			want = state.Standby{On: true, Spare: s.SpareAddressOf(s.Self.ID), Usual: s.UsualAddress()}
		}
		row, ok := s.Core.Machine.Node(s.Self.ID)
		if !ok || row.Left > 0 || row.Standby == want || s.leader() == "" || s.Core.Machine.Permits(state.KindSetStandby) != nil {
			continue
		}
		attempt, cancel := context.WithTimeout(ctx, 10*time.Second)
		if err := cluster.Commit(attempt, s.Core.Propose, &state.SetStandby{Node: s.Self.ID, Standby: want}); err != nil {
			s.log.Debug("could not record this standby; will retry", "err", err)
		}
		cancel()
	}
}

// dropReplacedTemplates forgets the templates that were kept from a removed server, once this one's
// folder has all of them. Deleting a file from this folder then removes the template again.
func (s *Node) dropReplacedTemplates(ctx context.Context) {
	var folders []classroom.Folder
	s.Core.Machine.Classroom(func(t *classroom.Table) { folders = t.Folders() })
	own := slices.IndexFunc(folders, func(f classroom.Folder) bool { return f.Node == s.Self.ID })
	missing := func(t classroom.Template) bool {
		return !slices.ContainsFunc(folders[own].Templates, func(mine classroom.Template) bool { return mine.Name == t.Name })
	}
	for i, f := range folders {
		if n, _ := s.Core.Machine.Node(f.Node); own < 0 || i == own || n.Left == 0 || slices.ContainsFunc(f.Templates, missing) {
			continue
		}
		if err := cluster.Commit(ctx, s.Core.Propose, &classroom.SetFolder{Folder: classroom.Folder{Node: f.Node}}); err != nil {
			s.log.Debug("could not forget a removed server's templates; will retry", "err", err)
		}
	}
}
