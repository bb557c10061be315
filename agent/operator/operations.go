package operator

import (
	"context"
	"slices"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/setup"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/ui"
)

// verbs are the operations of POST /api/plan.
func (o *Operator) verbs() api.Table {
	return slices.Concat(o.rehearsals.Verbs(), setup.TestJobs{Desk: o.setup}.Verbs(), o.setup.Verbs(),
		o.packs.Verbs(), o.clock.Verbs(), o.money.Verbs(), o.repeatable())
}

// repeatable verbs are harmless when sent again, and may wait for Verda or the registry, so they block no others.
func (o *Operator) repeatable() api.Table {
	nothing := func(context.Context, orders.Preview) (string, error) { return "", nil }
	preview := orders.Op("plan.preview", "", nothing, "Get the plan, with the offers for other renting settings.")
	return slices.Concat(api.Table{preview, o.packs.RequestOperation()}, o.capacity.Verbs(), o.rentCheck.Verbs())
}

// checkIgnored refuses an order that would do more than was meant if one of its fields were ignored.
func checkIgnored(op api.Operation, a status.Order) error {
	switch {
	case a.DryRun && !op.Reads("dry_run") && len(op.Log) > 0:
		return cluster.Errorf(cluster.Invalid, "A dry run is only available when renting a machine or planning class days.")
	case a.Name != "" && (a.Verb == "rehearsal/begin" || a.Verb == "renting/off"):
		return cluster.Errorf(cluster.Invalid, "The action %q can't be limited by \"name\". Nothing was changed.", a.Verb)
	}
	return nil
}

// Operations returns the timetable, costs, renting, rehearsals and software.
func (o *Operator) Operations() api.Table {
	type request struct {
		Zone int `query:"zone"` // seconds east of UTC
	}
	get := func(ctx context.Context, in request) (status.Plan, error) {
		return o.Do(ctx, status.Order{Zone: in.Zone})
	}
	return append(api.Verbs("POST /api/plan", "verb", api.Read[status.Order], o.Do, o.verbs()),
		api.Op("plan.get", "GET /api/plan", api.Spending, api.JSON(get), "Get the timetable, costs, renting, rehearsal and software."))
}

// Room returns the dashboard's routes from Operations.
func (o *Operator) Room() ui.Room { return o.Operations().Room() }
