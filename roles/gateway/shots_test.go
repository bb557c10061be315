package gateway_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/comfy"
)

func workflowWith(id, value string) string {
	return fmt.Sprintf(`{"id":%q,"nodes":[{"id":1,"type":"CheckpointLoaderSimple","widgets_values":[%q]}]}`, id, value)
}

// finishShot runs a queued job of ann's to one take.
func (w *world) finishShot(prompt string) {
	w.t.Helper()
	s := w.assign(ann, prompt).begin()
	output := files.NewOutput{Item: "9/images/0", Area: files.Output, Name: prompt + ".png", Ref: w.put([]byte(prompt)), Size: int64(len(prompt))}
	w.do(&files.PutOutputs{User: ann, Prompt: prompt, Worker: "gpu/0", Epoch: 1, Outputs: []files.NewOutput{output}})
	s.done(output.Name)
}

// renderShot queues a workflow as the stock frontend does without our script, and runs it.
func (w *world) renderShot(prompt, workflow string) {
	w.t.Helper()
	w.post(ann, "/prompt", `{"prompt_id":"`+prompt+`","prompt":`+graph(prompt)+`,"extra_data":{"extra_pnginfo":{"workflow":`+workflow+`}}}`).want(w.t, 200)
	w.finishShot(prompt)
}

func (w *world) wantShots(want ...string) {
	w.t.Helper()
	var got []string
	for _, k := range w.takes(ann) {
		got = append(got, fmt.Sprintf("%s #%d", k.Shot, k.N))
	}
	slices.Sort(got)
	if diff := cmp.Diff(want, got); diff != "" {
		w.t.Errorf("takes (-want +got):\n%s", diff)
	}
}

func sharedIDWorld(t *testing.T) *world {
	w := open(t, options{visited: true, templates: folder(t, map[string]string{
		"ltx.json": workflowWith("shared", "dev.safetensors"), "ltx_distilled.json": workflowWith("shared", "distilled.safetensors"),
	})})
	w.do(&state.SetLevel{Level: state.Level})
	return w
}

func TestTemplatesAndHandoutsWithOneIDAreSeparateShots(t *testing.T) {
	w := sharedIDWorld(t)
	full := w.get(ann, workflowRoute("ltx")).want(t, 200).body
	w.give("Rain", strings.Replace(full, "dev.safetensors", "rain.safetensors", 1), nil)
	w.renderShot("p1", w.get(ann, workflowRoute("ltx_distilled")).want(t, 200).body)
	w.renderShot("p2", full)
	w.renderShot("p3", w.get(ann, workflowRoute("Class/01 Rain")).want(t, 200).body)
	w.renderShot("p4", full)
	w.wantShots("Class/01 Rain #1", "ltx #1", "ltx #2", "ltx_distilled #1")

	for prompt, want := range map[string]string{"p1": "LTX Distilled", "p2": "LTX", "p3": "Class/01 Rain"} {
		if got := w.job(ann, prompt).Title; got != want {
			t.Errorf("job %s is named %q, want %q", prompt, got, want)
		}
	}
	// ComfyUI's queue finds a job's tab by the id that the page sent.
	id := comfy.WorkflowID([]byte(`{"extra_pnginfo":{"workflow":` + full + `}}`))
	var list struct{ Jobs []comfy.Job }
	w.get(ann, "/api/jobs?workflow_id="+id).want(t, 200).json(t, &list)
	if len(list.Jobs) != 3 || slices.ContainsFunc(list.Jobs, func(j comfy.Job) bool { return j.WorkflowID != id }) {
		t.Errorf("the jobs of workflow %s are %+v", id, list.Jobs)
	}
}

func TestSaveAsMovesNoTakes(t *testing.T) {
	w := sharedIDWorld(t)
	template := w.get(ann, workflowRoute("ltx")).want(t, 200).body
	w.renderShot("p1", template)
	w.renderShot("p2", template)
	take := "/workshop/takes/" + w.takes(ann)[0].ID
	reopened := w.get(ann, take+"/workflow").want(t, 200).body
	w.post(ann, workflowRoute("Rooftop"), reopened).want(t, 200)
	w.wantShots("ltx #1", "ltx #2")

	w.renderShot("p3", reopened)
	w.wantShots("Rooftop #1", "ltx #1", "ltx #2")

	var again struct {
		ID string `json:"prompt_id"`
	}
	w.post(ann, take+"/again", "").want(t, 200).json(t, &again)
	w.finishShot(again.ID)
	w.wantShots("Rooftop #1", "ltx #1", "ltx #2", "ltx #3")

	w.post(ann, workflowRoute("Rooftop")+"/move/workflows%2FShot%203.json", "").want(t, 200)
	w.ask(ask{user: ann, method: "DELETE", target: workflowRoute("ltx")}).want(t, 204)
	w.wantShots("Shot 3 #1", "ltx #1", "ltx #2", "ltx #3")
}

