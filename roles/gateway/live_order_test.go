package gateway_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/google/go-cmp/cmp"
)

// Workers do not wait for a distant gateway, so a job's end can overtake its result there, and the
// next job's events can overtake that end.
func TestPagesAtADistantGatewayHearJobsInOrder(t *testing.T) {
	w := open(t, options{visited: true})
	p := w.page(ann, "tab1")
	w.submit(ann, "tab1", "p1")
	w.submit(ann, "tab1", "p2")
	p.waitFor("status 2")
	first := w.assign(ann, "p1").begin()
	w.do(&jobs.GpuDone{Lease: first.lease})
	second := w.assign(ann, "p2").begin()
	const output = `{"images":[{"filename":"x_00001_.png","subfolder":"","type":"output"}]}`
	first.end(jobs.Done, `{"9":`+output+`}`, events.ExecutionSuccess("p1", 2), nil)
	first.say(events.Executed("9", "9", json.RawMessage(output), "p1"))
	second.done("x_00002_.png")

	got := slices.DeleteFunc(texts(p.waitFor("executing p2 null")), func(s string) bool { return !strings.HasPrefix(s, "execut") })
	want := []string{
		"execution_start p1", "execution_cached p1", "executed p1 9", "execution_success p1", "executing p1 null",
		"execution_start p2", "execution_cached p2", "executed p2 9", "execution_success p2", "executing p2 null",
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
}
