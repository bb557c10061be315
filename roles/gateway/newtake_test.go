package gateway_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway"
	"github.com/ahelme/comfyume/roles/gateway/prompts"
)

const deskClasses = `{
"Draw": {"input": {"required": {"image": ["IMAGE"], "prompt": ["STRING", {"multiline": true, "dynamicPrompts": true}], "seed": ["INT", {"min": 0, "max": 18446744073709551615}], "steps": ["INT", {"min": 1, "max": 50}]}}, "output": ["IMAGE"], "python_module": "nodes"},
"Film": {"input": {"required": {"length": ["INT", {"min": 1, "max": 200, "step": 8}]}}, "output": ["IMAGE"], "python_module": "nodes"},
"Imagine": {"input": {"required": {"ckpt_name": [["fast.safetensors"]]}}, "output": ["IMAGE"], "python_module": "nodes"},
"Blank": {"input": {"required": {}}, "output": ["IMAGE"], "python_module": "nodes"},
"Paint": {"input": {"required": {"width": ["INT", {"min": 0, "max": 512, "step": 8}], "height": ["INT", {}], "zoom": ["INT", {}]}}, "output": ["IMAGE"], "python_module": "nodes"},
"ComfySwitchNode": {"input": {"required": {"switch": ["BOOLEAN", {}], "on_false": ["IMAGE"], "on_true": ["IMAGE"]}}, "output": ["IMAGE"], "python_module": "nodes"},
"Refine": {"input": {"required": {"image": ["IMAGE"], "noise_seed": ["INT", {"min": 10, "max": 19}], "strength": ["FLOAT", {"min": 0, "max": 1}]}}, "output": ["IMAGE"], "python_module": "nodes"},
"Encode": {"input": {"optional": {"mask": ["MASK"], "refs": ["COMFY_AUTOGROW_V3", {"template": {"input": {"required": {"image": ["IMAGE"]}}, "prefix": "image_", "min": 0, "max": 4}}]}}, "output": ["CONDITIONING"], "python_module": "nodes"},
"Sample": {"input": {"required": {"positive": ["CONDITIONING"], "negative": ["CONDITIONING"], "seed": ["INT", {"min": 0, "max": 1000000}]}}, "output": ["IMAGE"], "python_module": "nodes"},
"PackBlur": {"input": {"required": {"image": ["IMAGE"]}}, "output": ["IMAGE"], "python_module": "custom_nodes.pack"},`

// twoPassTemplate draws from an image, and refines the result in a subgraph that doesn't show its seed.
const twoPassTemplate = `{"id":"x","version":0.4,"nodes":[
{"id":1,"type":"LoadImage","outputs":[{"name":"IMAGE","type":"IMAGE","links":[1]}],"widgets_values":["example.png","image"]},
{"id":2,"type":"Draw","inputs":[{"name":"image","type":"IMAGE","link":1}],"outputs":[{"name":"IMAGE","type":"IMAGE","links":[2]}],"widgets_values":["an example",5,"fixed",4]},
{"id":3,"type":"5a1f0c9e-0000-4000-8000-000000000001","inputs":[{"name":"image","type":"IMAGE","link":2}],"outputs":[{"name":"IMAGE","type":"IMAGE","links":[3]}],"widgets_values":[]},
{"id":9,"type":"SaveImage","inputs":[{"name":"images","type":"IMAGE","link":3}],"widgets_values":["shot"]}],
"links":[[1,1,0,2,0,"IMAGE"],[2,2,0,3,0,"IMAGE"],[3,3,0,9,0,"IMAGE"]],
"definitions":{"subgraphs":[{"id":"5a1f0c9e-0000-4000-8000-000000000001","name":"Second pass","inputs":[{"name":"image","type":"IMAGE","linkIds":[4]}],"outputs":[{"name":"IMAGE","type":"IMAGE","linkIds":[5]}],
"nodes":[{"id":7,"type":"Refine","inputs":[{"name":"image","type":"IMAGE","link":4}],"outputs":[{"name":"IMAGE","type":"IMAGE","links":[5]}],"widgets_values":[12,"fixed",0.5]}],
"links":[{"id":4,"origin_id":-10,"origin_slot":0,"target_id":7,"target_slot":0,"type":"IMAGE"},{"id":5,"origin_id":7,"origin_slot":0,"target_id":-20,"target_slot":0,"type":"IMAGE"}]}]}}`

