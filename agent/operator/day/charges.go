package day

import (
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
)

// An instance is metered as a workshop machine while it is one, and as a charge before and
// afterwards. Each of its rentals starts where the previous one ended, so nothing is counted twice.

const (
	chargePrefix = operations.ChargePrefix
	// chargeFresh is how long a charge is assumed to continue after Verda last listed it.
	chargeFresh = 6 * minute
	// lookBack limits how much of a charge's past is counted when it is first seen.
	lookBack = 7 * 24 * hour
)

func chargeName(c capacity.Charge) string { return string(c.Kind) + "/" + c.ID }

func chargeKey(c capacity.Charge) cluster.NodeID { return cluster.NodeID(chargePrefix + chargeName(c)) }

// isChargeFor reports whether a rental belongs to a charge or to its history.
func isChargeFor(r operations.Rental, c capacity.Charge) bool {
	return isCharge(r) && strings.HasSuffix(string(r.Node), "/"+chargeName(c))
}

func isCharge(r operations.Rental) bool { return strings.HasPrefix(string(r.Node), chargePrefix) }

func isVolume(r operations.Rental) bool {
	return isCharge(r) && strings.Contains(string(r.Node), "/"+string(capacity.VolumeCharge)+"/")
}

// bills is one reading of the workshop's machines and of what the provider bills for.
type bills struct {
	machines []world.Machine
	ready    bool
	past     int64 // see countedPast
	// byMachine holds the instances that are workshop machines, and other everything else.
	byMachine map[cluster.NodeID]capacity.Charge
	other     []capacity.Charge
	// replicaPrice is set while Verda's list of replicas is current and counts towards the budget.
	replicaPrice jobs.Price
}

// listsReplica reports whether a machine is metered as a charge, and so must not be metered by its own price.
func (b bills) listsReplica(m world.Machine) bool {
	return m.Replica && !m.Core() && (b.replicaPrice.Hour > 0 || strings.HasPrefix(m.Name, operations.ReplicaPrefix))
}

func (d *Money) bills() bills {
	t := d.Operations()
	b := bills{machines: d.Machines(), ready: true, past: countedPast(t), byMachine: map[cluster.NodeID]capacity.Charge{}}
	var charges []capacity.Charge
	if d.Capacity != nil {
		charges, b.ready = d.Capacity.Charges()
		price, at := d.Capacity.ReplicaPrice()
		inUse := t.Renting.Scaled != "" || t.Renting.Settings.On && t.Renting.Settings.Deployment != "" || d.WakeDeployment != ""
		if budget := t.Ledger.Budget; inUse && world.Now()-at <= chargeFresh && (!budget.IsSet() || budget.Currency == price.Currency) {
			b.replicaPrice = price
		}
	}
	for _, m := range b.machines {
		if slices.ContainsFunc(b.machines, func(o world.Machine) bool { return o.Name == m.Name && o.Joined > m.Joined }) {
			continue // of several under one name, the instance is the one that joined last
		}
		var own capacity.Charge
		if d.Provider != nil {
			own.Price, own.Since = d.Provider.Billed(m.Name)
		}
		i := slices.IndexFunc(charges, func(c capacity.Charge) bool {
			return c.Kind == capacity.InstanceCharge && capacity.IsHost(m.Name, c.Name) && world.Now()-c.Seen <= chargeFresh
		})
		if i >= 0 {
			own = charges[i]
		}
		if own.Price.Hour == 0 || !m.Here && own.Since > m.Joined {
			continue
		}
		b.byMachine[m.ID] = own
		if i >= 0 {
			charges = slices.Delete(charges, i, i+1)
		}
	}
	b.other = charges
	return b
}

// protectsBudget reports whether newly found costs from the past are exempt from the budget. One that
// was set before the account was read, as after an upgrade, must not be spent at once by old costs:
// that would drain machines and run their shutdown commands. Renting cannot be on before it is read.
func protectsBudget(t operations.Table) bool {
	return t.Ledger.Budget.IsSet() && !t.Renting.Settings.On
}

// countedPast is how much of its past is metered when something is first seen. history adds the rest.
func countedPast(t operations.Table) int64 {
	if protectsBudget(t) {
		return chargeFresh
	}
	return lookBack
}

// chargeRental is a charge's newest rental, up to a time.
func chargeRental(t operations.Table, c capacity.Charge, until int64) operations.Rental {
	l := t.Ledger
	last := l.Last(chargeKey(c))
	r := operations.Rental{Node: chargeKey(c), Name: c.Name, Price: c.Price, Source: operations.ByProvider, From: max(c.Since, last.Until)}
	if last.Node == "" {
		r.From = max(r.From, c.Seen-countedPast(t))
	}
	if c.Kind == capacity.InstanceCharge {
		for _, o := range l.Rentals {
			if !isCharge(o) && capacity.IsHost(o.Name, c.Name) {
				r.From = max(r.From, o.Until)
			}
		}
	}
	switch {
	case last.Node == "":
	case r.From == last.Until && r.Price == last.Price:
		r.From = last.From
	default:
		r.From = max(r.From, last.From+1)
	}
	r.Until = max(r.From, until, c.PaidUntil)
	return r
}

// chargedUntil is the end of the time for which a machine's instance was metered as a charge.
func chargedUntil(l operations.Ledger, m world.Machine) (until int64) {
	for _, r := range l.Rentals {
		if strings.HasPrefix(string(r.Node), chargePrefix+string(capacity.InstanceCharge)) && capacity.IsHost(m.Name, r.Name) {
			until = max(until, r.Until)
		}
	}
	return until
}

// lastMachinePrice is the price of the workshop machine that was paid for last, except for those that
// run no GPU jobs.
func lastMachinePrice(w *world.World, l operations.Ledger) jobs.Price {
	reserved := reservedMachines(w)
	for _, r := range slices.Backward(l.Rentals) {
		if !isCharge(r) && !reserved[r.Name] {
			return r.Price
		}
	}
	return jobs.Price{}
}

// reservedMachines returns the names of the machines that run no jobs, or only those for paid services.
func reservedMachines(w *world.World) map[string]bool {
	names := map[string]bool{}
	for _, m := range w.Machines() {
		names[m.Name] = w.NoGPU(m) || !m.HasRole(cluster.GPU)
	}
	return names
}
