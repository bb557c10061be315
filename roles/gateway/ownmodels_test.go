package gateway_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
)

func TestOwnModelIsItsOwnersAlone(t *testing.T) {
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	bring := func(folder, name, content string) string {
		var b begun
		r := w.post(ann, "/workshop/uploads", fmt.Sprintf(`{"folder":%q,"name":%q,"size":%d}`, folder, name, len(content)))
		if r.json(t, &b); b.ID == "" {
			return r.body
		}
		w.ask(partOf(ann, b.ID, 0, content)).want(t, 200)
		return w.post(ann, "/workshop/uploads/"+b.ID+"/finish", "").body
	}
	good := string(weightstest.Noise(1, 500))
	for _, c := range [][4]string{
		{"checkpoints", "a.ckpt", good, "must be .safetensors"},
		{"custom_nodes", "a.safetensors", good, "has no model folder"},
		{"../loras", "a.safetensors", good, "has no model folder"},
		{"loras", "GW-files.safetensors", good, "isn't a valid model name"},
		{"loras", "a.safetensors", "", "is empty"},
		{"loras", "a.safetensors", "PK\x03\x04 pickled", "can run code"},
		{"loras", "a.safetensors", good[:499], "is incomplete"},
		{"checkpoints", "sd.safetensors", good, "The workshop already has a model called"},
		{"checkpoints", "../../mine.safetensors", good, `"name":"mine.safetensors"}`},
		{"loras", "UP.SAFETENSORS", "PK\x03\x04 pickled", "can run code"},
		{"loras", "UP.SAFETENSORS", string(weightstest.Noise(2, 500)), `"name":"UP.safetensors"}`},
		{"loras", "UP.SafeTensors", good, "You already have a model called UP.safetensors"},
		{"loras", "UP.CKPT", good, "must be .safetensors"},
		{"checkpoints", "mine.safetensors", good, "You already have a model called"},
	} {
		if got := bring(c[0], c[1], c[2]); !strings.Contains(got, c[3]) {
			t.Errorf("%s/%s is answered with %s", c[0], c[1], got)
		}
	}
	for _, path := range []string{"/object_info", "/object_info/CheckpointLoaderSimple", "/models/checkpoints", "/experiment/models/checkpoints", "/workshop/models"} {
		if !strings.Contains(w.get(ann, path).body, "mine.safetensors") || strings.Contains(w.get(bob, path).body, "mine") {
			t.Errorf("%s does not offer it to its owner, or does to another", path)
		}
	}
	prompt := `{"prompt_id":"p1","prompt":{"77":{"class_type":"CheckpointLoaderSimple","inputs":{"ckpt_name":"mine.safetensors"}},` + graph("x")[1:] + `}`
	w.post(ann, "/prompt", prompt).want(t, 200)
	if got := w.job(ann, "p1").Models; len(got) != 1 || got[0] != string(ann)+"/mine.safetensors" {
		t.Errorf("the job needs %v", got)
	}
	s := w.assign(ann, "p1").begin()
	w.do(&files.PutOutputs{User: ann, Prompt: "p1", Worker: "gpu/0", Epoch: 1, Outputs: []files.NewOutput{{Item: "9/images/0", Area: files.Output, Name: "a.png", Ref: w.put([]byte("p1")), Size: 2}}})
	s.done("a.png")
	if !strings.Contains(w.get(ann, "/workshop/takes/home.zip").body, "mine.safetensors,1,checkpoints,500,"+weightstest.Sum([]byte(good))) {
		t.Error("the ZIP does not have its digest")
	}
	const it = `{"folder":"checkpoints","name":"mine.safetensors","owner":"` + string(ann) + `"}`
	w.post(bob, "/workshop/models/remove", it).want(t, 404)
	w.post(ann, "/workshop/models/remove", it).want(t, 200)
	if strings.Contains(w.get(ann, "/object_info").body, "mine.safetensors") {
		t.Error("it is still offered")
	}
}

func TestParticipantsLinksReachNothingInsideAndAreBounded(t *testing.T) {
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	inside := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a link reached a local server") }))
	defer inside.Close()
	link := func(n int) string {
		return fmt.Sprintf(`{"folder":"loras","link":"%s/%d.safetensors"}`, inside.URL, n)
	}
	if got := w.post(ann, "/workshop/models", link(0)).want(t, 400).body; !strings.Contains(got, "private or local address") {
		t.Errorf("it is answered with %s", got)
	}
	for path, want := range map[string]string{"/models/5?modelVersionId=7": "private or local address", "/file/d/abc/view?usp=sharing": "drop it on the Uploads page"} {
		if got := w.post(bob, "/workshop/models", `{"link":"`+inside.URL+path+`"}`).want(t, 400).body; !strings.Contains(got, want) {
			t.Errorf("%s is answered with %s", path, got)
		}
	}
	for n := range catalogue.MaxOfOne {
		w.post(ann, "/workshop/models/ask", link(n)).want(t, 200)
	}
	w.post(ann, "/workshop/models/ask", link(99)).want(t, 429)
	w.post(bob, "/workshop/models/ask", link(99)).want(t, 200)
}
