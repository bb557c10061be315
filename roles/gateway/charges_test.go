package gateway_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gateway"
)

type paidFailure struct {
	Reason       string
	Paid         bool
	MayBeCharged bool `json:"may_be_charged"`
}

func (w *paidWorld) paidFailures() []paidFailure {
	var list struct{ Failures []paidFailure }
	w.get(ann, "/workshop/failures").want(w.t, 200).json(w.t, &list)
	return list.Failures
}

func paidClass(name, module string) string {
	return fmt.Sprintf(`%q: {"input": {"required": {"prompt": ["STRING"], "seed": ["INT"]}}, "output": ["IMAGE"], "python_module": %q, "api_node": true},`, name, module)
}

// The messages are those of ComfyUI's comfy_api_nodes.
func TestOnlyARefusedFirstRequestIsReportedAsFree(t *testing.T) {
	const (
		unauthorized = "Unauthorized: Please login first to use this node."
		noCredits    = "Payment Required: Please add credits to your account to use this node."
		polling      = "Polling aborted due to error: "
		twoPaidNodes = `{"1":{"class_type":"Paid","inputs":{"prompt":"a","seed":1}},"2":{"class_type":"Paid","inputs":{"prompt":"b","seed":1}},` +
			`"3":{"class_type":"Mix","inputs":{"a":["1",0],"b":["2",0]}},"9":{"class_type":"SaveImage","inputs":{"images":["3",0],"filename_prefix":"shot"}}}`
	)
	w := openPaidWith(t, `"Mix": {"input": {"required": {"a": ["IMAGE"], "b": ["IMAGE"]}}, "output": ["IMAGE"], "python_module": "nodes"},`+
		paidClass("PerImage", "comfy_api_nodes.nodes_recraft")+paidClass("Unchecked", "custom_nodes.paid"))
	w.reportVersion("0.50.0")
	for i, c := range []struct {
		graph, kind, message string
		charged              bool
	}{
		{paidGraph, "Exception", unauthorized, false},
		{paidGraph, "Exception", noCredits, false},
		{paidGraph, "Exception", "Rate Limit Exceeded: The server returned 429 after all retry attempts.", false},
		{paidGraph, "Exception", polling + unauthorized, true},
		{paidGraph, "Exception", polling + noCredits, true},
		{paidGraph, "Exception", "Failed to download (HTTP 404).", true},
		{paidGraph, "NewError", "words that no release has used", true},
		{paidGraph, "torch.OutOfMemoryError", "Allocation on device", true},
		{twoPaidNodes, "Exception", noCredits, true},
		{strings.Replace(paidGraph, "Paid", "PerImage", 1), "Exception", noCredits, true},
		{strings.Replace(paidGraph, "Paid", "Unchecked", 1), "Exception", noCredits, true},
	} {
		id := fmt.Sprint("job", i)
		w.post(ann, "/prompt", promptBody(id, c.graph, annsKey)).want(t, 200)
		failure := &jobs.Failure{Type: c.kind, Message: jobs.Because(jobs.WhySays, "mello", jobs.Said(c.message)), NodeID: "1", NodeType: "Paid"}
		w.assign(ann, id).begin().end(jobs.Failed, "{}", events.ExecutionError(events.ExecutionErrorData{PromptID: id}), failure)
		if got := w.paidFailures()[0]; !got.Paid || got.MayBeCharged != c.charged || strings.HasPrefix(got.Reason, "You may have been charged.") != c.charged {
			t.Errorf("case %d, %q: %+v", i, c.message, got)
		}
	}
}

// reportVersion changes the ComfyUI version of the workshop's GPU.
func (w *paidWorld) reportVersion(version string) {
	var row models.Worker
	w.machine.Models(func(t *models.Table) { row = t.Workers()[0] })
	row.Version = version
	w.do(&models.PutWorker{Worker: row})
}

