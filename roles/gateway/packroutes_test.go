package gateway_test

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// missingRoutes returns the notices that a user's pages get, as "kind pack".
func (w *world) missingRoutes(u cluster.User) string {
	w.t.Helper()
	var class struct {
		Notices []struct{ Kind, Pack string } `json:"missing_routes"`
	}
	w.get(u, "/workshop/class").want(w.t, 200).json(w.t, &class)
	var all []string
	for _, n := range class.Notices {
		all = append(all, n.Kind+" "+n.Pack)
	}
	return strings.Join(all, ", ")
}

func TestPacksMissingRouteIsExplainedToItsCallerOnly(t *testing.T) {
	c, script := samplerComfyUI(nil, "Chooser.Choose"), "/extensions/Footage/upload.js"
	c.Extensions, c.Web = []string{script}, map[string]inventory.WebFile{script: {Body: []byte(`api.fetchApi("/video_upload_chunk"); fetch("/upload/other")`)}}
	w := open(t, options{visited: true, caps: c})
	w.allowPack("Footage")
	w.approve(map[string][]string{"Chooser": {"route POST /chooser/message"}, "rgthree": {"route POST /rgthree/api/config"}}, "common Chooser rgthree")

	if got := w.post(ann, "/user001/api/video_upload_chunk", "clip").want(t, 404).body; !strings.Contains(got, "node pack Footage") || !strings.Contains(got, "Uploads page") {
		t.Errorf("an upload is refused with %q", got)
	}
	if got := w.post(ann, "/rgthree/api/config", "{}").want(t, 405).body; !strings.Contains(got, "node pack rgthree") {
		t.Errorf("saving settings is refused with %q", got)
	}
	for _, other := range []string{"/api/upload/other", "/nothing", "/extensions/Footage/missing.css"} {
		if got := w.get(ann, other).want(t, 404).body; got != "404: Not Found" {
			t.Errorf("%s: %q", other, got)
		}
	}
	if got, others := w.missingRoutes(ann), w.missingRoutes(bob); got != "upload Footage, control rgthree" || others != "" {
		t.Errorf("the caller is told of %q, and another user of %q", got, others)
	}

	w.post(bob, "/prompt", samplerPrompt("p", "euler", "Choose")).want(t, 200)
	w.assign(bob, "p").begin().say(events.Executing("Choose", "Choose", "p"))
	w.post(ann, "/api/chooser/message", "{}").want(t, 404)
	w.ask(ask{target: w.look(bob, signin.Identity{}) + "/api/chooser/message"}).want(t, 404)
	if got := w.missingRoutes(bob); got != "" {
		t.Errorf("requests by another user and by a viewer cause %q", got)
	}
	w.post(bob, "/api/chooser/message", "{}").want(t, 404)
	if got := w.missingRoutes(bob); got != "job Chooser" {
		t.Errorf("the job's owner is told of %q", got)
	}
}

// The worker only knows that the job was cancelled.
func TestJobStoppedForAMissingRouteEndsWithTheReason(t *testing.T) {
	w := open(t, options{visited: true})
	page := w.page(ann, "tab")
	w.submit(ann, "tab", "p")
	job := w.assign(ann, "p").begin()
	w.do(&jobs.Cancel{IDs: []jobs.ID{job.row.ID}, Reason: jobs.Because(jobs.WhyMissingRoute, "Choose", "Chooser")})
	job.end(jobs.Cancelled, "{}", events.ExecutionInterrupted(events.InterruptedData{PromptID: "p"}), nil)
	page.waitFor("execution_error p")
	for _, target := range []string{"/history/p", "/api/jobs", "/workshop/failures"} {
		if got := w.get(ann, target).want(t, 200).body; !strings.Contains(got, "control of the node pack Chooser") {
			t.Errorf("%s does not say why: %s", target, got)
		}
	}
}
