package gateway_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/comfy"
)

func TestDailyDiffersOnlyInWhatWasNamed(t *testing.T) {
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	const prompt = `{"1":{"class_type":"EmptyImage",  "inputs":{"width":64,"color":7}},"2":{"class_type":"Seeded","inputs":{"image":["1",0],"seed":41}},"9":{"class_type":"SaveImage","inputs":{"images":["2",0],"filename_prefix":"a <b>"}}}`
	const flow = `{"id":"shot","nodes":[{"id":1,"widgets_values":[64,7]}]}`
	w.post(ann, "/prompt", `{"prompt_id":"p1","prompt":`+prompt+`,"extra_data":{"extra_pnginfo":{"workflow":`+flow+`}}}`).want(t, 200)
	s := w.assign(ann, "p1").begin()
	w.do(&files.PutOutputs{User: ann, Prompt: "p1", Worker: "gpu/0", Epoch: 1, Outputs: []files.NewOutput{{Item: "9/images/0", Area: files.Output, Name: "rain.png", Ref: w.put([]byte("p1")), Size: 2}}})
	s.done("rain.png")
	at := "/workshop/takes/" + w.takes(ann)[0].ID + "/daily"
	change := func(node, input, value string) string {
		return fmt.Sprintf(`{"changes":[{"node":%q,"input":%q,"value":%s}]}`, node, input, value)
	}
	for body, words := range map[string]string{
		change("1", "width", "64.0"):            "Change at least one setting",
		change("1", "width", "99999999"):        "The EmptyImage node rejected these settings: Value 99999999 bigger than max",
		change("1", "width", `["2",0]`):         "is not a valid value for width",
		change("2", "seed", "5"):                "setting in node",
		change("9", "filename_prefix", `"../"`): "setting in node",
	} {
		if got := w.post(ann, at, body).want(t, 400).body; !strings.Contains(got, words) {
			t.Errorf("%s is answered with %s", body, got)
		}
	}
	w.post(bob, at, change("1", "width", "128")).want(t, 404)
	w.post(ann, at, change("1", "width", "128")).want(t, 200)
	w.post(ann, at, change("1", "width", "256")).want(t, 200) // in its place
	var list struct{ Dailies []struct{ ID string } }
	if w.get(ann, "/workshop/dailies").json(t, &list); len(list.Dailies) != 1 {
		t.Fatalf("the list is %+v", list)
	}
	if got := w.get(ann, "/prompt").body; !strings.Contains(got, `"queue_remaining":0`) {
		t.Errorf("by day it stands in the queue: %s", got)
	}
	id := list.Dailies[0].ID
	w.post(bob, "/workshop/dailies/"+id+"/remove", "").want(t, 404)

	w.do(&dailies.Begin{ID: jobs.ID{User: ann, Prompt: id}, Try: 1})
	job := w.job(ann, id+"-1")
	req, err := comfy.UnpackRequest(job.Body)
	if err != nil {
		t.Fatal(err)
	}
	if string(req.Prompt) != strings.Replace(prompt, "64", "256", 1) || string(comfy.Workflow(req.ExtraData)) != strings.Replace(flow, "64", "256", 1) || job.WorkflowID != "shot" {
		t.Errorf("the daily of %q runs as\n%s\n%s", job.WorkflowID, req.Prompt, req.ExtraData)
	}

	for i := 1; i < dailies.MaxOpen; i++ {
		w.do(&dailies.Ask{Wish: dailies.Wish{Draft: fmt.Sprint(i), Job: jobs.Submit{ID: jobs.ID{User: ann, Prompt: fmt.Sprint("d", i)}, Body: []byte("x")}}})
	}
	if got := w.post(ann, at, change("1", "width", "128")).want(t, 429).body; !strings.Contains(got, "overnight queue is full (100 waiting)") {
		t.Errorf("one too many is answered with %s", got)
	}
}
