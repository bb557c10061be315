package gateway_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/google/go-cmp/cmp"
)

// first are workflows that lack things in every way there is.
func first() map[string]string {
	return map[string]string{
		"empty.json": `{"nodes":[],"links":[]}`,
		"fine.json":  `{"id":"` + templates.WorkflowID("fine") + `","nodes":[{"id":1,"type":"EmptyImage","mode":0},{"id":2,"type":"SaveImage","mode":0},{"id":3,"type":"MarkdownNote","mode":0}]}`,
		"lacks.json": `{"nodes":[{"id":1,"type":"NoSuchNode","mode":0},{"id":2,"type":"Bypassed","mode":4},{"id":3,"type":"Muted","mode":2},
			{"id":4,"type":"0a-sub","mode":0},{"id":5,"type":"0b-sub","mode":4},
			{"id":6,"type":"CheckpointLoaderSimple","mode":0,"widgets_values":["sd.safetensors"]},
			{"id":7,"type":"CheckpointLoaderSimple","mode":0,"widgets_values":["sub/other.safetensors"],"properties":{"models":[{"name":"sub/other.safetensors","directory":"checkpoints","url":"https://x.test/other"}]}},
			{"id":8,"type":"VAELoader","mode":4,"widgets_values":["bypassed.safetensors"]}],
		  "definitions":{"subgraphs":[{"id":"0a-sub","nodes":[{"id":1,"type":"InnerNode","mode":0},{"id":2,"type":"UNETLoader","mode":0,"widgets_values":["flux.safetensors","default"]}]},{"id":"0b-sub","nodes":[{"id":1,"type":"NeverUsed","mode":0}]}]}}`,
	}
}

// A second device, or a browser that was signed out, begins where its user was: the
// frontend's own first workflow would be red.
func TestAnotherBrowserBeginsWhereOneWas(t *testing.T) {
	w := open(t, options{visited: true, templates: folder(t, first()), first: "fine"})
	opened := func(u cluster.User) (to, workflow string) {
		b := w.browser()
		b.as(t, u)
		to = b.follow("/"+string(u)+"/").want(t, 302).header.Get("Location")
		b.follow(to).want(t, 200)
		b.follow("/"+string(u)+"/").want(t, 200) // from now on the browser remembers
		name := strings.TrimSuffix(strings.TrimPrefix(to, "/"+string(u)+"/?template="), "&source=workshop")
		return name, w.get(u, "/api/workflow_templates/workshop/"+name+".json").want(t, 200).body
	}
	if name, workflow := opened(ann); name != "fine" || workflow != first()["fine.json"] {
		t.Errorf("who did nothing yet begins with %s: %s", name, workflow)
	}
	saved, queued := `{"nodes":[],"id":"saved"}`, `{"nodes":[],"id":"queued"}`
	w.ask(ask{user: ann, method: "POST", target: "/api/userdata/workflows%2Fshot1.json", body: saved}).want(t, 200)
	if name, workflow := opened(ann); name != "where_you_were" || workflow != saved {
		t.Errorf("who saved a workflow begins with %s: %s", name, workflow)
	}
	w.ask(ask{user: ann, method: "POST", target: "/prompt", body: `{"prompt":` + graph(`1`) + `,"extra_data":{"extra_pnginfo":{"workflow":` + queued + `}}}`}).want(t, 200)
	if _, workflow := opened(ann); workflow != queued {
		t.Errorf("who queued one after that begins with %s", workflow)
	}
	if name, _ := opened(bob); name != "fine" {
		t.Errorf("a neighbour begins with %s", name)
	}
	if a := w.get(bob, "/api/workflow_templates/workshop/where_you_were.json").want(t, 200); a.body != first()["fine.json"] {
		t.Errorf("who was nowhere yet gets %s", a.body)
	}
	if a := w.get(ann, "/api/default_workflow").want(t, 200); a.body != first()["fine.json"] {
		t.Errorf("a new workflow begins with %s", a.body)
	}
}

