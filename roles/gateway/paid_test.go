package gateway_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gateway"
)

const (
	paidClasses = `{
"Paid": {"input": {"required": {"prompt": ["STRING"], "seed": ["INT"]}}, "output": ["IMAGE"], "display_name": "Paid Image", "python_module": "comfy_api_nodes.nodes_kling", "api_node": true},
"Local": {"input": {"required": {"prompt": ["STRING"], "seed": ["INT"]}}, "output": ["IMAGE"], "python_module": "nodes"},
"StringFormat": {"input": {"required": {"f_string": ["STRING"]}, "optional": {"values.a": ["STRING"]}}, "output": ["STRING"], "python_module": "nodes"},`
	saveNode  = `"9":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"shot"}}`
	paidGraph = `{"1":{"class_type":"Paid","inputs":{"prompt":"a lighthouse","seed":1}},` + saveNode + `}`
	annsKey   = `"api_key_comfy_org":"canary-ann"`
)

// paidWorld is a workshop whose GPU has a paid node, and a clock that can be moved forward.
type paidWorld struct {
	*world
	ahead atomic.Int64
}

func openPaid(t *testing.T) *paidWorld {
	t.Helper()
	return openPaidWith(t, "")
}

// openPaidWith adds node definitions, each followed by a comma.
func openPaidWith(t *testing.T, classes string) *paidWorld {
	t.Helper()
	w := &paidWorld{world: open(t, options{visited: true, noGPU: true})}
	w.do(&state.SetLevel{Level: state.Level})
	caps := abilities()
	caps.ObjectInfo = json.RawMessage(paidClasses + classes + nodes[1:])
	w.worker("gpu/0", caps)
	w.restart(t)
	return w
}

// restart replaces the gateway with one that has the same tables and an empty memory.
func (w *paidWorld) restart(t *testing.T) {
	t.Helper()
	w.reopen(t, func(c *gateway.Config) {
		c.Now = func() time.Time { return time.Now().Add(time.Duration(w.ahead.Load())) }
	})
	w.until("the paid node is known", func() bool { _, ok := w.gw.Classes().Class("Paid"); return ok })
}

func promptBody(id, graph, extra string) string {
	return `{"prompt_id":"` + id + `","prompt":` + graph + `,"extra_data":{` + extra + `}}`
}

// makeTake runs a job for ann and returns the route of its take.
func (w *paidWorld) makeTake(id, graph, extra string) string {
	w.t.Helper()
	w.post(ann, "/prompt", promptBody(id, graph, extra)).want(w.t, 200)
	s := w.assign(ann, id).begin()
	w.do(&files.PutOutputs{User: ann, Prompt: id, Worker: "gpu/0", Epoch: 1, Outputs: []files.NewOutput{
		{Item: "9/images/0", Area: files.Output, Name: id + ".png", Ref: w.put([]byte(id)), Size: int64(len(id))},
	}})
	s.done(id + ".png")
	for _, take := range w.takes(ann) {
		if take.Job == id {
			return "/workshop/takes/" + take.ID
		}
	}
	w.t.Fatal("the job made no take")
	return ""
}

// repeat posts Run again or Retry, and returns the credentials that the new job's worker gets.
func (w *paidWorld) repeat(route string) string {
	w.t.Helper()
	var queued struct {
		ID string `json:"prompt_id"`
	}
	w.post(ann, route, "{}").want(w.t, 200).json(w.t, &queued)
	tokens, _ := w.gw.Secrets(w.t.Context(), jobs.ID{User: ann, Prompt: queued.ID})
	if holder := w.job(ann, queued.ID).Secrets; (holder != "") != (len(tokens) > 0) {
		w.t.Errorf("the job says that %q holds its %d credentials", holder, len(tokens))
	}
	return tokens["auth_token_comfy_org"] + tokens["api_key_comfy_org"]
}

func (w *paidWorld) wantRefusal(t *testing.T, route string) {
	t.Helper()
	refusal := w.post(ann, route, "{}").want(t, 409).body
	if !strings.Contains(refusal, "Paid Image") || !strings.Contains(refusal, "comfy_key_required") {
		t.Errorf("%s answers %s", route, refusal)
	}
	w.machine.Jobs(func(table *jobs.Table) {
		for _, j := range table.Open(ann) {
			if j.ID.Prompt != "other" {
				t.Errorf("%s queued job %s", route, j.ID)
			}
		}
	})
}

// useKey sends a Comfy.org key with every later post, as a page does once it is asked for one.
func (w *world) useKey(key string) { w.pageHeaders = []string{"Comfyume-Key: " + key} }

