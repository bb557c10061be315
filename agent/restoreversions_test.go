package agent_test

import (
	"bytes"
	"testing"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/mediatest"
)

// finishVideo commits what a GPU would, and returns the take's ID.
func finishVideo(p *participant, name string, origin jobs.Provenance) string {
	n, _ := p.agent.Storage()
	ref, size, err := n.Blobs.Put(p.t.Context(), bytes.NewReader(mediatest.Clip{Frames: 6}.Bytes(p.t)), -1)
	p.must(err)
	history, _, err := n.Blobs.Put(p.t.Context(), bytes.NewReader(comfy.Pack([]byte(`{"prompt":[1,"",{},{},[]],"outputs":{}}`))), -1)
	p.must(err)
	lease := jobs.Lease{Job: jobs.ID{User: p.user, Prompt: name}, Worker: "gpu/0", Epoch: 1}
	output := files.NewOutput{Item: "9/images/0", Area: files.Output, Name: name + "_00001_.mp4", Ref: ref, Size: size}
	_, err = n.Core.Propose.Propose(p.t.Context(),
		&jobs.Submit{ID: lease.Job, BodyHash: name, Body: comfy.Pack([]byte(`{"prompt":{}}`)), WorkflowID: "scene", Recipe: jobs.Recipe{Provenance: origin}},
		&jobs.Assign{Lease: lease}, &jobs.Started{Lease: lease},
		&files.PutOutputs{User: p.user, Prompt: name, Worker: lease.Worker, Epoch: 1, Outputs: []files.NewOutput{output}},
		&jobs.Finish{Lease: lease, State: jobs.Done, History: history, Outputs: 1})
	p.must(err)
	return p.takeOf(name).ID
}

func TestRestoredCutUsesTheSameVersions(t *testing.T) {
	t.Parallel()
	c := newClass(t)
	c.backupsPage = openBackupsPage(t, c.config(t))
	p := c.owner
	render := func(name, draft string) string {
		return finishVideo(p, name, jobs.Provenance{FinalOf: draft, Version: true})
	}
	first, second := finishVideo(p, "a", jobs.Provenance{FullSize: "[]"}), finishVideo(p, "b", jobs.Provenance{FullSize: "[]"})
	p.post("/workshop/cut/add", object{"ids": []string{first, second}})
	render("older", first)
	newer, rejected := render("newer", first), render("rejected", second)
	p.post("/workshop/takes/mark", object{"ids": []string{newer}, "mark": "star"})
	p.post("/workshop/takes/mark", object{"ids": []string{rejected}, "mark": "reject"})
	expect := func(when, first, second string) {
		t.Helper()
		if clips := p.cut().Clips; len(clips) != 2 || clips[0]["id"] != first || clips[1]["id"] != second || clips[0]["gap"] != nil {
			t.Errorf("%s, the cut is %v, want %s and %s", when, clips, first, second)
		}
	}
	expect("before the backup", newer, second)
	backup, _ := c.backUp()

	c.admin("remove", object{"user": p.user, "files": true})
	c.addAgain(p)
	c.restoreFiles(p, backup)
	expect("after the restore", newer, second)

	p.post("/workshop/takes/mark", object{"ids": []string{rejected}, "mark": ""})
	c.restoreFiles(p, backup)
	expect("after another choice and a repeated restore", newer, rejected)
}
