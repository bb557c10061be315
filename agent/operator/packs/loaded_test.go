package packs

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
)

func TestPackIsReadyWhenGatewaysListItsNodes(t *testing.T) {
	var pack operations.Pack
	pack.Name = "grain"
	software := operations.Software{Environments: []operations.Environment{{Name: common, Revision: 1, Packs: []operations.Pin{{Name: pack.Name}}}}}
	tables, index := state.New(slog.New(slog.DiscardHandler)), uint64(0)
	register := func(digit string) cluster.Ref {
		t.Helper()
		ref := cluster.Ref(strings.Repeat(digit, 64))
		raw, err := state.Encode(&models.PutWorker{Worker: models.Worker{ID: models.EnvironmentID("gpu", 0), Node: "gpu", Caps: ref}}, "", "")
		if err != nil {
			t.Fatal(err)
		}
		index++
		if _, err := state.DecodeAnswer(tables.Apply(index, 1, [][]byte{raw})[0]); err != nil {
			t.Fatal(err)
		}
		return ref
	}
	var loaded cluster.Ref
	var seconds int64
	d := &Desk{Loaded: func(ref cluster.Ref) bool { return ref == loaded }, World: &world.World{Machine: tables, Machines: func() []world.Machine {
		tasks := map[string]operations.Progress{
			operations.SetUp:               {Phase: operations.Ready},
			software.Environments[0].Key(): {Phase: operations.Ready, Seconds: seconds},
		}
		return []world.Machine{{Node: state.Node{Member: cluster.Member{ID: "gpu"}}, Report: operations.Report{Tasks: tasks}}}
	}}}
	expect := func(when string, ready bool) {
		t.Helper()
		if words := d.standing(software, pack); strings.Contains(words, "reload ComfyUI") != ready {
			t.Errorf("%s: the pack is %q, want ready = %v", when, words, ready)
		}
	}

	first := register("a")
	seconds = 600
	expect("a slow gateway has not loaded it after ten minutes", false)
	loaded, seconds = first, 0
	expect("the gateway has loaded it", true)
	second := register("b")
	expect("a new model changed the description", true)
	software.Environments[0].Revision++
	expect("the gateway still has the previous revision", false)
	loaded = second
	expect("the gateway has loaded the new revision", true)
}