func TestOnlyPaidJobsGetTheRequestsKey(t *testing.T) {
	w := openPaid(t)
	take := w.makeTake("made", paidGraph, annsKey)
	w.post(ann, "/prompt", promptBody("failed", paidGraph, annsKey)).want(t, 200)
	w.failJob("failed")
	w.post(bob, "/prompt", promptBody("made", paidGraph, `"api_key_comfy_org":"canary-bob"`)).want(t, 200)
	w.restart(t)
	w.useKey("canary-ann")
	for _, route := range []string{take + "/again", "/workshop/failures/failed/retry"} {
		if got := w.repeat(route); got != "canary-ann" {
			t.Errorf("%s sends %q", route, got)
		}
	}

	unused := strings.Replace(paidGraph, `"1":`, `"1":{"class_type":"Local","inputs":{"prompt":"a","seed":1}},"2":`, 1)
	local := w.makeTake("local", unused, "")
	if got := w.repeat(local + "/again"); got != "" {
		t.Errorf("a job that runs no paid node gets %q", got)
	}

	var stored strings.Builder
	if err := w.machine.Snapshot()(&stored); err != nil {
		t.Fatal(err)
	}
	stored.WriteString(w.logged.String())
	for _, content := range w.carried(ann, "") {
		stored.WriteString(content)
	}
	if shown := w.get(ann, "/queue").body + w.get(ann, "/history").body + w.get(ann, take).body; strings.Contains(stored.String()+shown, "canary") {
		t.Error("a key is in the tables, the log, an export or an answer")
	}
}

