package dashboard

import (
	"slices"

	"github.com/ahelme/comfyume/agent/attention"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// addStop says in an otherwise complete view why no job can start.
func (v *Core) addStop(out *status.View, log consensus.Status) {
	t := v.Node.Core.Machine.Operations()
	supply := attention.Supply{BudgetSpent: t.Ledger.Spent(), OnDemand: t.Renting.Settings.On, FullDisk: fullDisk(out, log)}
	if v.OnDemand != nil {
		supply.OnDemand, supply.AfterClass = v.OnDemand()
	}
	supply.Arriving, supply.AtLimit = rentedMachines(t.Renting)
	stop, standby := attention.Stopped(*out, supply)
	out.Head.Stopped, out.Head.Standby = stop, standby
	out.Attention = attention.WithStopAdvice(out.Attention, stop)
	if stop == nil || stop.Cause != status.StopBudgetSpent {
		return
	}
	for i := range out.Queue {
		if j := &out.Queue[i]; j.Position > 0 {
			j.Reason = "the budget has been spent"
		}
	}
}

func rentedMachines(r operations.Renting) (arriving, atLimit bool) {
	active := int64(0)
	for _, row := range r.Machines {
		if row.Stage.Active() {
			active++
			arriving = arriving || row.Joined == 0
		}
	}
	return arriving, r.Settings.On && r.Settings.Deployment == "" && active >= r.Settings.MaxMachines
}

// fullDisk names a server whose disk blocks all jobs: the only one that could lead, or a gateway if
// every gateway refuses new jobs and no earlier ones can still finish.
func fullDisk(view *status.View, log consensus.Status) (name string) {
	if log.Full && view.Head.Voters <= 1 && view.Head.Leader == "" {
		return view.Head.Node
	}
	limit := blob.NewUntil
	if view.Counts.Waiting+view.Counts.Running > 0 {
		limit = blob.RefuseAt
	}
	for _, n := range view.Nodes {
		if n.State != reports.StateAlive || !slices.Contains(n.Roles, cluster.Gateway) {
			continue
		}
		if n.Disk < limit {
			return ""
		}
		name = n.Name
	}
	return name
}
