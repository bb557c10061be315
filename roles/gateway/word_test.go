package gateway_test

import (
	"encoding/json"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/events"
)

// openWithValidatingNode starts a workshop with one GPU and a custom node. Its clock only moves
// when advance is called, and queue returns once the job is committed.
func openWithValidatingNode(t *testing.T) (w *world, queue func(id string) chan answer, advance func(time.Duration)) {
	caps := abilities()
	caps.ObjectInfo = json.RawMessage(strings.Replace(nodes, "{", `{"Picky": {"input": {"required": {"light": ["FLOAT"]}}, "output": ["IMAGE"], "python_module": "custom_nodes.picky"},`, 1))
	start := time.Now()
	var elapsed atomic.Int64
	now := func() time.Time { return start.Add(time.Duration(elapsed.Load())) }
	w = open(t, options{visited: true, caps: caps, gpus: func() int { return 1 }, now: now})
	queue = func(id string) (answered chan answer) {
		answered = make(chan answer, 1)
		go func() {
			answered <- w.post(ann, "/prompt", `{"client_id":"tab1","prompt_id":"`+id+`","prompt":{"1":{"class_type":"Picky","inputs":{"light":9}},"9":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"x"}}}}`)
		}()
		w.until(id+" is queued", func() (there bool) {
			w.machine.Jobs(func(t *jobs.Table) { _, there = t.Job(jobs.ID{User: ann, Prompt: id}) })
			return there
		})
		return answered
	}
	return w, queue, func(d time.Duration) { elapsed.Add(int64(d)) }
}

// TestNodesThatCheckThemselves: a custom node refuses a value by a rule of its own. ComfyUI says so
// when the workflow is queued; here it took a place in the queue, failed, and stood in the history.
func TestNodesThatCheckThemselves(t *testing.T) {
	w, queue, _ := openWithValidatingNode(t)
	p := w.page(ann, "tab1")
	answered := queue("p1")
	w.assign(ann, "p1").end(jobs.Failed, "{}", events.ExecutionError(events.ExecutionErrorData{PromptID: "p1"}),
		&jobs.Failure{Type: "prompt_outputs_failed_validation", Message: "Prompt outputs failed validation\nNode 1 (Picky): Custom validation failed for node: too bright", NodeID: "1", NodeType: "Picky"})
	a := (<-answered).want(t, 400).problem(t)
	if a.Error.Type != "prompt_outputs_failed_validation" || !strings.Contains(string(a.NodeErrors["1"]), "too bright") {
		t.Errorf("the answer is %+v, %s", a.Error, a.NodeErrors["1"])
	}
	if h := w.get(ann, "/history").body; h != "{}" {
		t.Errorf("the history is %s", h)
	}

	answered = queue("p2")
	s := w.assign(ann, "p2").begin()
	(<-answered).want(t, 200)
	(<-queue("p3")).want(t, 200) // nobody is asked while all GPUs work
	s.done("x_00001_.png")
	if got := about(p.waitFor("executing p2 null"), "p1"); len(got) != 0 {
		t.Errorf("the page hears of a workflow that was refused: %v", got)
	}
}

func TestJobIsAcceptedIfValidationDoesNotArriveInTime(t *testing.T) {
	for name, tt := range map[string]struct {
		assigned bool
		limit    time.Duration
	}{"no GPU takes it": {false, 500 * time.Millisecond}, "ComfyUI does not answer": {true, 3 * time.Second}} {
		t.Run(name, func(t *testing.T) {
			w, queue, advance := openWithValidatingNode(t)
			answered := queue("p1")
			if tt.assigned {
				w.assign(ann, "p1")
			}
			const step = 50 * time.Millisecond
			var waited time.Duration
			w.until("the request is answered", func() bool {
				waited += step
				advance(step)
				return len(answered) > 0
			})
			(<-answered).want(t, 200)
			if waited < tt.limit {
				t.Errorf("answered after %v, want at least %v", waited, tt.limit)
			}
		})
	}
}
