package setup_test

import (
	"context"
	"testing"

	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/rehearsal"
	"github.com/ahelme/comfyume/agent/operator/setup"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestOnlyARequestedTestJobIsQueuedWhileOvernightRendersAreDue(t *testing.T) {
	for _, tc := range []struct{ isNight, hasRender, wantJob bool }{{true, true, false}, {true, false, true}, {false, true, true}} {
		w := newWorkshop(t, state.Level)
		report := operations.Report{Installs: true, Tasks: map[string]operations.Progress{operations.SetUp: {Phase: operations.Ready}}}
		w.Machines = func() []world.Machine {
			m := world.Machine{Here: true, Report: report, Workers: []status.Worker{{ID: "gpu/0", State: "idle"}}}
			m.Name = "gpu"
			return []world.Machine{m}
		}
		if tc.hasRender {
			w.commit(&dailies.Ask{Wish: dailies.Wish{Draft: "d", Job: jobs.Submit{ID: jobs.ID{User: "ann", Prompt: "d"}, BodyHash: "d", Body: []byte("b")}}})
		}
		if tc.isNight {
			w.commit(&dailies.SetNight{Plan: dailies.Plan{Until: world.Now() + 3_600_000}})
		}
		queued := false
		gateway := func(_ context.Context, _ peer.Verb, _, out any) error {
			if _, isRun := out.(*operations.Run); isRun {
				queued = true
			}
			return nil
		}
		noModels := func(context.Context, status.ModelAction) (status.Models, error) { return status.Models{}, nil }
		desk := &setup.Desk{World: w.World, Rehearsals: &rehearsal.Desk{Stage: gateway}, Models: noModels}
		if err := desk.Round(t.Context()); err != nil || queued != tc.wantJob {
			t.Errorf("%+v: queued is %v, error %v", tc, queued, err)
		}
		queued = false
		if _, err := (setup.TestJobs{Desk: desk}).Advance(t.Context(), orders.Named{Name: "gpu"}); err != nil || !queued {
			t.Errorf("%+v: on request, queued is %v, error %v", tc, queued, err)
		}
	}
}
