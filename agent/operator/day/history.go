package day

import (
	"cmp"
	"slices"

	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
)

// shortestGap is the least unmetered time, in milliseconds, that is worth a row in the ledger.
const shortestGap = 1000

// history returns rentals for the time that Verda billed but the meter left out, once due is entered.
// They complete the costs whatever the order of set-up, and are exempt from a protected budget.
func (d *Money) history(t operations.Table, b bills, due []operations.Rental) (out []operations.Rental) {
	prefix := chargePrefix + "earlier/"
	if protectsBudget(t) {
		if d.Level() < state.ExemptCostsLevel {
			return nil // an older server could still lead, and would count them
		}
		prefix = t.Ledger.Budget.ExemptPrefix()
	}
	t.Ledger.Enter(due...)
	for _, m := range b.machines {
		if c := b.byMachine[m.ID]; c.ID != "" {
			out = append(out, gaps(t.Ledger, c, m.ID, prefix)...)
		}
	}
	// Verda's replicas can't be matched to machines, so one that had its own price would appear twice.
	pricedReplicas := slices.ContainsFunc(b.machines, func(m world.Machine) bool { return m.Replica && t.Ledger.Last(m.ID).Node != "" })
	for _, c := range b.other {
		if c.Kind != capacity.ReplicaCharge || !pricedReplicas {
			out = append(out, gaps(t.Ledger, c, "", prefix)...)
		}
	}
	return out
}

// gaps returns a rental for each unmetered period before a charge's newest rental. machine is the
// workshop machine that the charge is for, if any.
func gaps(l operations.Ledger, c capacity.Charge, machine cluster.NodeID, prefix string) (out []operations.Rental) {
	var metered []operations.Rental
	for _, r := range l.Rentals {
		onHost := c.Kind == capacity.InstanceCharge && !isCharge(r) && capacity.IsHost(r.Name, c.Name)
		if onHost || r.Node == machine || isChargeFor(r, c) {
			metered = append(metered, r)
		}
	}
	slices.SortFunc(metered, func(a, b operations.Rental) int { return cmp.Compare(a.From, b.From) })
	key, from := cluster.NodeID(prefix+chargeName(c)), max(c.Since, c.Seen-lookBack)
	for _, r := range metered {
		if r.From-from >= shortestGap {
			out = append(out, operations.Rental{Node: key, Name: c.Name, Price: c.Price, Source: operations.ByProvider, From: from, Until: r.From})
		}
		from = max(from, r.Until)
	}
	return out
}
