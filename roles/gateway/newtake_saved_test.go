package gateway_test

import (
	"encoding/json"
	"fmt"
	"hash/fnv"
	"net/url"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/gateway"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

const (
	lookDocument = "/userdata/workflows%2FLook.json"
	lookForm     = "/workshop/new?template=workflows/Look.json"
	fromLook     = `"template":"workflows/Look.json"`
)

// ownLook is twoPassTemplate with bob's image, and with pairs of other replacements.
func ownLook(changes ...string) string {
	return strings.NewReplacer(append(changes, "example.png", "still.png")...).Replace(twoPassTemplate)
}

func (w deskWorld) saveLook(flow string) {
	w.t.Helper()
	w.post(bob, lookDocument, flow).want(w.t, 200)
}

// runOnCanvas queues a workflow as a user's browser would, and returns the job's ID.
func (w deskWorld) runOnCanvas(u cluster.User, flow, hint string) string {
	w.t.Helper()
	prompt, err := saved.Prompt([]byte(flow), w.gw.Classes())
	if err != nil {
		w.t.Fatal(err)
	}
	var job struct {
		ID string `json:"prompt_id"`
	}
	body := fmt.Sprintf(`{"prompt":%s,"extra_data":{"workshop":%s,"extra_pnginfo":{"workflow":%s}}}`, rawjson.Encode(prompt), hint, flow)
	w.ask(ask{user: u, method: "POST", target: "/prompt", body: body, header: []string{"Origin: http://workshop.test"}}).want(w.t, 200).json(w.t, &job)
	return job.ID
}

func TestFormReportsASavedWorkflowsFixedSeed(t *testing.T) {
	w := openDesk(t, nil)
	isReported := func(target string) bool {
		return strings.Contains(w.get(bob, target).want(t, 200).body, `"fixed_seed":true`)
	}
	if isReported("/workshop/new?template=two_passes.json") {
		t.Error("a class template's seed, which is only an example, is reported")
	}
	for name, c := range map[string]struct {
		flow string
		want bool
	}{
		"at the top level": {ownLook(`12,"fixed"`, `12,"randomize"`), true},
		"in a subgraph":    {ownLook(`5,"fixed"`, `5,"randomize"`), true},
		"nowhere":          {ownLook(`"fixed"`, `"randomize"`), false},
	} {
		w.saveLook(c.flow)
		if got := isReported(lookForm); got != c.want {
			t.Errorf("with a seed fixed %s, fixed_seed is %t", name, got)
		}
		if seed := w.inputs(w.create(200, fromLook).Jobs[0])["2.seed"]; seed == "5" {
			t.Errorf("with a seed fixed %s, the take kept the saved seed", name)
		}
	}
}

func TestSavingAgainChangesLaterTakesOnly(t *testing.T) {
	w := openDesk(t, nil)
	w.saveLook(ownLook("0.5]", "0.25]"))
	var form struct{ Version string }
	w.get(bob, lookForm).want(t, 200).json(t, &form)
	asShown := fromLook + `,"version":` + quoted(form.Version)
	draft := w.finish(w.create(200, asShown+`,"full_size":`+fortySteps).Jobs[0])
	w.saveLook(ownLook("0.5]", "0.25]", `"type":"Draw"`, `"type":"Draw","pos":[5,5]`))
	w.create(200, asShown)

	w.saveLook(ownLook("0.5]", "0.75]"))
	w.refused(409, asShown, "saved again")
	take := `"take":` + quoted(draft.ID)
	for request, want := range map[string]string{fromLook: "0.75", take + `,"new_seeds":true`: "0.25", take + `,"in_full":true`: "0.25"} {
		if got := w.inputs(w.create(200, request).Jobs[0]); got["3:7.strength"] != want || got["2.seed"] == "5" || got["has workflow"] != "true" {
			t.Errorf("%s queued %v, want the strength %s and a new seed", request, got, want)
		}
	}
	w.post(bob, lookDocument+"/move/workflows%2FOther.json", "").want(t, 200)
	w.refused(404, fromLook, "“Look” was renamed or deleted")
	w.ask(ask{user: bob, method: "DELETE", target: "/userdata/workflows%2FOther.json"}).want(t, 204)
	w.refused(404, `"template":"workflows/Other.json"`, "renamed or deleted")
	w.create(200, take+`,"overnight":true,"values":[{"node":"2","widget":"steps","value":"30"}]`)
}

func TestWorkflowSavedFromADraftOnlyReportsItsFullSize(t *testing.T) {
	w := openDesk(t, nil)
	w.saveLook(ownLook())
	draft := w.finish(w.create(200, fromLook+`,"full_size":`+fortySteps).Jobs[0])
	flow := w.get(bob, "/workshop/takes/"+draft.ID+"/workflow").want(t, 200).body
	if !strings.Contains(flow, `"workshopDraft":[{"node":"2","widget":"steps","value":"40","draft":"4"}]`) {
		t.Fatalf("the draft's workflow is %s", flow)
	}
	w.saveLook(flow)
	if form := w.get(bob, lookForm).want(t, 200).body; !strings.Contains(form, `"full_size":`+fortySteps) {
		t.Errorf("the form is %s", form)
	}
	job := w.create(200, fromLook).Jobs[0]
	if steps, full := w.inputs(job)["2.steps"], w.job(bob, job).Recipe.Provenance.FullSize; steps != "4" || full != "" {
		t.Errorf("the job has %s steps and the full size %q, want what was saved and no draft", steps, full)
	}
	w.saveLook(strings.Replace(flow, `"draft":"4"`, `"draft":"5"`, 1))
	if form := w.get(bob, lookForm).want(t, 200).body; strings.Contains(form, "full_size") {
		t.Errorf("with another size than the draft's, the form is %s", form)
	}
}

func TestUnusableSavedWorkflowsAreExplained(t *testing.T) {
	w := openDesk(t, nil)
	for _, c := range []struct{ flow, words string }{
		{"", "empty"},
		{"null", "empty"},
		{"\x89PNG\x00", "corrupt"},
		{ownLook()[:300], "line 3 isn't valid JSON"},
		{`{"nodes":[]}`, "empty"},
		{`{"nodes":[null,7,{"id":{},"widgets_values":3}]}`, "ComfyUI"},
		{strings.Repeat("[", 100_000), "corrupt"},
		{graph("api"), "workflow format"},
		{ownLook("an example", strings.Repeat("x", 4<<20)), "too large"},
		{`{"nodes":[` + strings.Repeat("{},", 500_000) + `{}]}`, "too large"},
		{oneNode("Unknown", ""), "Run it once in ComfyUI"},
		{twoPassTemplate, "from your uploads"},
	} {
		w.saveLook(c.flow)
		w.get(bob, lookForm).want(t, 200)
		w.refused(400, fromLook, c.words)
	}
	w.saveLook(oneNode("Paid", `"a lighthouse",1,"fixed"`))
	w.refused(409, fromLook, "Comfy.org")
	w.saveLook("\ufeff" + strings.ReplaceAll(ownLook(), "\n", "\r\n"))
	w.create(200, fromLook)
	w.get(ann, lookForm).want(t, 404)
	w.post(ann, "/workshop/new", "{"+fromLook+"}").want(t, 404)
	w.newFilm(bob, "{}")
	w.refused(404, `"template":"workflows/../.workshop/films.json"`, "renamed or deleted")
}

func TestSavedWorkflowObeysTheQueueLimit(t *testing.T) {
	w := openDesk(t, func(c *gateway.Config) { c.MaxWaiting = func() uint64 { return 2 } })
	w.saveLook(ownLook())
	w.refused(429, fromLook+`,"count":3`, "Nothing was queued")
	w.create(200, fromLook+`,"count":2`)
}

func TestInexactWorkflowUsesItsUnchangedCanvasRun(t *testing.T) {
	w := openDesk(t, nil)
	dated := func(values string) string { return ownLook(`["shot"]`, `["%date:yyyy%"]`, `5,"fixed",4`, values) }
	const hint, runOnce = `{"name":"Look","saved":true}`, "Run it once in ComfyUI"
	flow := dated(`5,"randomize",4`)
	w.saveLook(flow)
	w.upload(ann, "/upload/image", part{"image", "still.png", "another still"}).want(t, 200)
	w.runOnCanvas(ann, flow, hint)
	w.runOnCanvas(bob, flow, "{}") // as a program
	w.runOnCanvas(bob, dated(`5,"randomize",9`), hint)
	w.refused(400, fromLook, runOnce)

	wantSteps := func(want int64) {
		t.Helper()
		if got := w.job(bob, w.create(200, fromLook).Jobs[0]).Recipe; got.Steps != want || got.Seed == "5" {
			t.Errorf("the job has %+v, want %d steps and a new seed", got, want)
		}
	}
	run := w.runOnCanvas(bob, flow, hint)
	wantSteps(4)
	w.finish(run)
	w.post(bob, "/history", `{"clear":true}`).want(t, 200)
	w.saveLook(dated(`6,"randomize",4`)) // The run drew another seed.
	wantSteps(4)

	flow = dated(`6,"randomize",7`)
	w.saveLook(flow)
	w.refused(400, fromLook, runOnce)
	sum := fnv.New32a()
	_, _ = sum.Write([]byte(flow))
	updatedByFrontend := strings.Replace(flow, `"type":"Draw"`, `"type":"Draw","properties":{"ver":"2"}`, 1)
	w.runOnCanvas(bob, updatedByFrontend, fmt.Sprintf(`{"name":"Look","saved":true,"checksum":%d}`, sum.Sum32()))
	wantSteps(7)
}

func TestOneRunAndOneSaveAreEnoughWhateverTheSeedsMode(t *testing.T) {
	w := openDesk(t, nil)
	for i, mode := range []string{"increment", "decrement", "randomize", "fixed"} {
		dated := func(seed, steps int) string {
			return ownLook(`["shot"]`, `["%date:yyyy%"]`, `5,"fixed",4`, fmt.Sprintf("%d,%q,%d", seed, mode, steps))
		}
		w.runOnCanvas(bob, dated(5, 10+i), `{"name":"Look","saved":true}`)
		w.saveLook(dated(map[string]int{"increment": 6, "decrement": 4, "randomize": 77, "fixed": 5}[mode], 10+i))
		if got := w.job(bob, w.create(200, fromLook).Jobs[0]).Recipe.Steps; got != int64(10+i) {
			t.Errorf("%s: the job has %d steps", mode, got)
		}
		w.saveLook(dated(6, 30))
		w.refused(400, fromLook, "Run it once in ComfyUI")
	}
}

func TestRememberedFormFollowsItsFileUserAndNodes(t *testing.T) {
	w := openDesk(t, nil)
	formHas := func(u cluster.User, path string, parts ...string) {
		t.Helper()
		form := w.get(u, "/workshop/new?template=workflows/"+path).want(t, 200).body
		for _, part := range parts {
			if !strings.Contains(form, part) {
				t.Errorf("%s's form of %s lacks %s: %s", u, path, part, form)
			}
		}
	}
	w.saveLook(ownLook())
	w.post(ann, "/userdata/workflows%2FCopy.json", ownLook()).want(t, 200)
	for range 2 {
		formHas(bob, "Look.json", `"title":"Look"`, `"value":"still.png"`, `"max":"50"`)
		formHas(ann, "Copy.json", `"title":"Copy"`, `"role":"image","value":""`)
	}
	w.saveLook(ownLook(`5,"fixed"`, `5,"randomize"`))
	formHas(bob, "Look.json", `"role":"seed","value":"5"`)
	w.saveLook(ownLook(`5,"fixed"`, `6,"randomize"`, `"type":"Draw"`, `"type":"Draw","pos":[123,456]`))
	formHas(bob, "Look.json", `"role":"seed","value":"6"`)
	if flow := w.get(bob, "/workshop/takes/"+w.finish(w.create(200, fromLook).Jobs[0]).ID+"/workflow").body; !strings.Contains(flow, "[123,456]") {
		t.Errorf("the take has an earlier layout: %s", flow)
	}
	w.changeClasses(`"max": 50`, `"max": 40`)
	formHas(bob, "Look.json", `"max":"40"`)
}

// changeClasses restarts the GPU with pairs of replacements in its node definitions.
func (w deskWorld) changeClasses(changes ...string) {
	w.t.Helper()
	before, caps := w.gw.Classes(), abilities()
	caps.ObjectInfo = json.RawMessage(strings.NewReplacer(changes...).Replace(deskClasses) + paidClasses[1:] + nodes[1:])
	w.worker("gpu/0", caps)
	w.until("the new nodes are known", func() bool { return w.gw.Classes() != before })
}

func TestTakesRunAgainAfterComfyUIIsRolledBack(t *testing.T) {
	w := openDesk(t, nil)
	const steps = `"max": 50}]}`
	w.changeClasses(steps, steps+`, "optional": {"bit_depth": [["auto", "8"]], "lora": [["a.safetensors", "b.safetensors"]]}`)
	w.saveLook(ownLook(`"fixed",4]`, `"fixed",4,"auto","b.safetensors"]`))
	draft := w.finish(w.create(200, fromLook+`,"full_size":`+fortySteps).Jobs[0])
	w.changeClasses(steps, steps+`, "optional": {"bit_depth": ["INT", {"default": 8}], "lora": [["a.safetensors", "b.safetensors"]]}`)

	const change = "doesn't accept “auto” for bit_depth in the Draw node, so the default, 8, will be used."
	take, again := `"take":`+quoted(draft.ID), "/workshop/takes/"+draft.ID+"/again"
	for _, body := range []string{
		w.post(bob, again, "{}").want(t, 409).body,
		w.get(bob, "/workshop/new?take="+draft.ID).want(t, 200).body,
		w.get(bob, "/workshop/new?in_full=1&take="+draft.ID).want(t, 200).body,
		w.get(bob, "/workshop/new?overnight=1&take="+draft.ID).want(t, 200).body,
	} {
		if !strings.Contains(body, change) {
			t.Errorf("the change isn't reported in %s", body)
		}
	}
	var rerun struct {
		ID string `json:"prompt_id"`
	}
	w.post(bob, again, `{"anyway":true}`).want(t, 200).json(t, &rerun)
	for _, id := range []string{rerun.ID, w.create(200, take+`,"new_seeds":true`).Jobs[0], w.create(200, take+`,"in_full":true`).Jobs[0]} {
		if got := w.inputs(id); got["2.bit_depth"] != "8" || got["has workflow"] != "true" {
			t.Errorf("the job has %v", got)
		}
	}
	w.create(200, take+`,"overnight":true,"values":[{"node":"2","widget":"steps","value":"30"}]`)
	if list := w.get(bob, "/workshop/dailies").body; !strings.Contains(list, "bit_depth") {
		t.Errorf("the overnight render doesn't list the change: %s", list)
	}

	// A missing model, or a value that has no optional default, is never replaced.
	w.changeClasses(steps, steps+`, "optional": {"bit_depth": [["auto"]], "lora": [["a.safetensors"]]}`)
	w.post(bob, again, `{"anyway":true}`).want(t, 400)
	w.changeClasses(steps, `"max": 3, "default": 2}]}`)
	w.post(bob, again, `{"anyway":true}`).want(t, 400)
}

// BenchmarkSavedForm asks for the form of a chain of nodes, as a visible Film page does every 20 seconds.
func BenchmarkSavedForm(b *testing.B) {
	for _, length := range []int{30, 300} {
		nodes, links := []string{`{"id":1,"type":"Blank"}`}, []string{}
		for i := 2; i <= length; i++ {
			class, input, values := "Draw", "image", fmt.Sprintf(`"text %d",%[1]d,"fixed",4`, i)
			if i == length {
				class, input, values = "SaveImage", "images", `"shot"`
			}
			nodes = append(nodes, fmt.Sprintf(`{"id":%d,"type":%q,"inputs":[{"name":%q,"type":"IMAGE","link":%[1]d}],"widgets_values":[%[4]s]}`, i, class, input, values))
			links = append(links, fmt.Sprintf(`[%d,%d,0,%[1]d,0,"IMAGE"]`, i, i-1))
		}
		flow := `{"nodes":[` + strings.Join(nodes, ",") + `],"links":[` + strings.Join(links, ",") + `]}`
		for name, query := range map[string]string{"as saved": "", "with a value": "&values=" + url.QueryEscape(`[{"node":"2","widget":"steps","value":"9"}]`)} {
			b.Run(fmt.Sprint(length, " nodes ", name), func(b *testing.B) {
				w := openDesk(b, nil)
				w.saveLook(flow)
				if form := w.get(bob, lookForm+query).want(b, 200).body; !strings.Contains(form, `"declined":""`) {
					b.Fatal(form)
				}
				for b.Loop() {
					w.get(bob, lookForm+query).want(b, 200)
				}
			})
		}
	}
}

func TestChosenHandoutBringsItsFiles(t *testing.T) {
	w := openDesk(t, nil)
	w.give("Rain", twoPassTemplate, []cluster.User{bob}, classroom.Input{Name: "example.png", Ref: w.put([]byte("rain")), Size: 4})
	const file = "workflows/Class/01 Rain.json"
	form, view := "/workshop/new?template="+url.QueryEscape(file), w.look(bob, signin.Identity{})
	if own, other := w.get(bob, "/workshop/new/workflows").body, w.get(ann, "/workshop/new/workflows").body; !strings.Contains(own, file) || strings.Contains(other, "Rain") {
		t.Errorf("its recipient lists %s, and a classmate %s", own, other)
	}
	w.get(ann, form).want(t, 404)
	w.ask(ask{target: view + form}).want(t, 200)
	w.ask(ask{method: "POST", target: view + "/workshop/new", body: `{"template":"` + file + `"}`}).want(t, 403)
	w.get(bob, "/view?type=input&filename=example.png").want(t, 404)
	if got := w.inputs(w.create(200, `"template":"`+file+`"`).Jobs[0]); got["1.image"] != "example.png" {
		t.Errorf("the job has %v", got)
	}
}

func TestCanvasTakesGoWhereTheCanvasSays(t *testing.T) {
	w := openDesk(t, nil)
	withID := func(id string) string { return ownLook(`"id":"x"`, `"id":`+quoted(id)) }
	template := templates.WorkflowID("two_passes")
	w.saveLook(withID("own"))
	w.give("Rain", withID("given"), nil)
	run := func(id, hint, wantFilm string) string {
		t.Helper()
		var said struct{ Film, Shot string }
		extra := `{"workshop":` + hint + `,"extra_pnginfo":{"workflow":{"id":"` + id + `"}}}`
		w.get(bob, "/workshop/film/destination?extra_data="+url.QueryEscape(extra)).want(t, 200).json(t, &said)
		take := w.finish(w.runOnCanvas(bob, withID(id), hint))
		var film struct{ Shots json.RawMessage }
		w.get(bob, "/workshop/film?film="+wantFilm).want(t, 200).json(t, &film)
		if said.Film != wantFilm || said.Shot != take.ShotTitle || !strings.Contains(string(film.Shots), quoted(take.ShotID)) {
			t.Errorf("%s: the canvas says %+v, the take is %+v, and film %s has %s", hint, said, take, wantFilm, film.Shots)
		}
		return take.ShotID
	}
	const templateTab, ownTab = `{"name":"two_passes"}`, `{"name":"Look","saved":true}`
	second, shotsIn := w.newFilm(bob, "{}"), map[string][3]string{}
	for _, film := range []string{"first", second, second, "first"} {
		w.post(bob, "/workshop/films/open?film="+film, "{}").want(t, 200)
		got := [3]string{run(template, templateTab, film), run("given", `{"name":"Class/01 Rain","saved":true}`, film), run("official", `{"name":"video_wan"}`, film)}
		if before, ok := shotsIn[film]; ok && before != got {
			t.Errorf("the shots were %q, and are now %q", before, got)
		}
		shotsIn[film] = got
		run("own", ownTab, "first")
		run(template, `{"name":"two_passes take 1","shot":"`+template+`"}`, "first")
	}
	picked := `{"name":"Look","saved":true,"film":"` + second + `"}`
	if one, another := run("own", picked, second), run("own", picked, second); one != another {
		t.Errorf("picking a film made the shots %s and %s", one, another)
	}
	run("new", `{"name":"Unsaved Workflow","film":"`+second+`"}`, second)
	run("own", ownTab, "first")

	third := w.newFilm(bob, "{}")
	w.post(bob, "/workshop/films/open?film="+second, "{}").want(t, 200)
	w.editFilm(bob, "/shot?film="+second, map[string]any{"id": shotsIn[second][0], "film": third})
	run(template, templateTab, second)
	w.post(bob, "/prompt", `{"prompt_id":"program","prompt":`+graph("p")+`,"extra_data":{"workshop":{"film":"gone"},"extra_pnginfo":{"workflow":{"id":"`+template+`"}}}}`).want(t, 200)
	if got := w.job(bob, "program").WorkflowID; got != template {
		t.Errorf("a program's job is in %s", got)
	}
}

func TestFilmIsNotSentTheNamesOfUnusedWorkflows(t *testing.T) {
	w := openDesk(t, nil)
	w.saveLook(ownLook())
	named := func(query string) bool { return strings.Contains(w.get(bob, "/workshop/takes"+query).body, "Look") }
	if !named("") || named("?shots=used") {
		t.Error("only the full list should name a workflow that has never run")
	}
	w.runOnCanvas(bob, ownLook(), `{"name":"Look","saved":true}`)
	if !named("?shots=used") {
		t.Error("a workflow with a job isn't named")
	}
}

// BenchmarkOpenFilm makes the requests with which the Film page starts, for someone with 30 takes.
func BenchmarkOpenFilm(b *testing.B) {
	for _, count := range []int{5, 500} {
		b.Run(fmt.Sprint(count, " workflows"), func(b *testing.B) {
			w := openDesk(b, nil)
			for i := range count {
				data := []byte(ownLook(`"id":"x"`, fmt.Sprintf(`"id":%q`, templates.WorkflowID(fmt.Sprint(i)))))
				w.do(&files.PutDoc{User: bob, Path: fmt.Sprintf("workflows/Look %d.json", i), Data: data, Size: int64(len(data))})
			}
			for range 30 {
				w.finish(w.create(200, fromTemplate).Jobs[0])
			}
			sent := 0
			for b.Loop() {
				sent = 0
				for _, route := range []string{"class", "films", "film?delta=", "takes?shots=used&delta=", "queue", "failures?delta=", "dailies?delta=", "uploads", "new/templates", "new?template=workflows/Look+1.json"} {
					sent += len(w.get(bob, "/workshop/"+route).want(b, 200).body)
				}
			}
			b.ReportMetric(float64(sent), "bytes")
		})
	}
}

func TestViewersListOfWorkflowsHasNoKeys(t *testing.T) {
	w := openDesk(t, nil)
	w.post(bob, "/userdata/workflows%2FRain%20"+promptKey+".json", twoPassTemplate).want(t, 200)
	const list = "/workshop/new/workflows"
	own, viewed := w.get(bob, list).body, w.ask(ask{target: w.look(bob, signin.Identity{}) + list}).body
	if findKey(own) == "" || findKey(viewed) != "" || !strings.Contains(viewed, "Rain") {
		t.Errorf("the owner gets %s, and a viewer %s", own, viewed)
	}
}
