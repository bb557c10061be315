package packs

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestStrictModeReachesOnlyMachinesThatEnforceIt(t *testing.T) {
	tables := state.New(slog.New(slog.DiscardHandler))
	d := deskWith(map[string]operations.Progress{})
	d.World = &world.World{Machine: tables, Machines: d.Machines, Propose: peer.Proposals{Log: &yieldingLog{tables: tables}, Actor: "admin"}}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	strict := func(name string, on int64) error {
		_, err := d.Do(t.Context(), status.Order{Verb: "pack/strict", Name: name, N: on})
		return err
	}
	check(cluster.Commit(t.Context(), d.Propose, &state.SetLevel{Level: state.PackBuildsLevel - 1}))
	check(d.editSoftware(t.Context(), operations.DidApprove, "grain", func(s *operations.Software) error {
		s.Environments = []operations.Environment{{Name: common, Packs: []operations.Pin{{Name: "grain"}}}}
		return nil
	}))
	if err := strict(common, 1); cluster.CodeOf(err) != cluster.Conflict {
		t.Errorf("with a server that would drop the setting: %v", err)
	}
	check(cluster.Commit(t.Context(), d.Propose, &state.SetLevel{Level: state.Level}))
	if err := strict("missing", 1); cluster.CodeOf(err) != cluster.NotFound {
		t.Errorf("for an unknown environment: %v", err)
	}

	current, released := operations.Report{FetchesSources: true}, operations.Report{}
	before := d.Orders().Environments[0]
	check(strict(common, 1))
	if all := d.OrdersFor(current).Environments; len(all) != 1 || !all[0].Strict || all[0].Key() == before.Key() {
		t.Errorf("a current machine is not told to start it again in strict mode: %+v", all)
	}
	if all := d.OrdersFor(released).Environments; len(all) != 0 {
		t.Errorf("a machine that would ignore the setting runs %+v", all)
	}
	var plan status.Plan
	if d.Show(&plan, status.Order{}); !strings.Contains(plan.Environments[0].On[0].Words, "too old for strict mode") {
		t.Errorf("the page says %+v", plan.Environments[0].On)
	}
	check(strict(common, 0))
	if all := d.OrdersFor(released).Environments; len(all) != 1 || all[0].Key() != before.Key() {
		t.Errorf("after turning it off, the machine runs %+v", all)
	}
}
