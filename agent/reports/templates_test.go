package reports_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// Each template stands there once, with the GPUs that can run it and what the others lack.
// One that two GPUs have half of each runs nowhere: it lacks a GPU.
func TestTemplatesSayWhereTheyRun(t *testing.T) {
	model := func(names ...string) (out []templates.Model) {
		for _, name := range names {
			out = append(out, templates.Model{Folder: "checkpoints", Name: name + ".safetensors"})
		}
		return out
	}
	all := []templates.Status{{Name: "both", Ready: true}, {Name: "one", Ready: true}, {Name: "none", Models: model("p"), Classes: []string{"NoSuchNode"}}, {Name: "blank", Empty: true}, {Name: "all", Ready: true}}
	each := []templates.WorkerLacks{
		{Worker: "a/0", Template: "both", Models: model("left")},
		{Worker: "a/0", Template: "one", Models: model("a", "b", "c", "d"), Classes: []string{"KJNode"}},
		{Worker: "a/0", Template: "none", Models: model("p", "q"), Classes: []string{"NoSuchNode"}},
		{Worker: "b/0", Template: "both", Models: model("right")},
		{Worker: "b/0", Template: "none", Models: model("p"), Classes: []string{"NoSuchNode"}},
	}
	got, lacks := reports.Compare(all, each, []cluster.WorkerID{"a/0", "b/0"})
	want := []status.Template{
		{Name: "both", Runs: []cluster.WorkerID{}, Lacks: "a single GPU that has all of these: left.safetensors, right.safetensors"},
		{Name: "one", Runs: []cluster.WorkerID{"b/0"}, Lacks: "a.safetensors, b.safetensors, c.safetensors, d.safetensors and 1 more"},
		{Name: "none", Runs: []cluster.WorkerID{}, Lacks: "p.safetensors, node NoSuchNode", MissingNodes: []string{"NoSuchNode"}},
		{Name: "all", Runs: []cluster.WorkerID{"a/0", "b/0"}},
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
	if want := (reports.Lack{Template: "both", What: "right.safetensors", Worker: "b/0"}); len(lacks) != len(each) || lacks[1] != want {
		t.Errorf("%+v", lacks)
	}
	before, lacks := reports.Compare(all, nil, nil)
	if len(before) != 4 || len(lacks) != 0 || before[2].Lacks != "" {
		t.Errorf("before a worker was seen something is said of templates: %+v", before)
	}
}

func TestNewTemplateIsNotReadyBeforeItHasBeenCompared(t *testing.T) {
	added := []templates.Status{{Name: "new", Models: []templates.Model{{Folder: "checkpoints", Name: "p.safetensors"}}}}
	if got, _ := reports.Compare(added, nil, []cluster.WorkerID{"a/0"}); len(got[0].Runs) > 0 || got[0].Lacks != "p.safetensors" {
		t.Errorf("got %+v", got)
	}
}
