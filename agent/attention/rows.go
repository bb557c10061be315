package attention

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/internal/rental/health"
	"github.com/ahelme/comfyume/agent/internal/rental/history"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// How long a deleted rental stays in the list.
const (
	deletedShownFor = time.Hour
	failedShownFor  = 24 * time.Hour
)

// host holds everything that is known about one machine. Any part may be empty.
type host struct {
	node     status.Node
	workers  []status.Worker
	rental   operations.Rented
	replaced bool // another machine was rented in its place
}

func (h host) rented() bool { return h.rental.Name != "" }

// stoppedAnswering applies to a rental that is online.
func (h host) stoppedAnswering() bool {
	return health.StateOf(h.rental, true, slices.ContainsFunc(h.workers, reports.Answers)) == health.Unresponsive
}

// Machines returns one row for each machine: those with GPUs, then other servers, then deleted rentals.
func Machines(f Facts, seen status.View) []status.Machine {
	for _, h := range f.Heard {
		if h.Member.Name == seen.Head.Leader { // Only the leader reports failed setups and overdue rentals.
			seen.Attention = slices.Concat(seen.Attention, h.Concerns)
		}
	}
	var out []status.Machine
	for _, h := range hosts(seen, f.Rentals) {
		m := status.Machine{Name: cmp.Or(h.node.Name, h.rental.Name), Node: h.node.ID}
		if h.rented() {
			m.Rental = describeRental(h.rental, f.Rentals)
			h.replaced = m.Rental.ReplacedBy != ""
		}
		m.Activity, m.GPUs = h.activity(seen)
		m.Replica = slices.ContainsFunc(f.Heard, func(r reports.Heard) bool { return r.Member.ID == m.Node && r.Replica })
		if m.State == status.MachineNotResponding && h.node.Standby && !h.node.Voter {
			m.Activity = status.Activity{State: status.MachineOffline, Label: "Offline"}
		}
		if m.State == status.MachineNotResponding {
			m.Since = cmp.Or(h.node.Since, h.node.Seen)
		}
		if h.rented() {
			stopped := m.State == status.MachineNotResponding || m.State == status.MachineNotWorking && h.stoppedAnswering()
			m.Rental.Replaceable = seen.Head.Renting && stopped && !h.replaced
		}
		out = append(out, m)
	}
	return out
}

// machinesOf returns a view's machines, and derives them if the caller hasn't.
func machinesOf(seen status.View) []status.Machine {
	if seen.Machines != nil {
		return seen.Machines
	}
	return Machines(Facts{}, seen)
}

func describeRental(row operations.Rented, all []operations.Rented) *status.Rental {
	r := &status.Rental{
		Name: row.Name, Type: row.Type, Location: row.Location, Spot: row.Spot,
		WithoutVolume: row.WithoutVolume, Replaces: row.Replaces, Active: row.Stage.Active(),
	}
	for _, other := range all {
		if other.Replaces == row.Name && other.Stage.Active() {
			r.ReplacedBy = other.Name
		}
	}
	return r
}

// hosts groups nodes, workers and rentals by machine.
func hosts(seen status.View, rentals []operations.Rented) []host {
	var all, rented []host
	for _, n := range seen.Nodes {
		all = append(all, host{node: n})
	}
	// A machine that joined again has several nodes. The one that was seen last represents it.
	lastSeen := func(h host) int64 {
		if h.node.State == reports.StateAlive {
			return seen.Now
		}
		return h.node.Seen
	}
	slices.SortStableFunc(all, func(a, b host) int { return cmp.Compare(lastSeen(b), lastSeen(a)) })
	for _, w := range slices.Concat(seen.Workers, seen.PaidWorkers) {
		i := slices.IndexFunc(all, func(h host) bool { return h.node.Name == w.Node })
		if i < 0 {
			i, all = len(all), append(all, host{node: status.Node{Name: w.Node}})
		}
		all[i].workers = append(all[i].workers, w)
	}
	unboundReplica := func(h host) bool {
		starting := h.node.State == reports.StateSilent // It can join before its first report arrives.
		return strings.HasPrefix(h.node.Name, operations.ReplicaPrefix) && (starting || h.node.State == reports.StateAlive) &&
			!slices.ContainsFunc(rentals, func(row operations.Rented) bool { return row.Hosts(h.node.Name) })
	}
	for _, row := range rentals {
		deleted, age := row.Stage == operations.StageDeleted, time.Duration(seen.Now-row.Released)*time.Millisecond
		if deleted && (age > failedShownFor || age > deletedShownFor && (row.Failure == "" || row.Reason == history.AccountLimit)) {
			continue
		}
		if i := slices.IndexFunc(all, unboundReplica); i >= 0 && row.Container && row.Stage.Active() && row.Member == "" && row.KeyExpires == 0 {
			row.Member = all[i].node.Name // In older data formats, its name doesn't say which row it has.
		}
		var h host
		onRental := func(h host) bool { return row.Hosts(h.node.Name) }
		nameIsFree := deleted && row.Adopted
		if i := slices.IndexFunc(all, onRental); i >= 0 && !nameIsFree {
			h = all[i]
			all = slices.DeleteFunc(all, onRental)
		}
		h.rental = row
		rented = append(rented, h)
	}
	all = append(all, rented...)
	slices.SortStableFunc(all, func(a, b host) int {
		return cmp.Or(a.group()-b.group(), cmp.Compare(a.rental.Requested, b.rental.Requested), cmp.Compare(a.node.Name, b.node.Name))
	})
	return all
}

// group is the machine's part of the list.
func (h host) group() int {
	switch {
	case h.rental.Stage == operations.StageDeleted:
		return 2
	case h.rented(), slices.Contains(h.node.Roles, cluster.GPU):
		return 0
	}
	return 1
}
