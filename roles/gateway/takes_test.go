package gateway_test

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/deploy/test/race"
	"github.com/ahelme/comfyume/roles/comfy"
)

// take is what a page reads of one.
type take struct {
	ID   string `json:"id"`
	File struct {
		Filename, Subfolder, Type string
	}
	Kind, Shot, Seed, Model, GPU, Mark, Note, Job, V string
	N, Steps, Size, At                               int64
}

func (w *world) takes(u cluster.User) (out []take) {
	w.t.Helper()
	var list struct{ Takes []take }
	w.get(u, "/workshop/takes").want(w.t, 200).json(w.t, &list)
	return list.Takes
}

// film runs a workflow that makes one picture, and returns its file's name.
func (w *world) film(u cluster.User, prompt, flow string, seed int) string {
	w.t.Helper()
	graph := fmt.Sprintf(`{"1":{"class_type":"EmptyImage","inputs":{"width":64,"color":7}},"2":{"class_type":"Seeded","inputs":{"image":["1",0],"seed":%d}},"9":{"class_type":"SaveImage","inputs":{"images":["2",0],"filename_prefix":"shots/rain"}}}`, seed)
	w.post(u, "/prompt", `{"prompt_id":"`+prompt+`","prompt":`+graph+`,"extra_data":{"extra_pnginfo":{"workflow":{"id":"`+flow+`","nodes":[]}}}}`).want(w.t, 200)
	s := w.assign(u, prompt).begin()
	out := w.do(&files.PutOutputs{User: u, Prompt: prompt, Worker: "gpu/0", Epoch: 1, Outputs: []files.NewOutput{{Item: "9/images/0", Area: files.Output, Sub: "shots", Name: "rain_00001_.png", Ref: w.put([]byte(prompt)), Size: int64(len(prompt))}}})
	var places []files.Place
	if err := out.Decode(&places); err != nil {
		w.t.Fatal(err)
	}
	s.done(places[0].Name)
	return places[0].Name
}

// What a job made is a take of its shot, keeps what its owner says of it, and is nobody else's.
func TestTakes(t *testing.T) {
	w := open(t, options{visited: true})
	w.do(&models.SetNumbers{Workers: []cluster.WorkerID{"", "gpu/0"}})
	for i, prompt := range []string{"p1", "p2", "p3"} {
		w.film(ann, prompt, map[bool]string{true: "flow-b", false: "flow-a"}[i == 1], 40+i)
		if i == 0 {
			w.do(&state.SetLevel{Level: state.Level}) // until now the workshop had an older version
		}
	}
	w.post(ann, "/userdata/workflows%2FScene%203%2FRain.json", `{"id":"flow-a","nodes":[]}`).want(t, 200)
	all := w.takes(ann)
	told := func(all []take) (out []string) {
		for _, k := range all {
			out = append(out, fmt.Sprint(k.Job, " ", k.File.Subfolder, "/", k.File.Filename, " ", k.Kind, " ", k.Shot, " ", k.N, " ", k.Seed, " ", k.GPU, " ", k.Mark, " ", k.Note))
		}
		return out
	}
	want := "p3 shots/rain_00003_.png picture Scene 3/Rain 2 42 GPU 2  |p2 shots/rain_00002_.png picture  1 41 GPU 2  |p1 shots/rain_00001_.png picture Scene 3/Rain 1 40 GPU 2  "
	if got := strings.Join(told(all), "|"); got != want {
		t.Fatalf("the takes are\n%s\nnot\n%s", got, want)
	}

	w.post(ann, "/workshop/takes/mark", `{"ids":["`+all[0].ID+`","`+all[2].ID+`","nothing"],"mark":"star"}`).want(t, 200)
	w.post(ann, "/workshop/takes/note", `{"id":"`+all[0].ID+`","note":" warmer \n light"}`).want(t, 200)
	w.post(ann, "/workshop/takes/note", `{"id":"`+all[0].ID+`","note":"`+strings.Repeat("я", 251)+`"}`).want(t, 400) // It would be cut short.
	w.post(ann, "/workshop/takes/mark", `{"ids":["`+all[2].ID+`"],"mark":"best"}`).want(t, 400)
	for _, path := range []string{"/workshop/takes/mark", "/workshop/takes/note"} { // bob names ann's
		w.post(bob, path, `{"ids":["`+all[0].ID+`"],"id":"`+all[0].ID+`","mark":"reject"}`).want(t, 404)
	}
	if now := w.takes(ann); now[0].Mark != "star" || now[0].Note != "warmer light" || now[1].Mark != "" || now[2].Mark != "star" {
		t.Errorf("after marking: %+v", now)
	}
	if len(w.takes(bob)) != 0 {
		t.Error("bob has takes")
	}
	if strings.Contains(w.logged.String(), "warmer") {
		t.Error("the log has a note")
	}
}