func TestARefusalIsOnlyFreeOnAVersionThatWasRead(t *testing.T) {
	w := openPaidWith(t, paidClass("Kling45TextToVideoNode", "comfy_api_nodes.nodes_kling")+paidClass("Wan", "comfy_api_nodes.nodes_wan"))
	for i, c := range []struct {
		version, class string
		charged        bool
	}{
		{"0.33.0", "Paid", false},
		{"0.33.0", "Wan", false},
		{"0.50.0", "Paid", false},
		{"0.50.0", "Wan", true},
		{"0.50.0", "Kling45TextToVideoNode", true},
		{"0.49.3", "Paid", true},
		{"0.50.1", "Paid", true},
		{"", "Paid", true},
	} {
		id := fmt.Sprint("job", i)
		w.reportVersion(c.version)
		w.post(ann, "/prompt", promptBody(id, strings.Replace(paidGraph, "Paid", c.class, 1), annsKey)).want(t, 200)
		failure := &jobs.Failure{Type: "Exception", Message: jobs.Because(jobs.WhySays, "mello", jobs.Said("Payment Required: Please add credits."))}
		w.assign(ann, id).begin().end(jobs.Failed, "{}", events.ExecutionError(events.ExecutionErrorData{PromptID: id}), failure)
		if got := w.paidFailures()[0]; got.MayBeCharged != c.charged {
			t.Errorf("%s on %q: %+v", c.class, c.version, got)
		}
	}
}

func TestAPaidJobThatStaffStoppedSaysItMayBeCharged(t *testing.T) {
	w := openPaid(t)
	for _, by := range []string{string(ann), "admin"} {
		w.post(ann, "/prompt", promptBody(by, paidGraph, annsKey)).want(t, 200)
		running := w.assign(ann, by).begin()
		w.do(&jobs.Cancel{IDs: []jobs.ID{{User: ann, Prompt: by}}, Reason: jobs.Because(jobs.WhyCancelled, by)})
		running.end(jobs.Cancelled, "{}", events.ExecutionInterrupted(events.InterruptedData{PromptID: by}), nil)
	}
	if got := w.paidFailures(); len(got) != 1 || got[0].Reason != "You may have been charged. The job was cancelled by admin." {
		t.Fatalf("the failures are %+v", got)
	}
	w.useKey("canary-ann")
	w.get(ann, "/workshop/new?job=admin").want(t, 200)
	w.repeat("/workshop/failures/admin/retry")
	if got := w.paidFailures(); len(got) != 0 {
		t.Errorf("after Retry, the failures are %+v", got)
	}
}

func TestAWaitingJobThatStaffCancelledIsListed(t *testing.T) {
	w := openPaid(t)
	for i, by := range []string{string(ann), jobs.RehearsalActor, "admin"} {
		id := fmt.Sprint("job", i)
		w.post(ann, "/prompt", promptBody(id, paidGraph, annsKey)).want(t, 200)
		w.do(&jobs.Cancel{IDs: []jobs.ID{{User: ann, Prompt: id}}, Reason: jobs.Because(jobs.WhyCancelled, by)})
	}
	if got := w.paidFailures(); len(got) != 1 || got[0].Reason != "The job was cancelled by admin." || got[0].MayBeCharged {
		t.Errorf("the failures are %+v", got)
	}
	w.post(ann, "/workshop/failures/dismiss", `{"ids":["job2"]}`).want(t, 200)
	if got := w.paidFailures(); len(got) != 0 {
		t.Errorf("after Dismiss, the failures are %+v", got)
	}
}

func TestAPaidTakeHasAPriceBeforeItRunsAgain(t *testing.T) {
	w := openPaid(t)
	take := w.makeTake("made", paidGraph, annsKey)
	var form struct{ Estimate struct{ Price *struct{} } }
	w.get(ann, "/workshop/new?keep_seeds=true&take="+strings.TrimPrefix(take, "/workshop/takes/")).want(t, 200).json(t, &form)
	if form.Estimate.Price == nil {
		t.Error("the take has no price")
	}
	w.useKey("canary-ann")
	w.repeat(take + "/again")
}

