package gateway_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// painterClass is a pack's node. Its script resets "slider" when a workflow opens, and adds a LoRA to the prompt.
const painterClass = `{"PackPaint": {"input": {"required": {"prompt": ["STRING", {"multiline": true, "dynamicPrompts": true}], "api_key": ["STRING", {}],
"seed": ["INT", {"min": 0, "max": 99999999999}], "slider": ["INT", {"min": 1, "max": 50}], "steps": ["INT", {"min": 1, "max": 50}]}}, "output": ["IMAGE"], "python_module": "custom_nodes.paint"},`

// paintWorkflow has the seed 5, and another copy of it by name.
func paintWorkflow(prompt string, namedSeed int) string {
	named := fmt.Sprintf(`7,4],"widgets_values_named":{"prompt":%q,"api_key":"","seed":%d,"control":"fixed","slider":7,"steps":4}`, prompt, namedSeed)
	return strings.Replace(oneNode("PackPaint", fmt.Sprintf(`%q,"",5,"fixed",7,4`, prompt)), "7,4]", named, 1)
}

// captureWorld has the template "paint". ann is the instructor.
type captureWorld struct{ deskWorld }

func openCapture(t *testing.T) captureWorld {
	t.Helper()
	flow := strings.Replace(paintWorkflow("a {red|blue} door", 5), `["shot"]`, `["%date:yyyy%/%PackPaint.steps%"]`, 1)
	w := captureWorld{deskWorld{open(t, options{visited: true, noGPU: true, replica: asks{hear: func() {}}, templates: folder(t, map[string]string{"paint.json": flow})})}}
	w.do(&state.SetLevel{Level: state.Level})
	w.install(painterClass, "// PackPaint")
	w.awaitState(status.CaptureNeedsScripts)
	w.allowScripts()
	w.awaitState(status.CaptureDue)
	return w
}

func (w captureWorld) install(class, script string) {
	w.t.Helper()
	const at = "/extensions/paint/a.js"
	caps := abilities()
	caps.ObjectInfo = json.RawMessage(class + nodes[1:])
	caps.Extensions, caps.Web = []string{at}, map[string]inventory.WebFile{at: {Type: "text/javascript", Body: []byte(script)}}
	raw, err := caps.Encode()
	if err != nil {
		w.t.Fatal(err)
	}
	w.do(&models.PutWorker{Worker: models.Worker{ID: "gpu/0", Node: "gpu", Caps: w.put(raw), CapsSize: int64(len(raw))}})
}

func (w captureWorld) allowScripts() {
	w.t.Helper()
	w.until("the scripts can be allowed", func() bool {
		packs := w.gw.Packs()
		return len(packs) > 0 && packs[0].Forms[0].Files != packs[0].Allowed && w.gw.AllowPack(w.t.Context(), "paint", "") == nil
	})
}

func (w captureWorld) capture() status.Capture {
	w.gw.TemplateSet()
	return w.gw.Templates()[0].Capture
}

func (w captureWorld) awaitState(want string) {
	w.t.Helper()
	w.until("the capture is "+want, func() bool { return w.capture().State == want })
}

// page returns the prompt that ComfyUI's page sends for a workflow, with the pack's script.
func (w captureWorld) page(flow json.RawMessage, choice string) json.RawMessage {
	w.t.Helper()
	all, err := saved.Prompt(flow, w.gw.Classes())
	if err != nil {
		w.t.Fatal(err)
	}
	paint, save := all["1"].Inputs, all["9"].Inputs
	paint["slider"], paint["lora_1"] = json.RawMessage("7"), json.RawMessage(`{"on":true,"lora":"absent.safetensors"}`)
	paint["prompt"] = json.RawMessage(strings.NewReplacer("{red|blue}", choice, "{a}", "a").Replace(string(paint["prompt"])))
	save["filename_prefix"] = json.RawMessage(strings.NewReplacer("%date:yyyy%", "1999", "%PackPaint.steps%", string(paint["steps"])).Replace(string(save["filename_prefix"])))
	return rawjson.Encode(all)
}