// What made a take can be seen, opened and run again, or the gateway names what changed. What was
// removed comes back.
func TestTakeIsMadeAgain(t *testing.T) {
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	w.upload(ann, "/upload/image", part{"image", "sky.png", "blue"}).want(t, 200)
	const flow = `{"id":"flow-a", "nodes":[ ]}`
	const prompt = `{"1":{"class_type":"LoadImage","inputs":{"image":"sky.png"}},  "2":{"class_type":"CheckpointLoaderSimple","inputs":{"ckpt_name":"sd.safetensors"}},"9":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"a <b>"}}}`
	w.post(ann, "/prompt", `{"prompt_id":"p1","prompt":`+prompt+`,"extra_data":{"extra_pnginfo":{"workflow":`+flow+`}}}`).want(t, 200)
	s := w.assign(ann, "p1").begin()
	w.do(&files.PutOutputs{User: ann, Prompt: "p1", Worker: "gpu/0", Epoch: 1, Outputs: []files.NewOutput{{Item: "9/images/0", Area: files.Output, Name: "rain.png", Ref: w.put([]byte("p1")), Size: 2}}})
	s.done("rain.png")
	id := w.takes(ann)[0].ID
	at := "/workshop/takes/" + id

	var one struct {
		Models          []string
		Workflow, Again bool
	}
	w.get(ann, at).want(t, 200).json(t, &one)
	if fmt.Sprint(one) != "{[sd.safetensors] true true}" {
		t.Errorf("the take says %+v", one)
	}
	if got := w.get(ann, at+"/workflow").want(t, 200).body; got != flow {
		t.Errorf("its workflow is %s", got)
	}
	again := func(body string) comfy.PromptRequest {
		var said struct {
			ID string `json:"prompt_id"`
		}
		w.post(ann, at+"/again", body).want(t, 200).json(t, &said)
		row := w.job(ann, said.ID)
		req, err := comfy.UnpackRequest(row.Body)
		if err != nil {
			t.Fatal(err)
		}
		return *req
	}
	if req := again(""); string(req.Prompt) != prompt || string(comfy.Workflow(req.ExtraData)) != flow {
		t.Errorf("run again as\n%s\n%s", req.Prompt, req.ExtraData)
	}

	// A new GPU has no models yet. That only matters if it won't download them.
	blank := abilities()
	blank.ExperimentModels["checkpoints"] = []byte(`[]`)
	w.worker("gpu/0", blank)
	w.until("the model is missing", func() bool { return strings.Contains(w.post(ann, at+"/again", "").body, "no longer available") })
	model := catalogue.Model{ID: catalogue.ID{Folder: "checkpoints", Name: "sd.safetensors"}, Link: "https://example.org/sd.safetensors", Wanted: 1}
	w.do(&catalogue.Put{Model: model})
	again("")
	model.Version, model.Size = 1, 77 // another file of that name
	w.do(&catalogue.Put{Model: model})
	w.post(ann, at+"/again", "").want(t, 409)

	// Everything that it was made of is another by now.
	w.upload(ann, "/upload/image", part{"image", "sky.png", "grey"}, part{"overwrite", "", "true"}).want(t, 200)
	caps := abilities()
	caps.ExperimentModels["checkpoints"] = []byte(`[{"name": "sd.safetensors", "pathIndex": 0, "size": 2}]`)
	w.worker("gpu/0", caps)
	want := `["The model sd.safetensors has been replaced with a different file.","Your file sky.png was replaced."]`
	w.until("the gateway says "+want, func() bool {
		a := w.post(ann, at+"/again", "")
		return a.status == 409 && strings.Contains(a.body, want)
	})
	again(`{"anyway":true}`)

	w.post(ann, "/workshop/takes/mark", `{"ids":["`+id+`"],"mark":"star"}`).want(t, 200)
	w.post(ann, "/workshop/takes/remove", `{"ids":["`+id+`"]}`).want(t, 200)
	w.get(ann, at).want(t, 404)
	w.get(ann, "/view?filename=rain.png&type=output").want(t, 404)
	w.post(bob, "/workshop/takes/restore", `{"ids":["`+id+`"]}`).want(t, 404)
	w.post(ann, "/workshop/takes/restore", `{"ids":["`+id+`"]}`).want(t, 200)
	if all := w.takes(ann); len(all) != 1 || all[0].Mark != "star" || all[0].ID != id {
		t.Errorf("what came back is %+v", all)
	}
	w.get(ann, "/view?filename=rain.png&type=output").want(t, 200)
}

