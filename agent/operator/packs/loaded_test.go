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

func TestSuspectIsShownButNotDisabled(t *testing.T) {
	grain, other := operations.Pin{Name: "grain"}, operations.Pin{Name: "other"}
	e := operations.Environment{Name: common, Revision: 1, Packs: []operations.Pin{grain, other}}
	software := operations.Software{Environments: []operations.Environment{e}}
	progress := operations.Progress{Phase: operations.Starting, Warnings: []operations.Fault{{Pack: "grain", Lines: []string{"KeyError"}}}}
	m := world.Machine{Report: operations.Report{Tasks: map[string]operations.Progress{operations.SetUp: {Phase: operations.Ready}, e.Key(): progress}}}
	d := &Desk{World: &world.World{Machines: func() []world.Machine { return []world.Machine{m} }}}

	suspect := d.shown(software, operations.Pack{Pin: grain, State: operations.Approved})
	if !strings.Contains(suspect.Words, "failed to load") || !strings.Contains(suspect.Said, "KeyError") {
		t.Errorf("the suspect is %q, with %q", suspect.Words, suspect.Said)
	}
	if got := d.shown(software, operations.Pack{Pin: other, State: operations.Approved}); got.Words == suspect.Words || got.Said != "" {
		t.Errorf("the other pack is %q, with %q", got.Words, got.Said)
	}
	if task := installTask(m, e); !strings.Contains(task.Words, "grain") || task.Failed || d.broken(e) != nil {
		t.Errorf("the machine is shown as %+v, and blames %v", task, d.broken(e))
	}
	progress.Phase = operations.Ready
	if m.Report.Tasks[e.Key()] = progress; suspects(m, e) != nil {
		t.Error("a warning about install.py counts as a failure to load")
	}
}
