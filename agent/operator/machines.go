package operator

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/peer"
)

const (
	verbReport peer.Verb = "operator/report"
	verbNeeded peer.Verb = "operator/needed"
)

type heard struct {
	operations.Report
	at time.Time
}

// Report tells the leader how far this machine's software is, and returns what it shall be.
func (o *Operator) Report(ctx context.Context, r operations.Report) (out operations.Orders, err error) {
	r = r.Bounded()
	o.lastReport.Store(&r)
	err = o.atLeader(ctx, verbReport, r, &out)
	return out, err
}

// Needed reports whether this machine must stay on although it is idle. No answer counts as yes, so
// that a leader's restart shuts nothing down, until the silence has lasted for --dead-man-after.
func (o *Operator) Needed(ctx context.Context) (needed bool) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	err := o.atLeader(ctx, verbNeeded, struct{}{}, &needed)
	o.mu.Lock()
	defer o.mu.Unlock()
	if err == nil {
		o.unanswered = time.Time{}
		return needed
	}
	if o.unanswered.IsZero() || o.node.Contact().After(o.unanswered) {
		o.unanswered = time.Now()
	}
	return time.Since(o.unanswered) < cmp.Or(o.patience, 15*time.Minute)
}

func (o *Operator) serveMachines() {
	core := o.node.Core
	peer.Handle(o.node.Server, verbReport, peer.Workers, func(_ context.Context, who peer.Who, r operations.Report) (operations.Orders, error) {
		if !core.Raft.Leads() {
			return operations.Orders{}, errFollows
		}
		n, known := core.Machine.Node(who.Node)
		if !known || n.Left > 0 {
			return operations.Orders{}, cluster.Errorf(cluster.Forbidden, "this machine is not part of the workshop")
		}
		o.mu.Lock()
		o.heard[who.Node] = heard{r.Bounded(), time.Now()}
		o.mu.Unlock()
		orders := o.packs.OrdersFor(r)
		orders.Preload = o.preload.ModelsFor(r)
		if n.PaidServices { // Any node pack could read participants' keys.
			orders.Environments, orders.Previews, orders.Preload, orders.Trial = nil, nil, nil, ""
		}
		return orders, nil
	})
	var replayed atomic.Bool
	peer.Handle(o.node.Server, verbNeeded, peer.Workers, func(ctx context.Context, who peer.Who, _ struct{}) (bool, error) {
		if !replayed.Load() { // a server that has just restarted may not have the timetable yet
			if err := core.Raft.Barrier(ctx); err != nil {
				return false, err
			}
			replayed.Store(true)
		}
		n, _ := core.Machine.Node(who.Node)
		return n.Drain == nil && (capacity.Holds(o.capacity.World) || o.setup.GetsOn(n.Name)), nil
	})
}

func (o *Operator) machines() (out []world.Machine) {
	nodes, said := o.node.Core.Machine.Nodes(), o.node.Reports.List()
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.heard, func(_ cluster.NodeID, h heard) bool { return time.Since(h.at) > 3*reports.Fresh })
	for _, n := range nodes {
		if n.Left > 0 || !n.HasRole(cluster.GPU) {
			continue
		}
		m := world.Machine{Node: n}
		if i := slices.IndexFunc(said, func(h reports.Heard) bool { return h.Member.ID == n.ID }); i >= 0 {
			h := &said[i]
			m.Here, m.Seen, m.Workers, m.Bill = time.Since(h.At) <= reports.Fresh && h.Ended.IsZero(), h.Seen, h.Workers, h.Bill
			m.Stopped, m.Replica, m.ResultsWaiting, m.DiskFull = !h.Ended.IsZero(), h.Replica, h.ResultsWaitingSince(), h.OwnDiskFull()
			m.ClockDisputed = h.Skew > cluster.ClockTolerance && !o.node.Reports.ClockTrusted.Load()
			m.Host = world.DescribeHost(&h.Report, o.heard[n.ID].Report, o.node.Reach.Relayed(n.ID))
		}
		if m.Here {
			m.Report = o.heard[n.ID].Report
		}
		out = append(out, m)
	}
	slices.SortStableFunc(out, func(a, b world.Machine) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

// loadedByGateways reports whether every running gateway has loaded a worker description. Gateways
// of earlier releases do not report what they have loaded, and are not waited for.
func (o *Operator) loadedByGateways(ref cluster.Ref) bool {
	return !slices.ContainsFunc(o.node.Reports.List(), func(h reports.Heard) bool {
		return h.Loaded != nil && !h.StandingBy() && time.Since(h.At) <= reports.Fresh && !slices.Contains(h.Loaded, ref)
	})
}
