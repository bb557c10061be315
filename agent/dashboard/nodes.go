package dashboard

import (
	"cmp"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/status"
)

// firstReportWithin is how long after registering a machine may take to send its first report.
const firstReportWithin = 15 * time.Second

// nodes lists every machine that the table or a report knows of, as it is now.
func (v *Core) nodes(s consensus.Status, all []reports.Heard) []status.Node {
	rows := map[cluster.NodeID]*status.Node{}
	row := func(m cluster.Member) *status.Node {
		n := rows[m.ID]
		if n == nil {
			n = &status.Node{ID: m.ID, State: reports.StateSilent, Disk: -1}
			rows[m.ID] = n
		}
		n.Name, n.Roles, n.Version, n.Level = m.Name, m.Roles, m.Version, m.Level
		return n
	}
	for _, n := range v.Node.Core.Machine.Nodes() {
		if n.Left > 0 {
			continue
		}
		r := row(n.Member)
		r.PaidServices = n.PaidServices
		if n.Drain != nil {
			r.Drained = n.Drain.Actor
		}
	}
	for _, h := range all {
		if n, ok := v.Node.Core.Machine.Node(h.Member.ID); ok && n.Left > 0 && v.Now().Sub(h.At) > reports.Fresh {
			continue
		}
		r := row(h.Member)
		r.Disk, r.Waits = h.Disk, h.Waits
		if h.Space != nil {
			r.Space = spaceShown(*h.Space)
		}
		if b := h.Bill; b != nil {
			r.Price, r.Currency = b.Price.Hour, b.Price.Currency
			r.Spent = b.Spent - b.Spent%10_000 // whole cents: a number that moves all the while would be sent all the while
		}
		if paid := v.Node.Core.Machine.Operations().Ledger.Last(h.Member.ID); paid.Node != "" && (h.Bill == nil || paid.Price != h.Bill.Price) {
			r.Price, r.Currency, r.Spent = paid.Price.Hour, paid.Price.Currency, paid.Cost(0, paid.Until)
		}
		if v.Now().Sub(h.At) <= reports.Fresh && h.Ended.IsZero() {
			r.State, r.Since, r.Door = reports.StateAlive, 0, h.Door
			continue // it is seen now: a time that moves all the while would be sent all the while
		}
		r.Seen = h.At.UnixMilli()
	}
	v.gossiped(rows)
	out := make([]status.Node, 0, len(rows))
	for id, n := range rows {
		if row, ok := v.Node.Core.Machine.Node(id); ok && n.State == reports.StateSilent {
			n.Joining = v.Now().Sub(time.UnixMilli(row.Changed)).Abs() < firstReportWithin
		}
		n.Part, n.Standby = v.part(s, id), v.Node.IsStandby(id)
		n.Leader, n.Voter = n.Part == partLeader, n.Part == partLeader || n.Part == partVoter
		out = append(out, *n)
	}
	slices.SortFunc(out, func(a, b status.Node) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return out
}

// gossiped says of each node what gossip believes, and of machines that only run jobs
// what the nodes hear of them. Of this node itself it is known: it is alive.
func (v *Core) gossiped(rows map[cluster.NodeID]*status.Node) {
	for id, n := range rows {
		if row, ok := v.Node.Core.Machine.Node(id); ok && row.Core() || n.State == reports.StateAlive {
			continue
		}
		if state, since := v.Node.Reports.State(id, v.Now()); !since.IsZero() {
			n.State, n.Since = state, since.UnixMilli()
		}
	}
	if g := v.Node.Gossip.Load(); g != nil {
		for _, m := range g.Members() {
			if n := rows[m.ID]; n != nil {
				n.State, n.Since = string(m.State), m.Since.UnixMilli()
			}
		}
	}
	if n := rows[v.Node.Self.ID]; n != nil {
		n.State, n.Since = reports.StateAlive, 0
	}
}

// The parts that a node can have in the log.
const (
	partLeader  = "leader"
	partVoter   = "voter"
	PartStandBy = "stand-by" // no vote, but it could be given one, and counts as a copy
	partCopy    = "copy"     // holds the table to read from
)

func (v *Core) part(s consensus.Status, id cluster.NodeID) string {
	part := ""
	for _, srv := range s.Servers {
		if srv.Node != id {
			continue
		}
		switch {
		case srv.Node == s.Leader:
			return partLeader
		case srv.Voter:
			part = partVoter
		case v.Node.Core.Membership.Holder(id):
			part = cmp.Or(part, PartStandBy)
		default:
			part = cmp.Or(part, partCopy)
		}
	}
	return part
}

// log is the replicated log for those who look after it.
func (v *Core) log(s consensus.Status) status.Log {
	out := status.Log{Workshop: string(s.Lineage.Cluster), Generation: s.Lineage.Generation.String(), Last: s.Last, Copied: s.Copied}
	for _, srv := range s.Servers {
		r := status.Server{Node: v.name(srv.Node), Part: v.part(s, srv.Node), Index: srv.Index}
		if srv.Index > 0 && srv.Index < s.Last {
			r.Lag = s.Last - srv.Index
		}
		if !srv.Contact.IsZero() && v.Now().Sub(srv.Contact) > reports.Fresh {
			r.Contact = srv.Contact.UnixMilli()
		}
		out.Servers = append(out.Servers, r)
	}
	return out
}

// spaceShown is a measure for a page: numbers that move all the while would be sent
// all the while.
func spaceShown(s status.Space) *status.Space {
	step := max(1, s.Total/1000)
	s.Free = s.Free / step * step
	switch hour := int64(3600); {
	case s.Full > 48*hour:
		s.Full -= s.Full % (24 * hour)
	case s.Full > 2*hour:
		s.Full -= s.Full % hour
	case s.Full > 600:
		s.Full -= s.Full % 600
	}
	return &s
}
