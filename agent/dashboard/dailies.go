package dashboard

import (
	"context"
	"slices"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/status"
)

// dailies is what people have asked for, and the newest night.
func (v *Core) dailies() (out status.Dailies) {
	v.Node.Core.Machine.Dailies(func(t *dailies.Table, _ *jobs.Table) {
		n, people := t.Night(v.Now().UnixMilli()), map[cluster.User]bool{}
		out = status.Dailies{Night: status.Night(n.Plan), Spent: n.Spent, Done: n.Done, Failed: n.Failed}
		for _, d := range t.All() {
			if d.State == dailies.Rendering {
				out.Rendering++
			} else if !d.State.Ended() && !d.Join.Now {
				out.Waiting, out.Expected, people[d.Job.ID.User] = out.Waiting+1, out.Expected+d.Guess, true
			}
		}
		out.People, out.Followers = len(people), len(t.Followers())
	})
	return out
}

// planNight refuses a budget in money that no GPU would take anything of.
func (v *Core) planNight(ctx context.Context, in nightRequest) error {
	n := in.Night
	priced := func(h reports.Heard) bool {
		gpus := v.Node.GPUsOf(h)
		return len(gpus) > 0 && v.Node.Price(gpus[0].ID).Currency == n.Currency
	}
	table := v.Node.Core.Machine.Operations()
	rentable := table.Renting.Settings.On && table.Renting.Settings.Deployment == "" && table.Ledger.Budget.Currency == n.Currency
	if n.Currency != "" && !rentable && !slices.ContainsFunc(v.Node.Reports.List(), priced) {
		return cluster.Errorf(cluster.Invalid, "No GPU machine has a price in %.3s, so this budget would never run out. Set the budget in GPU time instead, or start the machines with --gpu-price.", n.Currency)
	}
	return v.commit(ctx, &dailies.SetNight{Plan: dailies.Plan(n)})
}