func signInToken(expires time.Time) string {
	return "header." + base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"exp":%d}`, expires.Unix())) + ".signature"
}

func TestProgramRepeatsAPaidJobWithItsLatestKey(t *testing.T) {
	w := openPaid(t)
	take := w.makeTake("made", paidGraph, annsKey)
	w.post(ann, "/prompt", promptBody("failed", paidGraph, annsKey)).want(t, 200)
	w.failJob("failed")
	w.post(bob, "/prompt", promptBody("made", paidGraph, `"api_key_comfy_org":"canary-bob"`)).want(t, 200)
	for _, route := range []string{take + "/again", "/workshop/failures/failed/retry"} {
		if got := w.repeat(route); got != "canary-ann" {
			t.Errorf("%s sends %q", route, got)
		}
	}

	fresh := signInToken(time.Now().Add(time.Hour))
	unused := strings.Replace(paidGraph, `"1":`, `"1":{"class_type":"Local","inputs":{"prompt":"a","seed":1}},"2":`, 1)
	local := w.makeTake("local", unused, `"auth_token_comfy_org":"`+fresh+`"`)
	if got := w.repeat(take + "/again"); got != fresh {
		t.Errorf("after a new sign-in, Run again sends %q", got)
	}
	if got := w.repeat(local + "/again"); got != "" {
		t.Errorf("a job that runs no paid node gets %q", got)
	}

	var stored strings.Builder
	if err := w.machine.Snapshot()(&stored); err != nil {
		t.Fatal(err)
	}
	if shown := w.get(ann, "/queue").body + w.get(ann, "/history").body + w.get(ann, take).body; strings.Contains(stored.String()+shown, "canary") {
		t.Error("a key is in the tables or in an answer")
	}
}

func TestProgramIsRefusedOnceItsKeyIsForgotten(t *testing.T) {
	for name, lose := range map[string]func(*testing.T, *paidWorld){
		"restart or another gateway": func(t *testing.T, w *paidWorld) { w.restart(t) },
		"after 13 hours":             func(_ *testing.T, w *paidWorld) { w.ahead.Store(int64(13 * time.Hour)) },
		"signed out of Comfy.org":    func(_ *testing.T, w *paidWorld) { w.submit(ann, "tab", "other") },
		"all sessions ended":         func(_ *testing.T, w *paidWorld) { w.do(&people.EndPass{Name: ann, All: true}) },
		"an expired sign-in": func(t *testing.T, w *paidWorld) {
			w.post(ann, "/prompt", promptBody("other", paidGraph, `"auth_token_comfy_org":"`+signInToken(time.Now().Add(time.Hour))+`"`)).want(t, 200)
			w.ahead.Store(int64(time.Hour))
		},
		"only other people's keys": func(t *testing.T, w *paidWorld) {
			w.restart(t)
			w.post(bob, "/prompt", promptBody("made", paidGraph, `"api_key_comfy_org":"bob"`)).want(t, 200)
			if _, err := w.gw.Submit(t.Context(), ann, []byte(promptBody("other", paidGraph, `"api_key_comfy_org":"instructor"`))); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := openPaid(t)
			take := w.makeTake("made", paidGraph, annsKey)
			w.post(ann, "/prompt", promptBody("failed", paidGraph, annsKey)).want(t, 200)
			w.failJob("failed")
			lose(t, w)
			w.wantRefusal(t, take+"/again")
			w.wantRefusal(t, "/workshop/failures/failed/retry")
			if len(w.failedJobs(ann)) != 1 {
				t.Error("the refused Retry dismissed the failure")
			}
		})
	}
}

func TestRejectedKeyIsNotSentAgain(t *testing.T) {
	w := openPaid(t)
	w.post(ann, "/prompt", promptBody("p", paidGraph, `"auth_token_comfy_org":"revoked"`)).want(t, 200)
	end := events.ExecutionError(events.ExecutionErrorData{PromptID: "p", ExceptionType: "Exception"})
	w.assign(ann, "p").begin().end(jobs.Failed, "{}", end, &jobs.Failure{Type: "Exception", Message: "Unauthorized: Please login first to use this node.", NodeType: "Paid"})
	w.until("the gateway has seen the failure", func() bool { return tokenOf(t, w.world, ann, "p") == "" })
	w.wantRefusal(t, "/workshop/failures/p/retry")
}

func TestPagesNeitherBorrowNorLendAKey(t *testing.T) {
	for _, header := range []string{"Comfyume-User: " + string(ann), "Origin: http://workshop.test", "Comfyume-Key: " + strings.Repeat("k", 513)} {
		w := openPaid(t)
		take := w.makeTake("made", paidGraph, annsKey)
		w.post(ann, "/prompt", promptBody("failed", paidGraph, annsKey)).want(t, 200)
		w.failJob("failed")
		w.pageHeaders = []string{header}
		w.post(ann, "/prompt", promptBody("other", paidGraph, `"api_key_comfy_org":"from-page"`)).want(t, 200)
		w.wantRefusal(t, take+"/again")
		w.wantRefusal(t, "/workshop/failures/failed/retry")
		if len(w.failedJobs(ann)) != 1 {
			t.Error("the refused Retry dismissed the failure")
		}
		w.useKey("from-header")
		if got := w.repeat(take + "/again"); got != "from-header" {
			t.Errorf("a request with its own key sends %q", got)
		}
		w.pageHeaders = nil
		if got := w.repeat(take + "/again"); got != "canary-ann" {
			t.Errorf("after requests with %.20s, a program sends %q", header, got)
		}
	}
}

func TestPromptAsksOnlyAPageForItsKey(t *testing.T) {
	w := openPaid(t)
	w.post(ann, "/prompt", promptBody("program", paidGraph, "")).want(t, 200) // as in ComfyUI
	w.pageHeaders = []string{"Comfyume-User: " + string(ann)}
	w.post(ann, "/prompt", promptBody("free", graph("free"), "")).want(t, 200)
	if got := w.post(ann, "/prompt", promptBody("undo", paidGraph, "")).want(t, 409).body; !strings.Contains(got, "comfy_key_required") {
		t.Errorf("a page without a key gets %s", got)
	}
	if listed := w.gw.ProblemsOf(ann, ""); len(listed) > 0 {
		t.Errorf("the instructor is shown the request for a key as an error: %+v", listed)
	}
	w.useKey("from-page")
	w.post(ann, "/prompt", promptBody("undo", paidGraph, "")).want(t, 200)
	if tokens, _ := w.gw.Secrets(t.Context(), jobs.ID{User: ann, Prompt: "undo"}); tokens["api_key_comfy_org"] != "from-page" {
		t.Errorf("the job gets %v", tokens)
	}
}

func TestHeldJobResumesOnlyWithItsOwnersKey(t *testing.T) {
	w := openPaid(t)
	w.post(ann, "/prompt", promptBody("held", paidGraph, annsKey)).want(t, 200)
	w.restart(t)
	w.do(&jobs.Hold{Lease: w.assign(ann, "held").lease, Reason: jobs.Because(jobs.WhySignIn)})
	w.post(ann, "/workshop/queue/resume", "").want(t, 409)
	w.useKey("canary-bob")
	w.post(bob, "/workshop/queue/resume", "").want(t, 200)
	if got := w.job(ann, "held").State; got != jobs.Held {
		t.Fatalf("without ann's key, her job is %s", got)
	}
	w.useKey("canary-ann")
	w.post(ann, "/workshop/queue/resume", "").want(t, 200)
	tokens, _ := w.gw.Secrets(t.Context(), jobs.ID{User: ann, Prompt: "held"})
	if got := w.job(ann, "held").State; got != jobs.Pending || tokens["api_key_comfy_org"] != "canary-ann" {
		t.Errorf("the job is %s with %v", got, tokens)
	}
}

func TestRejectedKeyIsReported(t *testing.T) {
	w := openPaid(t)
	w.post(ann, "/prompt", promptBody("p", paidGraph, annsKey)).want(t, 200)
	end := events.ExecutionError(events.ExecutionErrorData{PromptID: "p", ExceptionType: "Exception"})
	w.assign(ann, "p").begin().end(jobs.Failed, "{}", end, &jobs.Failure{Type: "Exception", Message: "Unauthorized: Please login first to use this node.", NodeType: "Paid"})
	if got := w.get(ann, "/workshop/failures").body; !strings.Contains(got, `"key_rejected":true`) {
		t.Errorf("the failures are %s", got)
	}
}

func TestInstructorAndOvernightRendersGetNoKey(t *testing.T) {
	w := openPaid(t)
	take := w.makeTake("made", paidGraph, annsKey)
	_, err := w.gw.Resubmission(t.Context(), jobs.ID{User: ann, Prompt: "made"})
	if cluster.CodeOf(err) != cluster.Conflict || !strings.Contains(err.Error(), "Ask user001 to run it again") {
		t.Errorf("the instructor's Retry: %v", err)
	}
	if got := w.get(ann, take+"/settings").want(t, 400).body; !strings.Contains(got, "can't run overnight") {
		t.Errorf("opening the overnight dialog: %s", got)
	}

	w.post(ann, "/prompt", promptBody("held", paidGraph, annsKey)).want(t, 200)
	w.do(&jobs.Hold{Lease: w.assign(ann, "held").lease, Reason: "sign in again"})
	if _, err := w.gw.Submit(t.Context(), ann, []byte(promptBody("other", paidGraph, `"api_key_comfy_org":"instructor"`))); err != nil {
		t.Fatal(err)
	}
	if got := w.job(ann, "held").State; got != jobs.Held {
		t.Errorf("the instructor's key made ann's held job %s", got)
	}
}

func TestFormattedPromptIsRecorded(t *testing.T) {
	w := openPaid(t)
	formatted := func(format string) string {
		return `{"1":{"class_type":"Local","inputs":{"prompt":["2",0],"seed":1}},"2":{"class_type":"StringFormat","inputs":{"f_string":"` + format + `","values.a":"a tram"}},
			"3":{"class_type":"EmptyImage","inputs":{"width":64,"color":0}},` + saveNode + `}`
	}
	exact, typed := w.makeTake("exact", formatted("{a}, shot on 35mm"), ""), w.makeTake("typed", formatted("{a:>20}"), "")
	for route, want := range map[string]string{exact: "{a tram, shot on 35mm []}", typed: "{{a:>20}\na tram [prompt]}"} {
		var got struct {
			Prompt  string
			AsTyped []string `json:"as_typed"`
		}
		if w.get(ann, route).want(t, 200).json(t, &got); fmt.Sprint(got) != want {
			t.Errorf("the take says %q, want %q", fmt.Sprint(got), want)
		}
	}
	var table string
	for name, content := range w.carried(ann, "") {
		if strings.HasSuffix(name, "Takes.csv") {
			table = content
		}
	}
	if !strings.Contains(table, `"a tram, shot on 35mm"`) || !strings.Contains(table, "As typed: {a:>20}") {
		t.Errorf("Takes.csv is\n%s", table)
	}

	w.post(ann, exact+"/daily", `{"changes":[{"node":"3","input":"width","value":128}]}`).want(t, 200)
	if got := w.post(ann, exact+"/daily", `{"changes":[{"node":"2","input":"f_string","value":"a bus"}]}`).want(t, 400).body; !strings.Contains(got, "keeps the prompt") {
		t.Errorf("changing the prompt of an overnight render: %s", got)
	}
}

func TestAccountIDChangesWhenAUsernameMayPassOn(t *testing.T) {
	w, seen := openPaid(t), map[string]bool{}
	wantNew := func(u cluster.User) {
		t.Helper()
		var first, second struct{ Account string }
		w.get(u, "/workshop/class").want(t, 200).json(t, &first)
		w.restart(t)
		w.get(u, "/workshop/class").want(t, 200).json(t, &second)
		if first.Account == "" || first != second || seen[first.Account] {
			t.Errorf("%s has the account %q, and %q after a restart; earlier ones are %v", u, first.Account, second.Account, seen)
		}
		seen[first.Account] = true
	}
	wantNew(ann)
	wantNew(bob)
	w.do(&people.EndPass{Name: ann, All: true})
	wantNew(ann)
}