func TestReloadAfterOpenInComfyUIOpensNoTemplate(t *testing.T) {
	for _, query := range []string{"take=t1", "shot=Bay", "template=lacks&source=workshop"} {
		w := open(t, options{templates: folder(t, first()), first: "fine"})
		w.get(ann, "/user001/?"+query).want(t, 200)
		if to := w.get(ann, "/user001/").header.Get("Location"); to != "" {
			t.Errorf("after ?%s, a reload opens %s", query, to)
		}
	}
}

// Whoever was never here lands in the default workflow, whatever the browser
// remembers of others; once it came, never again.
func TestFirstVisit(t *testing.T) {
	w := open(t, options{templates: folder(t, first()), first: "fine"})
	for _, home := range []string{"/user001/", "/"} {
		a := w.get(ann, home).want(t, 302)
		if to := a.header.Get("Location"); to != home+"?template=fine&source=workshop" || !strings.Contains(a.header.Get("Cache-Control"), "no-store") {
			t.Errorf("%s leads to %q, %q", home, to, a.header.Get("Cache-Control"))
		}
		w.get(ann, home+"?template=fine&source=workshop").want(t, 200) // no loop
		w.get(ann, home+"?x=1").want(t, 200)
		w.ask(ask{user: ann, method: "HEAD", target: home}).want(t, 200)
	}
	var packs map[string][]string
	w.get(ann, "/user001/api/workflow_templates").want(t, 200).json(t, &packs)
	if d := cmp.Diff(map[string][]string{"workshop": {"empty", "fine", "lacks"}}, packs); d != "" {
		t.Error(d)
	}
	w.get(ann, "/user001/api/workflow_templates/workshop/lacks.json").want(t, 200)
	w.get(ann, "/user001/").want(t, 302) // another one is no first visit
	if a := w.get(ann, "/user001/api/workflow_templates/workshop/fine.json").want(t, 200); a.body != first()["fine.json"] {
		t.Errorf("the template is %q", a.body)
	}
	w.get(ann, "/user001/").want(t, 200)
	w.get(ann, "/").want(t, 200)
	w.get(bob, "/user002/").want(t, 302)
	for _, target := range []string{"/api/workflow_templates/workshop/none.json", "/api/workflow_templates/other/fine.json", "/api/workflow_templates/workshop/none.jpg", "/api/workflow_templates/other/fine.jpg"} {
		w.get(ann, target).want(t, 404)
	}
	if ct := w.get(ann, "/api/workflow_templates/workshop/fine.jpg").want(t, 200).header.Get("Content-Type"); ct != "image/jpeg" {
		t.Errorf("the thumbnail is %s", ct)
	}
}

// What a template lacks is named, in subgraphs too; what is bypassed is not missed.
func TestWhatTemplatesLack(t *testing.T) {
	w := open(t, options{visited: true, templates: folder(t, first()), first: "fine"})
	want := []templates.Status{
		{Name: "empty", Title: "Empty", Empty: true, Models: []templates.Model{}, Classes: []string{}},
		{Name: "fine", Title: "Fine", Makes: templates.MakesImage, Default: true, Ready: true, Models: []templates.Model{}, Classes: []string{}},
		{Name: "lacks", Title: "Lacks", Models: []templates.Model{{Folder: "checkpoints", Name: "sub/other.safetensors"}, {Folder: "diffusion_models", Name: "flux.safetensors"}}, Classes: []string{"InnerNode", "NoSuchNode", "UNETLoader"}},
	}
	var got []templates.Status
	w.get(ann, "/user001/api/workshop/templates").want(t, 200).json(t, &got)
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
	// A worker that has them makes the list shorter at once.
	caps := abilities()
	more, err := workflow.ParseObjectInfo(caps.ObjectInfo)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"InnerNode", "NoSuchNode", "UNETLoader"} {
		more = more.With(workflow.ParseClass(name, json.RawMessage(`{"input":{},"output":[],"python_module":"custom_nodes.x"}`)))
	}
	caps.ObjectInfo = more.Marshal()
	caps.Models = map[string][]string{"checkpoints": {"sub\\other.safetensors"}, "diffusion_models": {"flux.safetensors"}}
	w.worker("gpu/1", caps)
	w.until("the template is ready", func() bool { return w.gw.Templates()[2].Ready })

	// Each is named with what it lacks, though all together lack nothing.
	caps.Models = map[string][]string{"checkpoints": {"sd.safetensors"}, "diffusion_models": {"flux.safetensors"}}
	w.worker("gpu/2", caps)
	want2 := []templates.WorkerLacks{
		{Worker: "gpu/1", Template: "lacks", Models: []templates.Model{{Folder: "checkpoints", Name: "sd.safetensors"}}, Classes: []string{}},
		{Worker: "gpu/2", Template: "lacks", Models: []templates.Model{{Folder: "checkpoints", Name: "sub/other.safetensors"}}, Classes: []string{}},
	}
	w.until("both are compared", func() bool { _, known := w.gw.LackingAt(); return len(known) == 3 })
	all, _ := w.gw.LackingAt()
	all = slices.DeleteFunc(all, func(l templates.WorkerLacks) bool { return l.Worker != "gpu/1" && l.Worker != "gpu/2" })
	if d := cmp.Diff(want2, all); d != "" {
		t.Error(d)
	}
}