func TestDeletingTheOriginalMovesNoTakes(t *testing.T) {
	w := sharedIDWorld(t)
	original, duplicate := workflowWith("own", "a"), workflowWith("own", "b")
	w.post(ann, workflowRoute("A"), original).want(t, 200)
	w.post(ann, workflowRoute("B"), duplicate).want(t, 200)
	w.renderShot("p1", original)
	w.renderShot("p2", duplicate)
	w.ask(ask{user: ann, method: "DELETE", target: workflowRoute("A")}).want(t, 204)
	w.renderShot("p3", duplicate)
	w.wantShots("A #1", "B #1", "B #2")
}

func TestTakesRecordedUnderASharedIDAreNamedByTheirModel(t *testing.T) {
	w := sharedIDWorld(t)
	body, hash, err := comfy.PackRequest(&comfy.PromptRequest{Prompt: []byte(graph("a"))})
	if err != nil {
		t.Fatal(err)
	}
	for _, model := range []string{"distilled", "dev"} {
		w.do(&jobs.Submit{ID: jobs.ID{User: ann, Prompt: model}, Body: body, BodyHash: hash, WorkflowID: "shared", Recipe: jobs.Recipe{Model: model + ".safetensors"}})
		w.finishShot(model)
	}
	w.wantShots("ltx #2", "ltx_distilled #1")
}

func TestJobsAreNotNamedAfterAModel(t *testing.T) {
	w := sharedIDWorld(t)
	const prompt = `{"1":{"class_type":"EmptyImage","inputs":{"width":64,"color":7}},"2":{"class_type":"CheckpointLoaderSimple","inputs":{"ckpt_name":"sd.safetensors"}},` +
		`"9":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"a"}}}`
	for id, tc := range map[string]struct{ extra, want string }{
		"api":      {`{}`, "API workflow"},
		"unsaved":  {`{"extra_pnginfo":{"workflow":{"id":"x"}}}`, "Unsaved workflow"},
		"official": {`{"extra_pnginfo":{"workflow":{"id":"x"}},"workshop":{"name":"video_wan"}}`, "video_wan"},
	} {
		w.post(ann, "/prompt", `{"prompt_id":"`+id+`","prompt":`+prompt+`,"extra_data":`+tc.extra+`}`).want(t, 200)
		if got := w.job(ann, id).Title; got != tc.want {
			t.Errorf("job %s is named %q, want %q", id, got, tc.want)
		}
	}
	w.finishShot("official")
	w.wantShots("video_wan #1")
}

func TestOfficialTemplateNamesItsJobsWithoutOurScript(t *testing.T) {
	w := open(t, options{visited: true, official: shelf(t, "pages/templates/video_wan.json", workflowWith("wan", "wan.safetensors"))})
	w.do(&state.SetLevel{Level: state.Level})
	w.renderShot("p1", w.get(ann, "/templates/video_wan.json").want(t, 200).body)
	w.wantShots("video_wan #1")
}

// An earlier release recorded takes under the id in the template's file, and the template is now served with another.
func TestATemplateKeepsOneShotAcrossTheUpgrade(t *testing.T) {
	w := sharedIDWorld(t)
	const prompt = `{"1":{"class_type":"EmptyImage","inputs":{"width":64,"color":7}},"9":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"a"}}}`
	extra := `{"extra_pnginfo":{"workflow":` + workflowWith("shared", "dev.safetensors") + `}}`
	body, hash, err := comfy.PackRequest(&comfy.PromptRequest{Prompt: []byte(prompt), ExtraData: []byte(extra)})
	if err != nil {
		t.Fatal(err)
	}
	w.do(&jobs.Submit{ID: jobs.ID{User: ann, Prompt: "old"}, Body: body, BodyHash: hash, WorkflowID: "shared"})
	w.finishShot("old")
	old := w.takes(ann)[0].ID
	served := w.get(ann, workflowRoute("ltx")).want(t, 200).body
	w.renderShot("new", served)
	var again struct {
		ID string `json:"prompt_id"`
	}
	w.post(ann, "/workshop/takes/"+old+"/again", "").want(t, 200).json(t, &again)
	w.finishShot(again.ID)
	w.renderShot("newer", served)
	w.wantShots("ltx #1", "ltx #2", "ltx #3", "ltx #4")

	var list struct {
		Shots map[string]string
		Takes []struct {
			ID     string
			N      int
			ShotID string `json:"shot_id"`
		}
	}
	w.get(ann, "/workshop/takes").want(t, 200).json(t, &list)
	for _, k := range list.Takes {
		if k.ShotID != list.Takes[0].ShotID || (k.ID == old) != (k.N == 1) {
			t.Errorf("the takes are %+v", list.Takes)
		}
	}
	// The desk prefers these names to a job's title.
	if name, ok := list.Shots["shared"]; ok {
		t.Errorf("every job with the shared id would be shown as %q", name)
	}
}