// A picture that came from elsewhere brings along what made it, as ComfyUI writes it there.
func TestPictureSaysWhatMadeIt(t *testing.T) {
	w := open(t, options{visited: true})
	chunk := func(kind, body string) string {
		return string(binary.BigEndian.AppendUint32(nil, uint32(len(body)))) + kind + body + "sum."
	}
	flow := `{"id": "flow-x", "nodes": []}`
	for name, texts := range map[string]string{
		"good.png": chunk("tEXt", "prompt\x00"+graph("a")) + chunk("tEXt", "workflow\x00"+flow),
		"bad.png":  chunk("tEXt", "prompt\x00{]") + chunk("tEXt", "workflow\x00[1") + "\xff\xff\xff\xfftEXt",
	} {
		ref := w.put([]byte("\x89PNG\r\n\x1a\n" + chunk("IHDR", "1234567890123") + texts))
		w.do(&files.Adopt{User: ann, Files: []files.File{{Place: files.PlaceOf(files.Output, name), Ref: ref, Size: 9}}})
	}
	for _, k := range w.takes(ann) {
		at, good := "/workshop/takes/"+k.ID, k.File.Filename == "good.png"
		var one struct{ Workflow, Again bool }
		if w.get(ann, at).want(t, 200).json(t, &one); one.Workflow != good || one.Again != good {
			t.Errorf("%s says %+v", k.File.Filename, one)
		}
		if a := w.get(ann, at+"/workflow"); good && a.body != flow || !good && a.status != 404 {
			t.Errorf("the workflow of %s: %d %s", k.File.Filename, a.status, a.body)
		}
	}
}

// withManyTakes opens a gateway where ann has 2,000 takes and 50 large workflows.
func withManyTakes(t testing.TB) *world {
	t.Helper()
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	ref := w.put([]byte("x"))
	for part := range 10 {
		prompt := fmt.Sprint("p", part)
		w.post(ann, "/prompt", `{"prompt_id":"`+prompt+`","prompt":`+graph("a")+`,"extra_data":{"extra_pnginfo":{"workflow":{"id":"flow-a"}}}}`).want(t, 200)
		s := w.assign(ann, prompt).begin()
		put := &files.PutOutputs{User: ann, Prompt: prompt, Worker: "gpu/0", Epoch: 1}
		for i := range 200 {
			put.Outputs = append(put.Outputs, files.NewOutput{Item: fmt.Sprint(i), Area: files.Output, Sub: "shots", Name: "rain_00001_.png", Ref: ref, Size: 1})
		}
		w.do(put)
		s.done("rain_00001_.png")
	}
	for i := range 50 {
		w.post(ann, fmt.Sprintf("/userdata/workflows%%2F%d.json", i), fmt.Sprintf(`{"id":"flow-%d","nodes":[%q]}`, i, strings.Repeat("x", 50_000))).want(t, 200)
	}
	return w
}

// TestManyTakes bounds the work of listing 2,000 takes by the memory allocated, which does not
// depend on the machine's load. BenchmarkManyTakes measures the time.
func TestManyTakes(t *testing.T) {
	const limit = 100 << 20
	w := withManyTakes(t)
	for _, request := range []string{"first", "second"} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		n := len(w.takes(ann))
		runtime.ReadMemStats(&after)
		allocated := after.TotalAlloc - before.TotalAlloc
		t.Logf("the %s request allocated %d MB", request, allocated>>20)
		if n != 2000 || allocated > limit && !race.Enabled { // The race detector allocates more.
			t.Errorf("the %s request listed %d takes and allocated %d MB, want 2000 and at most %d MB", request, n, allocated>>20, limit>>20)
		}
	}
}

func BenchmarkManyTakes(b *testing.B) {
	w := withManyTakes(b)
	for b.Loop() {
		w.takes(ann)
	}
}