// oneNode returns a workflow that saves the image of one node.
func oneNode(class, values string) string {
	return `{"version":0.4,"nodes":[{"id":1,"type":"` + class + `","outputs":[{"name":"IMAGE","type":"IMAGE","links":[1]}],"widgets_values":[` + values + `]},
{"id":9,"type":"SaveImage","inputs":[{"name":"images","type":"IMAGE","link":1}],"widgets_values":["shot"]}],"links":[[1,1,0,9,0,"IMAGE"]]}`
}

// deskWorld has the templates two_passes, plain, paid and with_pack. bob has the upload still.png.
type deskWorld struct{ *world }

func openDesk(t testing.TB, change func(*gateway.Config)) deskWorld {
	t.Helper()
	dir := t.TempDir()
	for name, flow := range map[string]string{
		"two_passes": twoPassTemplate, "plain": oneNode("EmptyImage", "64,7"), "paid": oneNode("Paid", `"a lighthouse",1,"fixed"`), "with_pack": oneNode("PackBlur", ""),
	} {
		if err := os.WriteFile(filepath.Join(dir, name+".json"), []byte(flow), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	w := deskWorld{open(t, options{visited: true, noGPU: true})}
	w.do(&state.SetLevel{Level: state.Level})
	caps := abilities()
	caps.ObjectInfo = json.RawMessage(deskClasses + paidClasses[1:] + nodes[1:])
	w.worker("gpu/0", caps)
	w.reopen(t, func(c *gateway.Config) {
		c.TemplateDir, c.Course = func() string { return dir }, w.machine.Course
		c.SignIn = w.sign // It makes the viewing links.
		if change != nil {
			change(c)
		}
	})
	w.until("the nodes are known", func() bool { _, ok := w.gw.Classes().Class("Draw"); return ok })
	w.upload(bob, "/upload/image", part{"image", "still.png", "a still"}).want(t, 200)
	return w
}

const (
	stillValue    = `{"node":"1","widget":"image","value":"still.png"}`
	fromTemplate  = `"template":"two_passes.json","values":[` + stillValue + `]`
	withFixedSeed = `"template":"two_passes.json","values":[` + stillValue + `,{"node":"2","widget":"seed","value":"77"}]`
)

type queued struct {
	Jobs    []string
	Batch   string
	ShotID  string `json:"shot_id"`
	Error   struct{ Type, Message string }
	Repeats *struct{ Take, Label string }
}

func (w deskWorld) create(status int, members string) (q queued) {
	w.t.Helper()
	w.post(bob, "/workshop/new", "{"+members+"}").want(w.t, status).json(w.t, &q)
	return q
}

// refused checks that a request is refused with these words, and queues nothing.
func (w deskWorld) refused(status int, members, words string) queued {
	w.t.Helper()
	before := w.openJobs()
	q := w.create(status, members)
	if !strings.Contains(q.Error.Message, words) || w.openJobs() != before {
		w.t.Errorf("%s: got %q and %d new jobs, want %q and none", members, q.Error.Message, w.openJobs()-before, words)
	}
	return q
}

func (w deskWorld) openJobs() (n int) {
	w.machine.Jobs(func(t *jobs.Table) { n = t.Remaining(bob) })
	return n
}

// inputs returns a job's values by "node.input", and checks that its workflow holds the same.
func (w deskWorld) inputs(id string) map[string]string {
	w.t.Helper()
	req, err := comfy.UnpackRequest(w.job(bob, id).Body)
	if err != nil {
		w.t.Fatal(err)
	}
	g, err := workflow.ParseGraph(req.Prompt)
	if err != nil {
		w.t.Fatal(err)
	}
	var reopened map[string]saved.Node
	if flow := comfy.Workflow(req.ExtraData); flow != nil {
		if reopened, err = saved.ExactPrompt(flow, w.gw.Classes()); err != nil {
			w.t.Fatal(err)
		}
	}
	values := map[string]string{"has workflow": strconv.FormatBool(reopened != nil)}
	for _, n := range g.Nodes {
		for _, in := range n.Inputs {
			values[n.ID+"."+in.Name] = rawjson.Scalar(in.Raw)
			if shown := reopened[n.ID].Inputs[in.Name]; reopened != nil && rawjson.Scalar(shown) != rawjson.Scalar(in.Raw) {
				w.t.Errorf("%s.%s is %s in the prompt, and %s in the workflow", n.ID, in.Name, in.Raw, shown)
			}
		}
	}
	return values
}

type deskTake struct {
	ID, Job, Batch, Template string
	N                        int
	ShotID                   string `json:"shot_id"`
	ShotTitle                string `json:"shot_title"`
	VariedFrom               string `json:"varied_from"`
	FinalOf                  string `json:"final_of"`
	Draft                    bool
}

// finish runs one of bob's jobs, and returns its take.
func (w deskWorld) finish(id string) deskTake {
	w.t.Helper()
	s := w.assign(bob, id).begin()
	w.do(&files.PutOutputs{User: bob, Prompt: id, Worker: "gpu/0", Epoch: 1, Outputs: []files.NewOutput{
		{Item: "9/images/0", Area: files.Output, Name: id + ".png", Ref: w.put([]byte(id)), Size: int64(len(id))},
	}})
	w.do(&jobs.GpuDone{Lease: s.lease})
	s.done(id + ".png")
	var list struct{ Takes []deskTake }
	w.get(bob, "/workshop/takes").want(w.t, 200).json(w.t, &list)
	at := slices.IndexFunc(list.Takes, func(t deskTake) bool { return t.Job == id })
	if at < 0 {
		w.t.Fatalf("job %s made no take", id)
	}
	return list.Takes[at]
}

type deskForm struct {
	Fields, Others []struct{ Node, Widget, Label, Kind, Value string }
	Declined, Open string
	Estimate       struct {
		GPU       int64 `json:"gpu_ms"`
		StartsAt  int64 `json:"starts_at"`
		Note      string
		Allowance int64 `json:"allowance_ms"`
		FinishBy  int64 `json:"finish_by"`
	}
}

func (w deskWorld) form(query string) (f deskForm) {
	w.t.Helper()
	w.get(bob, "/workshop/new?"+query).want(w.t, 200).json(w.t, &f)
	return f
}

func TestNewTakeFromATemplate(t *testing.T) {
	w := openDesk(t, nil)
	var list struct {
		Templates []struct {
			File, Thumbnail, Declined string
			Inputs                    []string
		}
	}
	w.get(bob, "/workshop/new/templates").want(t, 200).json(t, &list)
	if all := list.Templates; len(all) != 4 || all[3].File != "with_pack.json" || all[3].Declined == "" || !strings.Contains(fmt.Sprint(all), "two_passes.jpg  [image]") {
		t.Fatalf("templates = %+v", all)
	}
	w.get(bob, strings.TrimPrefix(list.Templates[0].Thumbnail, "..")).want(t, 200)
	if got := fmt.Sprint(w.form("template=two_passes.json").Fields); got != "[{2 prompt Prompt text an example} {1 image Image image } {2 seed Seed integer 5}]" {
		t.Errorf("fields = %s", got)
	}

	request := `"template":"two_passes.json","count":4,"request":"r1","values":[` + stillValue + `,{"node":"2","widget":"prompt","value":"a {red|red} kite over the bay, at dusk"}]`
	q := w.create(200, request)
	first, second := map[string]bool{"5": true}, map[string]bool{"12": true}
	for _, id := range q.Jobs {
		in := w.inputs(id)
		first[in["2.seed"]], second[in["3:7.noise_seed"]] = true, true
		if seed, _ := strconv.Atoi(in["3:7.noise_seed"]); seed < 10 || seed > 19 || in["2.prompt"] != "a red kite over the bay, at dusk" || in["1.image"] != "still.png" || in["has workflow"] != "true" {
			t.Errorf("job %s has %v", id, in)
		}
		if j := w.job(bob, id); j.Priority != jobs.Normal || len(j.Inputs) != 1 {
			t.Errorf("job %s has priority %d and inputs %v", id, j.Priority, j.Inputs)
		}
	}
	if len(first) != 5 || len(second) != 5 {
		t.Errorf("with the template's own, the seeds are %v and %v; want five of each", first, second)
	}
	take := w.finish(q.Jobs[0])
	if again := w.create(200, request); !slices.Equal(again.Jobs, q.Jobs) || again.ShotID != q.ShotID || w.openJobs() != 3 {
		t.Errorf("the same request again gives %+v and %d open jobs", again, w.openJobs())
	}
	if take.ShotID != q.ShotID || !strings.HasSuffix(take.ShotTitle, "kite over the bay") || take.Batch != q.Batch || take.Template != "Two Passes" || take.VariedFrom != "" {
		t.Errorf("take = %+v", take)
	}
	if flow := w.get(bob, "/workshop/takes/"+take.ID+"/workflow").want(t, 200).body; !strings.Contains(flow, `"a red kite over the bay, at dusk"`) {
		t.Errorf("the take opens as %s", flow)
	}

	typed := w.create(200, withFixedSeed+`,"shot":{"id":`+quoted(q.ShotID)+`}`)
	if in := w.inputs(typed.Jobs[0]); in["2.seed"] != "77" || in["3:7.noise_seed"] != "12" || w.finish(typed.Jobs[0]).N != 2 {
		t.Errorf("with a typed seed and a chosen shot, the job has %v", in)
	}
	if named := w.finish(w.create(200, fromTemplate+`,"shot":{"title":"Opening"}`).Jobs[0]); named.ShotTitle != "Opening" || named.N != 1 {
		t.Errorf("the first take of a named shot is %+v", named)
	}
}

func TestLargeSeedsThatComfyUIKeepsStayExact(t *testing.T) {
	w := openDesk(t, nil)
	for _, seed := range []string{"9007199254740992", "18446744073709550000"} {
		q := w.create(200, fmt.Sprintf(`"template":"two_passes.json","values":[%s,{"node":"2","widget":"seed","value":%q}]`, stillValue, seed))
		if got := w.inputs(q.Jobs[0])["2.seed"]; got != seed {
			t.Errorf("seed %s runs as %s", seed, got)
		}
	}
}

func TestNewTakeRefusesBadInput(t *testing.T) {
	w := openDesk(t, nil)
	w.upload(ann, "/upload/image", part{"image", "anns.png", "hers"}).want(t, 200)
	with := func(node, widget, value string) string {
		return fmt.Sprintf(`"template":"two_passes.json","values":[%s,{"node":%q,"widget":%q,"value":%q}]`, stillValue, node, widget, value)
	}
	for members, words := range map[string]string{
		`"template":"two_passes.json"`:                        "Choose an image for Image",
		with("1", "image", "anns.png"):                        "Choose an image",
		with("1", "image", "../user001/input/anns.png"):       "Choose an image",
		with("2", "steps", "4.5"):                             "Enter a whole number for Steps",
		with("2", "steps", "51"):                              "Steps must be at most 50",
		with("2", "seed", "18446744073709551616"):             "Seed must be at most",
		with("2", "seed", "9007199254740993"):                 "ComfyUI would round 9007199254740993",
		with("2", "seed", "18446744073709551615"):             "up to 15 digits for Seed",
		with("3:7", "strength", "NaN"):                        "Enter a number for Strength",
		with("2", "image", "1"):                               "no \"image\" setting",
		fromTemplate + `,"count":5`:                           "1 to 4",
		fromTemplate + `,"count":-1`:                          "1 to 4",
		fromTemplate + `,"take":"0"`:                          "either a template or a take",
		fromTemplate + `,"overnight":true`:                    "existing take",
		fromTemplate + `,"vary":{"node":"2","widget":"seed"}`: "one value for each",
		`"template":"plain.json","count":2`:                   "no seed",
		`"template":"with_pack.json"`:                         "hasn't prepared",

		fromTemplate + `,"vary":{"node":"2","widget":"steps","values":["8","8"]}`:  "would be the same",
		fromTemplate + `,"vary":{"node":"2","widget":"steps","values":["8","99"]}`: "at most 50",
	} {
		w.refused(400, members, words)
	}
	w.refused(404, `"template":"gone.json"`, "no longer available")
	w.refused(404, fromTemplate+`,"shot":{"id":"gone"}`, "shot no longer exists")
	if f := w.form("template=with_pack.json"); !strings.Contains(f.Declined, "hasn't prepared") || f.Open != "../?template=with_pack&source=workshop" {
		t.Errorf("a template with a node pack has the form %+v", f)
	}
}

func TestVariationsAndFinalsStayInTheirShot(t *testing.T) {
	w := openDesk(t, nil)
	draft := w.finish(w.create(200, withFixedSeed).Jobs[0])
	from := `"take":"` + draft.ID + `"`
	w.get(ann, "/workshop/new?take="+draft.ID).want(t, 404)
	for _, members := range []string{from + `,"new_seeds":true`, from + `,"overnight":true`, `"template":"plain.json","shot":{"id":` + quoted(draft.ShotID) + `}`} {
		w.post(ann, "/workshop/new", "{"+members+"}").want(t, 404)
	}

	q := w.create(200, from+`,"count":2,"new_seeds":true,"values":[{"node":"2","widget":"prompt","value":"rain"}]`)
	a, b := w.inputs(q.Jobs[0]), w.inputs(q.Jobs[1])
	if a["2.prompt"] != "rain" || a["2.seed"] == b["2.seed"] || a["2.seed"] == "77" || a["3:7.noise_seed"] == "12" || a["has workflow"] != "true" {
		t.Errorf("the variations have %v and %v", a, b)
	}
	if take := w.finish(q.Jobs[0]); take.ShotID != draft.ShotID || take.N != 2 || take.VariedFrom != draft.ID || take.Batch != q.Batch || take.Template != "Two Passes" {
		t.Errorf("a variation of %+v is %+v", draft, take)
	}
	q = w.create(200, from+`,"vary":{"node":"3:7","widget":"strength","values":["0.25","1"]}`)
	if a, b = w.inputs(q.Jobs[0]), w.inputs(q.Jobs[1]); a["3:7.strength"] != "0.25" || b["3:7.strength"] != "1" || b["2.seed"] != "77" || b["has workflow"] != "true" {
		t.Errorf("with a varied setting, the jobs have %v and %v", a, b)
	}

	if got := fmt.Sprint(w.form("overnight=1&take=" + draft.ID).Fields); got != "[{2 steps Steps integer 4}]" {
		t.Errorf("an overnight render offers %s", got)
	}
	w.refused(400, from+`,"overnight":true,"values":[{"node":"2","widget":"prompt","value":"rain"}]`, "keeps the prompt")
	night := from + `,"overnight":true,"request":"n","values":[{"node":"2","widget":"steps","value":"30"}]`
	id := w.create(200, night).Jobs[0]
	w.do(&dailies.Begin{ID: jobs.ID{User: bob, Prompt: id}, Try: 1})
	if again := w.create(200, night); again.Jobs[0] != id || strings.Count(w.get(bob, "/workshop/dailies").body, `"draft"`) != 1 {
		t.Errorf("the same request again added the render %s", again.Jobs[0])
	}
	if in := w.inputs(id + "-1"); in["2.steps"] != "30" || in["2.seed"] != "77" {
		t.Errorf("the final has %v", in)
	}
	if final := w.finish(id + "-1"); final.FinalOf != draft.ID || final.ShotID != draft.ShotID {
		t.Errorf("the final of %+v is %+v", draft, final)
	}
}

func TestTakeThatOnlyABrowserCouldConvertIsVariedFromItsPrompt(t *testing.T) {
	w := openDesk(t, nil)
	const prompt = `{"1":{"class_type":"Local","inputs":{"prompt":"a bus","seed":18446744073709551615}},"2":{"class_type":"PackBlur","inputs":{"image":["1",0]}},"9":{"class_type":"SaveImage","inputs":{"images":["2",0],"filename_prefix":"x"}}}`
	const flow = `{"id":"w","nodes":[{"id":1,"type":"Local","widgets_values":["a bus",18446744073709551615,"fixed"]},{"id":2,"type":"PackBlur"},{"id":5,"type":"GetNode"}]}`
	w.post(bob, "/prompt", promptBody("p", prompt, `"extra_pnginfo":{"workflow":`+flow+`}`)).want(t, 200)
	id := w.create(200, `"take":"`+w.finish("p").ID+`","new_seeds":true`).Jobs[0]
	job := w.job(bob, id)
	req, err := comfy.UnpackRequest(job.Body)
	if err != nil {
		t.Fatal(err)
	}
	g, err := workflow.ParseGraph(req.Prompt)
	if err != nil {
		t.Fatal(err)
	}
	n, _ := g.Node("1")
	seed, _ := n.Input("seed")
	changed := strings.NewReplacer("18446744073709551615", string(seed.Raw))
	if len(seed.Raw) > 10 || string(req.Prompt) != changed.Replace(prompt) || string(comfy.Workflow(req.ExtraData)) != changed.Replace(flow) || job.WorkflowID != "w" {
		t.Errorf("the variation in shot %q runs as\n%s\n%s", job.WorkflowID, req.Prompt, req.ExtraData)
	}
}

func TestRepeatsAreReported(t *testing.T) {
	w := openDesk(t, nil)
	id := w.create(200, withFixedSeed+`,"shot":{"title":"Bay"}`).Jobs[0]
	if q := w.refused(409, withFixedSeed, "already queued"); q.Repeats == nil {
		t.Error("a repeat of a queued job isn't marked as one")
	}
	take := w.finish(id)
	w.upload(bob, "/upload/image", part{"image", "copy.png", "a still"}).want(t, 200)
	for _, members := range []string{withFixedSeed, strings.Replace(withFixedSeed, "still.png", "copy.png", 1), `"take":"` + take.ID + `"`} {
		if q := w.refused(409, members, "only repeat Take 1 of Bay"); q.Repeats == nil || q.Repeats.Take != take.ID {
			t.Errorf("%s: repeats = %+v", members, q.Repeats)
		}
	}
	again := "/workshop/takes/" + take.ID + "/again"
	for body, status := range map[string]int{`{"allow_repeat":false}`: 409, `{}`: 200} {
		if got := w.post(bob, again, body).want(t, status).body; !strings.Contains(got, `"label":"Take 1 of Bay"`) {
			t.Errorf("Run again with %s answers %s", body, got)
		}
	}
	w.create(200, withFixedSeed+`,"allow_repeat":true`)
	w.create(200, withFixedSeed+`,"new_seeds":true`)
	w.upload(bob, "/upload/image", part{"image", "still.png", "another still"}, part{"overwrite", "", "true"}).want(t, 200)
	w.create(200, withFixedSeed)
}

func TestBatchWithAFixedSeedGetsOneNotice(t *testing.T) {
	now := time.Now()
	w := openDesk(t, func(c *gateway.Config) { c.Now = func() time.Time { return now } })
	notices := func(u cluster.User) string {
		var class struct {
			Repeats []struct {
				Take, Label string
				Jobs        []string
				Latest      bool
			}
		}
		w.get(u, "/workshop/class").want(t, 200).json(t, &class)
		return fmt.Sprint(class.Repeats)
	}
	queue := func(id string, seed int) {
		prompt := fmt.Sprintf(`{"1":{"class_type":"Local","inputs":{"prompt":"a bus","seed":%d}},%s}`, seed, saveNode)
		w.post(bob, "/prompt", promptBody(id, prompt, `"workshop":{"name":"Bus"},"extra_pnginfo":{"workflow":{"id":"w","nodes":[]}}`)).want(t, 200)
	}
	queue("a", 1)
	queue("other", 2)
	if got := notices(bob); got != "[]" {
		t.Errorf("different seeds give the notices %s", got)
	}
	for _, id := range []string{"b", "c", "d"} {
		queue(id, 1)
	}
	if got := notices(bob); got != "[{ a job that is already queued [b c d] true}]" {
		t.Errorf("while the batch waits, the notices are %s", got)
	}
	w.post(bob, "/jobs/cancel", `{"job_ids":["a"]}`).want(t, 200)
	if got := notices(bob); got != "[{ a job that is already queued [c d] true}]" {
		t.Errorf("once b is needed for the take, the notices are %s", got)
	}
	take := w.finish("b")
	if got, others := notices(bob), notices(ann); got != "[{"+take.ID+" Take 1 of Bus [c d] true}]" || others != "[]" {
		t.Errorf("the notices are %s, and another user's %s", got, others)
	}
	queue("new", 3)
	if got := notices(bob); got != "[{"+take.ID+" Take 1 of Bus [] false}]" {
		t.Errorf("after a job with a new seed, the notices are %s", got)
	}
	for seed := 4; seed <= 6; seed++ {
		queue(fmt.Sprint("first", seed), seed)
		queue(fmt.Sprint("second", seed), seed)
	}
	const queued = "{ a job that is already queued "
	if got := notices(bob); got != "["+queued+"[second6] true} "+queued+"[] false} "+queued+"[] false}]" {
		t.Errorf("after four repeated runs, the notices are %s", got)
	}
}

func TestDeskJobsPassTheSameAdmission(t *testing.T) {
	four := fromTemplate + `,"count":4`
	for name, tt := range map[string]struct {
		change func(*gateway.Config)
		status int
		words  string
	}{
		"job limit":  {func(c *gateway.Config) { c.QueueLimit = func(cluster.User) int64 { return 3 } }, 429, "Nothing was queued. You can have up to 3 jobs"},
		"GPU time":   {func(c *gateway.Config) { c.Quota = func(cluster.User) error { return prompts.TooMuchGPU(10) } }, 429, "10 min per 24 hours"},
		"full queue": {func(c *gateway.Config) { c.MaxWaiting = func() uint64 { return 3 } }, 429, "queue is too full"},
	} {
		t.Run(name, func(t *testing.T) { openDesk(t, tt.change).refused(tt.status, four, tt.words) })
	}
	t.Run("disk", func(t *testing.T) {
		var checksLeft atomic.Int64
		checksLeft.Store(1000)
		w := openDesk(t, func(c *gateway.Config) {
			c.Room = func(cluster.User, int64) error {
				if checksLeft.Add(-1) < 0 {
					return cluster.Errorf(cluster.NoSpace, "The disk is full.")
				}
				return nil
			}
		})
		checksLeft.Store(2)
		w.refused(cluster.NoSpace.Status(), four, "The disk is full.")
	})
	t.Run("ended course", func(t *testing.T) {
		w := openDesk(t, nil)
		w.asInstructor(&course.End{Until: time.Now().Add(time.Hour).UnixMilli()})
		w.refused(403, four, "ended")
	})
	t.Run("paid node", func(t *testing.T) {
		w := openDesk(t, nil)
		w.refused(409, `"template":"paid.json"`, "needs your Comfy.org API key")
		w.useKey("bobs-key")
		for _, id := range w.create(200, `"template":"paid.json","count":2`).Jobs {
			if tokens, _ := w.gw.Secrets(t.Context(), jobs.ID{User: bob, Prompt: id}); tokens["api_key_comfy_org"] != "bobs-key" {
				t.Errorf("job %s gets %v", id, tokens)
			}
		}
	})
	t.Run("model conflict", func(t *testing.T) {
		const prompt = `{"1":{"class_type":"Local","inputs":{"prompt":"a bus","seed":1,"model":["2",0]}},"2":{"class_type":"CheckpointLoaderSimple","inputs":{"ckpt_name":"sd.safetensors"}},` + saveNode + `}`
		const link = "https://huggingface.co/b/b/resolve/main/sd.safetensors"
		const flow = `{"nodes":[{"id":2,"type":"CheckpointLoaderSimple","widgets_values":["sd.safetensors"],"properties":{"models":[{"name":"sd.safetensors","directory":"checkpoints","url":"` + link + `"}]}}]}`
		w := openDeskWith(t, flow)
		w.post(bob, "/prompt", promptBody("p", prompt, `"extra_pnginfo":{"workflow":`+flow+`}`)).want(t, 200)
		take := w.finish("p")
		model := catalogue.Model{ID: catalogue.ID{Folder: "checkpoints", Name: "sd.safetensors"}, Wanted: 1, Sources: []catalogue.Source{
			{Template: "a", Link: "https://huggingface.co/a/a/resolve/main/sd.safetensors", Size: 10}, {Template: "b", Link: link, Size: 20},
		}}
		model.Size, model.Templates = 10, []string{"a", "b", "own", "plain"}
		w.do(&catalogue.Put{Model: model})
		w.refused(400, `"take":"`+take.ID+`","new_seeds":true`, "links to a different sd.safetensors")
		if e := w.form("take=" + take.ID).Estimate; e.StartsAt != 0 || !strings.HasPrefix(e.Note, "This workflow links to a different sd.safetensors") {
			t.Errorf("estimate = %+v", e)
		}
		for _, template := range w.gw.Templates() {
			if template.LinksAgree != (template.Name != "own") {
				t.Errorf("LinksAgree is %v for %s", template.LinksAgree, template.Name)
			}
		}
	})
}

func TestInterruptedBatchSaysWhatWasQueuedAndResumes(t *testing.T) {
	var w deskWorld
	var interrupt atomic.Bool
	w = openDesk(t, func(c *gateway.Config) {
		c.Propose = failThird{c.Propose, &interrupt, func() int { return w.openJobs() }}
	})
	interrupt.Store(true)
	request := fromTemplate + `,"count":4,"request":"r"`
	partial := w.create(503, request)
	if len(partial.Jobs) != 2 || !strings.HasPrefix(partial.Error.Message, "Only 2 of 4 jobs could be queued.") || strings.Contains(partial.Error.Message, "Nothing was changed") {
		t.Errorf("got %+v", partial)
	}
	interrupt.Store(false)
	if q := w.create(200, request); !slices.Equal(q.Jobs[:2], partial.Jobs) || w.openJobs() != 4 || w.job(bob, q.Jobs[0]).WorkflowID != w.job(bob, q.Jobs[3]).WorkflowID {
		t.Errorf("sent again, it gives %+v and %d open jobs", q, w.openJobs())
	}
}

func TestEstimateOfANewTake(t *testing.T) {
	var online, rents, paused atomic.Bool
	w := openDesk(t, func(c *gateway.Config) {
		c.StartOf = func(_ context.Context, j jobs.Job) int64 {
			if j.ID.User != bob || j.Form == "" || len(j.Classes) == 0 {
				t.Errorf("the estimate is for %+v", j)
			}
			return 1234
		}
		c.OnDemand = func() (bool, bool) { return rents.Load(), false }
		c.GPUs = func() int { return map[bool]int{true: 1}[online.Load()] }
		c.Held = func(cluster.User) string {
			return map[bool]string{true: "only the instructor's jobs can start right now"}[paused.Load()]
		}
	})
	check := func(start int64, words string) {
		t.Helper()
		if e := w.form("template=two_passes.json").Estimate; e.GPU != 0 || e.StartsAt != start || !strings.Contains(e.Note, words) || words == "" && e.Note != "" {
			t.Errorf("estimate = %+v, want no GPU time, start %d and %q", e, start, words)
		}
	}
	check(0, "will start when one connects")
	rents.Store(true)
	check(0, "will wait for a rented GPU")
	online.Store(true)
	check(1234, "")
	paused.Store(true)
	check(0, "only the instructor's jobs")
	w.finish(w.create(200, fromTemplate).Jobs[0])
	if e := w.form("template=two_passes.json").Estimate; e.GPU == 0 {
		t.Errorf("after a run, the estimate is %+v", e)
	}
}

func TestProvenanceNeedsLevel13AndSurvivesASnapshot(t *testing.T) {
	w := openDesk(t, nil)
	id := w.create(200, fromTemplate).Jobs[0]
	w.finish(id)
	job := w.job(bob, id)
	var restored takes.Take
	w.machine.Takes(func(table *takes.Table, _ *files.Table) {
		var snapshot takes.Snapshot
		raw, err := cluster.Marshal(table.Snapshot())
		if err = errors.Join(err, cluster.Unmarshal(raw, &snapshot)); err != nil {
			t.Error(err)
		}
		restored, _ = takes.Restore(snapshot).Take(bob, id+".png")
	})
	if got := restored.Provenance; got != job.Recipe.Provenance || got.Batch == "" || got.Fingerprint == "" {
		t.Errorf("the restored take has %+v, and its job %+v", got, job.Recipe.Provenance)
	}

	older := open(t, options{})
	older.do(&state.SetLevel{Level: 12})
	submit := jobs.Submit{Recipe: job.Recipe}
	asSubmit := older.machine.Fit(&submit).(*jobs.Submit)
	asWish := older.machine.Fit(&dailies.Ask{Wish: dailies.Wish{Job: submit}}).(*dailies.Ask)
	if !asSubmit.Recipe.Provenance.IsZero() || !asWish.Job.Recipe.Provenance.IsZero() || asSubmit.Recipe.Seed != job.Recipe.Seed {
		t.Errorf("at level 12, the recipes are %+v and %+v", asSubmit.Recipe, asWish.Job.Recipe)
	}
}

// failThird loses the leader once two jobs are queued.
type failThird struct {
	cluster.Proposer
	active *atomic.Bool
	queued func() int
}

func (p failThird) Propose(ctx context.Context, cmds ...cluster.Command) (cluster.Outcome, error) {
	if p.active.Load() && p.queued() == 2 {
		return cluster.Outcome{}, cluster.Errorf(cluster.NoLeader, "no leader")
	}
	return p.Proposer.Propose(ctx, cmds...)
}

func TestQueueSaysThatClassHasEnded(t *testing.T) {
	var ended atomic.Bool
	w := openDesk(t, func(c *gateway.Config) { c.OnDemand = func() (bool, bool) { return true, ended.Load() } })
	for _, want := range []bool{false, true} {
		ended.Store(want)
		if body := w.get(bob, "/workshop/queue").want(t, 200).body; strings.Contains(body, `"class_ended":true`) != want {
			t.Errorf("class has ended: %t, but the queue is %s", want, body)
		}
	}
}

func TestEstimateSaysWhenTheNextClassStarts(t *testing.T) {
	w := openDesk(t, func(c *gateway.Config) {
		c.OnDemand, c.GPUs = func() (bool, bool) { return true, true }, func() int { return 0 }
	})
	const ended = "Class has ended, so this job will wait for a GPU."
	if got := w.form("template=two_passes.json").Estimate.Note; got != ended {
		t.Errorf("without another class, the note is %q", got)
	}
	at := func(day, hour int) int64 {
		return time.Date(2099, time.March, day, hour, 0, 0, 0, time.Local).UnixMilli()
	}
	w.do(&operations.SetTimetable{Timetable: operations.Timetable{Steps: []operations.Step{
		{ID: 1, At: at(1, 9), Do: "free", Skipped: true},
		{ID: 2, At: at(2, 8), Do: operations.WarmUp, N: 1},
		{ID: 3, At: at(2, 9), Do: "free"},
		{ID: 4, At: at(2, 17), Do: operations.End},
	}}})
	const next = "The next class starts on Monday 2 March at 09:00"
	if got := w.form("template=two_passes.json").Estimate.Note; !strings.HasPrefix(got, ended+" "+next) {
		t.Errorf("the note is %q", got)
	}
	if body := w.get(bob, "/workshop/queue").want(t, 200).body; !strings.Contains(body, `"next_class":"`+next) {
		t.Errorf("the queue is %s", body)
	}
}