// prepare does what the instructor's tab does. tamper may change its report.
func (w captureWorld) prepare(tamper *strings.Replacer) {
	w.t.Helper()
	var list struct {
		Page      string
		Templates []struct {
			Version  string
			Workflow json.RawMessage
		}
	}
	w.post(ann, "/workshop/capture/next", `{"retry":"paint"}`).want(w.t, 200).json(w.t, &list)
	flow := list.Templates[0].Workflow
	report := map[string]any{
		"name": "paint", "version": list.Templates[0].Version, "page": list.Page,
		"first": w.page(flow, "red"), "reopened": map[string]any{"prompt": w.page(flow, "blue"), "workflow": flow},
	}
	for {
		var answer struct{ Probes []json.RawMessage }
		if w.post(ann, "/workshop/capture", tamper.Replace(string(rawjson.Encode(report)))).want(w.t, 200).json(w.t, &answer); answer.Probes == nil {
			return
		}
		for i, probe := range answer.Probes {
			answer.Probes[i] = w.page(probe, "red")
		}
		report["probes"] = answer.Probes
	}
}

var untampered = strings.NewReplacer()

func (w captureWorld) request(id string) (prompt map[string]saved.Node, flow json.RawMessage) {
	w.t.Helper()
	req, err := comfy.UnpackRequest(w.job(bob, id).Body)
	if err != nil || json.Unmarshal(req.Prompt, &prompt) != nil {
		w.t.Fatal(err)
	}
	return prompt, comfy.Workflow(req.ExtraData)
}

func TestCapturedTemplateIsQueuedAsThePageWould(t *testing.T) {
	w := openCapture(t)
	w.refused(400, `"template":"paint"`, "hasn't prepared")
	w.prepare(untampered)
	w.awaitState(status.CaptureDone)

	if form := w.form("template=paint"); strings.Contains(fmt.Sprint(form), "slider") || !strings.Contains(fmt.Sprint(form.Fields), "a {red|blue} door") {
		t.Errorf("the form is %+v", form)
	}
	w.refused(400, `"template":"paint","values":[{"node":"1","widget":"slider","value":"8"}]`, "no \"slider\" setting")
	if got := w.gw.Templates()[0].Models; !slices.Equal(got, []templates.Model{{Folder: "loras", Name: "absent.safetensors"}}) {
		t.Errorf("the missing models are %v", got)
	}
	texts := map[string]bool{}
	for i := 0; len(texts) < 2 && i < 20; i++ {
		id := w.create(200, fmt.Sprintf(`"template":"paint","request":"%d","values":[{"node":"1","widget":"steps","value":"9"}]`, i)).Jobs[0]
		prompt, flow := w.request(id)
		texts[string(prompt["1"].Inputs["prompt"])] = true
		if name := string(prompt["9"].Inputs["filename_prefix"]); len(name) != len(`"2026/9"`) || strings.Contains(name, "1999") || !strings.HasSuffix(name, `/9"`) {
			t.Errorf("the file name is %s", name)
		}
		prompt["9"].Inputs["filename_prefix"] = json.RawMessage(`"1999/9"`)
		if got, want := w.page(flow, "another choice"), rawjson.Encode(prompt); string(got) != string(want) {
			t.Errorf("the job runs\n%s\nand reopens as\n%s", want, got)
		}
		w.post(bob, "/queue", `{"clear":true}`).want(t, 200)
	}
	if !texts[`"a red door"`] || !texts[`"a blue door"`] {
		t.Errorf("the jobs' prompts are %v", texts)
	}
}