// The workflows of this package run on the workshop's own small ComfyUI; none is
// told to lack anything there but sketch's own nodes, which these worlds do not have.
func TestOwnWorkflows(t *testing.T) {
	w := open(t, options{})
	list := w.gw.Templates()
	if len(list) < 2 {
		t.Fatalf("%d workflows", len(list))
	}
	defaults := 0
	for _, s := range list {
		if s.Empty || len(s.Models) > 0 {
			t.Errorf("%+v", s)
		}
		if s.Default {
			defaults++
		}
		var doc struct {
			Nodes []struct {
				ID      int
				Outputs []struct{ Links []int }
				Inputs  []struct{ Link *int }
			}
			Links [][]any
		}
		w.get(ann, "/api/workflow_templates/workshop/"+s.Name+".json").want(t, 200).json(t, &doc)
		ids := map[int]bool{}
		for _, l := range doc.Links {
			ids[int(l[0].(float64))] = true
		}
		for _, n := range doc.Nodes {
			for _, in := range n.Inputs {
				if in.Link != nil && !ids[*in.Link] {
					t.Errorf("%s: node %d hangs on link %d, which is not there", s.Name, n.ID, *in.Link)
				}
			}
			for _, out := range n.Outputs {
				for _, l := range out.Links {
					if !ids[l] {
						t.Errorf("%s: node %d feeds link %d, which is not there", s.Name, n.ID, l)
					}
				}
			}
		}
	}
	if defaults != 1 {
		t.Errorf("%d defaults", defaults)
	}
}

// A page that is open has a template in its lists as soon as it is in the folder.
// The limit of two seconds is checked in virtual time, in templates/live_test.go.
func TestNewTemplateIsInOpenLists(t *testing.T) {
	dir := folder(t, map[string]string{"broken.json": `{`, "fine.json": first()["fine.json"]}) // which keeps nobody out
	w := open(t, options{visited: true, templates: dir})
	if err := os.WriteFile(filepath.Join(dir, "new shot.json"), []byte(first()["lacks.json"]), 0o600); err != nil {
		t.Fatal(err)
	}
	w.until("the new one is listed", func() bool {
		return strings.Contains(w.get(bob, "/api/userdata?dir=workflows").body, "new shot.json") && strings.Contains(w.get(ann, "/api/workflow_templates").body, "new shot")
	})
	w.until("it is compared with what GPUs have", func() bool {
		all, _ := w.gw.LackingAt()
		return slices.ContainsFunc(all, func(l templates.WorkerLacks) bool { return l.Template == "new shot" })
	})
	w.until("the broken one is named", func() bool { what, _ := w.gw.TemplatesProblem(); return strings.Contains(what, "broken.json") })
}