func TestVariationsKeepAPaidNodesFixedSeedIfAnotherCanVary(t *testing.T) {
	const paidThenLocal = `{"version":0.4,"nodes":[
{"id":1,"type":"Paid","outputs":[{"name":"IMAGE","type":"IMAGE","links":[1]}],"widgets_values":["a lighthouse",1,"CONTROL"]},
{"id":2,"type":"Draw","inputs":[{"name":"image","type":"IMAGE","link":1}],"outputs":[{"name":"IMAGE","type":"IMAGE","links":[2]}],"widgets_values":["grain",5,"randomize",4]},
{"id":9,"type":"SaveImage","inputs":[{"name":"images","type":"IMAGE","link":2}],"widgets_values":["shot"]}],"links":[[1,1,0,2,0,"IMAGE"],[2,2,0,9,0,"IMAGE"]]}`
	for flow, kept := range map[string]bool{
		strings.Replace(paidThenLocal, "CONTROL", "fixed", 1):     true,
		strings.Replace(paidThenLocal, "CONTROL", "randomize", 1): false,
		oneNode("Paid", `"a lighthouse",1,"fixed"`):               false,
	} {
		w := openDeskWith(t, flow)
		w.useKey("canary-bob")
		first := w.create(200, `"template":"own"`).Jobs[0]
		before := w.inputs(first)
		for _, id := range w.create(200, `"count":2,"new_seeds":true,"take":"`+w.finish(first).ID+`"`).Jobs {
			if after := w.inputs(id); (after["1.seed"] == before["1.seed"]) != kept || kept && after["2.seed"] == before["2.seed"] {
				t.Errorf("%v was varied to %v; the paid seed should be kept: %t", before, after, kept)
			}
		}
	}
}

// openPaidTemplate has the template own, and a node like ComfyUI's for Kling's storyboards.
func openPaidTemplate(t *testing.T, flow string) deskWorld {
	const (
		first   = `"storyboard_1_prompt":["STRING",{"multiline":true}],"storyboard_1_duration":["INT",{"min":1,"max":15}]`
		classes = `{"Boards":{"api_node":true,"output":["IMAGE"],"python_module":"comfy_api_nodes.nodes_kling","input":{"required":{
"multi_shot":["COMFY_DYNAMICCOMBO_V3",{"options":[{"key":"1 storyboard","inputs":{"required":{` + first + `}}},
{"key":"2 storyboards","inputs":{"required":{` + first + `,"storyboard_2_prompt":["STRING",{"multiline":true}],"storyboard_2_duration":["INT",{"min":1,"max":15}]}}}]}],
"seed":["INT",{"min":0,"max":99999}]}}},`
	)
	w := deskWorld{open(t, options{visited: true, noGPU: true})}
	dir, caps := t.TempDir(), abilities()
	if err := os.WriteFile(filepath.Join(dir, "own.json"), []byte(flow), 0o600); err != nil {
		t.Fatal(err)
	}
	caps.ObjectInfo = json.RawMessage(classes + nodes[1:])
	w.do(&state.SetLevel{Level: state.Level})
	w.worker("gpu/0", caps)
	w.reopen(t, func(c *gateway.Config) { c.TemplateDir = func() string { return dir } })
	w.until("the nodes are known", func() bool { _, ok := w.gw.Classes().Class("Boards"); return ok })
	w.useKey("canary-bob")
	return w
}

func TestATemplatesSecondStoryboardIsNotBought(t *testing.T) {
	w := openPaidTemplate(t, oneNode("Boards", `"2 storyboards","A boxing match",2,"The fight escalates",3,7,"randomize"`))
	if form := w.get(bob, "/workshop/new?template=own").want(t, 200).body; strings.Contains(form, "escalates") {
		t.Errorf("the form is %s", form)
	}
	id := w.create(200, `"template":"own","values":[{"node":"1","widget":"multi_shot.storyboard_1_prompt","value":"A harbour"}]`).Jobs[0]
	got := w.inputs(id)
	if got["1.multi_shot"] != "1 storyboard" || got["1.multi_shot.storyboard_1_prompt"] != "A harbour" || got["1.multi_shot.storyboard_1_duration"] != "5" ||
		got["has workflow"] != "true" || strings.Contains(fmt.Sprint(got), "escalates") {
		t.Errorf("the job has %v", got)
	}
	id = w.create(200, `"template":"own","values":[{"node":"1","widget":"multi_shot.storyboard_2_prompt","value":"Gulls"}]`).Jobs[0]
	if got := w.inputs(id); got["1.multi_shot"] != "2 storyboards" || got["1.multi_shot.storyboard_2_prompt"] != "Gulls" {
		t.Errorf("a program that sets the second storyboard gets %v", got)
	}
}