func TestCaptureReportsAreUntrusted(t *testing.T) {
	w := openCapture(t)
	w.post(bob, "/workshop/capture/next", `{}`).want(t, 403)
	w.post(bob, "/workshop/capture", `{}`).want(t, 403)
	w.post(ann, "/workshop/capture", `{"name":"paint","failure":"of another version"}`).want(t, 409)
	for _, c := range []struct{ old, new, want string }{
		{`"class_type":"PackPaint"`, `"class_type":"EmptyImage"`, `added a "EmptyImage" node`},
		{`"type":"PackPaint"`, `"type":"EmptyImage"`, `added a "EmptyImage" node`},
		{`"class_type":"PackPaint"`, `"class_type":null`, "node 1 isn't installed"},
		{`"prompt":"a red door"`, `"prompt":"a red door","more":1`, "changes when the workflow is reopened"},
		{`,"steps":4`, ``, "lacks a required setting"},
		{`"first":{`, `"first":{"1":{},`, "isn't a workflow"},
	} {
		w.prepare(strings.NewReplacer(c.old, c.new))
		if got := w.capture(); got.State != status.CaptureFailed || !strings.Contains(got.Detail, c.want) {
			t.Errorf("with %s: %+v", c.new, got)
		}
		w.refused(400, `"template":"paint"`, c.want)
	}
	const key = "a-key-that-a-script-filled-in"
	w.prepare(strings.NewReplacer(`"api_key":""`, `"api_key":"`+key+`"`, `door","",`, `door","`+key+`",`))
	w.awaitState(status.CaptureDone)
	if prompt, flow := w.request(w.create(200, `"template":"paint"`).Jobs[0]); strings.Contains(string(rawjson.Encode(prompt))+string(flow), key) {
		t.Error("a participant's job has the instructor's key")
	}
}

func TestListsOfMillionsAreRefusedBeforeTheyAreDecoded(t *testing.T) {
	w := openCapture(t)
	for path, list := range map[string]string{"/workshop/capture": "probes", "/queue": "delete", "/history": "delete", "/jobs/cancel": "job_ids"} {
		w.post(ann, path, `{"`+list+`":[`+strings.Repeat(`"",`, 1_000_000)+`""]}`).want(t, 413)
	}
}

func TestCaptureWorksUntilItIsReplacedOrInvalid(t *testing.T) {
	w := openCapture(t)
	w.prepare(untampered)
	w.install(painterClass, "// PackPaint, version 2")
	w.allowScripts()
	w.awaitState(status.CaptureOutdated)
	w.create(200, `"template":"paint"`)
	w.prepare(strings.NewReplacer(`"first":{`, `"failure":"it crashed","first":{`))
	w.awaitState(status.CaptureDone)
	w.create(200, `"template":"paint"`)

	w.install(strings.Replace(painterClass, `"steps":`, `"shift": ["FLOAT", {}], "steps":`, 1), "// PackPaint, version 2")
	w.awaitState(status.CaptureDue)
	w.refused(400, `"template":"paint"`, "hasn't prepared")
}

func TestVariationOfAScriptedSettingOpensFromItsPrompt(t *testing.T) {
	w := openCapture(t)
	w.prepare(untampered)
	w.awaitState(status.CaptureDone)
	// As rgthree's Seed does, the page has updated only one of the seed's two copies.
	flow := strings.Replace(paintWorkflow("a door", -1), `["shot"]`, `["%PackPaint.steps%"]`, 1)
	sent := strings.NewReplacer(`"on":true`, `"on":false`, `"seed":-1`, `"seed":5`).Replace(string(w.page([]byte(flow), "")))
	w.post(bob, "/prompt", promptBody("p", sent, `"extra_pnginfo":{"workflow":`+flow+`}`)).want(t, 200)
	take := w.finish("p").ID
	if opened := w.get(bob, "/workshop/takes/"+take+"/workflow").want(t, 200).body; !strings.Contains(opened, `"seed":5`) {
		t.Errorf("the take opens without its seed: %s", opened)
	}
	for widget, keepsWorkflow := range map[string]bool{"seed": true, "steps": true, "slider": false} {
		prompt, kept := w.request(w.create(200, `"take":"`+take+`","values":[{"node":"1","widget":"`+widget+`","value":"33"}]`).Jobs[0])
		if (kept != nil) != keepsWorkflow || keepsWorkflow && strings.Count(string(kept), "33") != 2 {
			t.Errorf("with another %s, the workflow is %s", widget, kept)
		}
		if name := string(prompt["9"].Inputs["filename_prefix"]); widget == "steps" && name != `"33"` {
			t.Errorf("with 33 steps, the file name is %s", name)
		}
	}
}
