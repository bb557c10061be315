//go:build real

package e2e_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func (w *workspaceTest) checkPackModelCache(t *testing.T) {
	cached := loaderCase{name: "a loader that caches by name", graph: func(_ *probeUser, attempt int) e2e.Graph {
		return probeGraph(e2e.Graph{}, "ProbeCachedModel", nodeInputs{"name": "actor.safetensors", "attempt": attempt})
	}}
	w.expectOwnContent(t, cached, w.first)
	w.expectOwnContent(t, cached, w.second)
}

// checkPackNodeMemory runs one workflow as both users. In the last job only the probe runs again.
func (w *workspaceTest) checkPackNodeMemory(t *testing.T) {
	for _, turn := range [][2]*probeUser{{w.second, w.first}, {w.first, w.second}, {w.second, w.first}} {
		u, other := turn[0], turn[1]
		graph := probeGraph(samplingGraph(u.marker, 5), "ProbeParameters", nodeInputs{"image": e2e.Link("image", 0), "attempt": w.attempt()})
		recalled := runSuccessfully(t, u.Client, graph).text("show")
		w.audit.record(t, other.appearsIn(recalled), "a pack recalled "+recalled)
		if !u.appearsIn(recalled) || !strings.Contains(recalled, "tiny.safetensors") {
			t.Errorf("the pack did not recall the prompt and the shared checkpoint for %s: %s", u.User, recalled)
		}
	}
}

// checkNodeIDs shows that the IDs inside ComfyUI are seen nowhere else.
func (w *workspaceTest) checkNodeIDs(t *testing.T) {
	const prompt = `{"7":{"class_type":"ProbeFindSelf","inputs":{}},"8":{"class_type":"ProbeShow","inputs":{"text":["7",0]}}}`
	const workflow = `{"nodes":[{"id":7,"title":"Seven"},{"id":8,"title":"Eight"}],"links":[[1,7,0,8,0,"STRING"]]}`
	socket, clientID := openSocket(t, w.first.Client)
	id := newPromptID()
	request := fmt.Sprintf(`{"prompt":%s,"prompt_id":%q,"client_id":%q,"extra_data":{"extra_pnginfo":{"workflow":%s}}}`, prompt, id, clientID, workflow)
	w.first.JSON(t, "POST", "/prompt", json.RawMessage(request), &struct{}{})
	var seen []string
	for _, message := range socket.UntilEnd(t, id, jobDeadline) {
		seen = append(seen, strings.TrimSpace(message.Type+" "+message.Field("node")+" "+message.Field("last")))
	}
	for _, want := range []string{"executing 7", "probe_found 7 7", "executed 8"} {
		if !slices.Contains(seen, want) {
			t.Errorf("no event %q among %q", want, seen)
		}
	}
	job := awaitSuccess(t, w.first.Client, id)
	if got := job.text("7"); got != "Seven ProbeFindSelf" {
		t.Errorf("the node found %q", got)
	}
	if leaked := regexp.MustCompile(`\b\d{10}[78]\b`).FindString(fmt.Sprint(seen, job.Outputs, job.Status)); leaked != "" {
		t.Errorf("the user saw the internal ID %s", leaked)
	}
	files := w.first.filesNamed(t, "metadata")
	if len(files) != 1 {
		t.Fatalf("the job saved %v", files)
	}
	if got, want := string(viewFile(t, w.first.Client, files[0].Image)), `{"prompt":`+prompt+`,"workflow":`+workflow+`}`; got != want {
		t.Errorf("the saved metadata is %s, want %s", got, want)
	}
}

func TestRealStrictMode(t *testing.T) {
	fixture, _ := newProbeFixture(t)
	workshop := fixture.StartWorkshop(t, e2e.PackWorkshopOptions{})
	recall := func(user, text string) string {
		return runSuccessfully(t, workshop.Client(user), probeGraph(e2e.Graph{}, "ProbeLastText", nodeInputs{"text": text})).text("show")
	}
	recall("user001", "one")
	if got := recall("user002", "two"); got != "one two" {
		t.Fatalf("without strict mode, the probe should leak, but it returned %q", got)
	}
	workshop.Command(t, "pack", "strict", "common", "on")
	attempt := 0
	e2e.Until(t, 2*jobDeadline, "the strict environment has taken over", func() bool {
		time.Sleep(time.Second)
		attempt++
		return !strings.HasPrefix(recall("user002", fmt.Sprint(attempt)), "one two")
	})
	for _, step := range [][3]string{{"user001", "red", "red"}, {"user001", "rose", "red rose"}, {"user002", "blue", "blue"}} {
		if got := recall(step[0], step[1]); got != step[2] {
			t.Errorf("%s got %q, want %q", step[0], got, step[2])
		}
	}
}
