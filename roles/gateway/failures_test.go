package gateway_test

import (
	"net/url"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/events"
)

type failedJob struct {
	ID                    string `json:"prompt_id"`
	Title, Reason, Detail string
}

func (w *world) failedJobs(u cluster.User) []failedJob {
	w.t.Helper()
	var list struct{ Failures []failedJob }
	w.get(u, "/workshop/failures").want(w.t, 200).json(w.t, &list)
	return list.Failures
}

func (w *world) failJob(prompt string) {
	w.t.Helper()
	end := events.ExecutionError(events.ExecutionErrorData{PromptID: prompt, ExceptionType: "ValueError"})
	w.assign(ann, prompt).begin().end(jobs.Failed, "{}", end, &jobs.Failure{Type: "ValueError", Message: "bad seed", NodeID: "2", NodeType: "Seeded"})
}

func TestFailedJobStaysUntilDismissed(t *testing.T) {
	w := open(t, options{visited: true})
	w.post(ann, workflowRoute("Rooftop"), `{"id":"wf-p1"}`).want(t, 200)
	w.failJob(w.submit(ann, "tab", "p1"))
	w.failJob(w.submit(ann, "tab", "p2"))
	w.assign(ann, w.submit(ann, "tab", "p3")).begin().done("fine.png")
	want := failedJob{"p1", "Rooftop", "The Seeded node reported an error. Check its settings, or ask your instructor.", "bad seed"}
	if got := w.failedJobs(ann); len(got) != 2 || got[0].ID != "p2" || got[1] != want {
		t.Fatalf("the failures are %+v", got)
	}
	if got := w.failedJobs(bob); len(got) != 0 {
		t.Errorf("bob sees %+v", got)
	}

	w.post(bob, "/workshop/failures/dismiss", `{"ids":["p1"]}`).want(t, 200)
	w.post(ann, "/workshop/failures/dismiss", `{"ids":"p1"}`).want(t, 400)
	w.post(ann, "/workshop/failures/dismiss", `{"ids":["p2","unknown"]}`).want(t, 200)
	if got := w.failedJobs(ann); len(got) != 1 || got[0] != want {
		t.Errorf("after dismissing p2 the failures are %+v", got)
	}
	if history := w.get(ann, "/history/p2").body; !strings.Contains(history, "ValueError") {
		t.Errorf("dismissing changed ComfyUI's history to %s", history)
	}
	w.post(ann, "/workshop/failures/dismiss", `{"ids":["p2"],"undo":true}`).want(t, 200)
	if got := w.failedJobs(ann); len(got) != 2 {
		t.Errorf("after undo the failures are %+v", got)
	}
}

func TestRetryQueuesTheSameJobOnce(t *testing.T) {
	limit := make(chan error, 1)
	w := open(t, options{visited: true, quota: func(cluster.User) error {
		select {
		case err := <-limit:
			return err
		default:
			return nil
		}
	}})
	w.post(ann, workflowRoute("Rooftop"), `{"id":"wf-p1"}`).want(t, 200)
	w.failJob(w.submit(ann, "tab", "p1"))
	w.post(ann, workflowRoute("Rooftop copy"), `{"id":"wf-p1"}`).want(t, 200)
	w.post(bob, "/workshop/failures/p1/retry", "").want(t, 404)

	limit <- cluster.Errorf(cluster.Quota, "Too many jobs.")
	w.post(ann, "/workshop/failures/p1/retry", "").want(t, 429)
	if got := w.failedJobs(ann); len(got) != 1 {
		t.Fatalf("after a refused retry the failures are %+v", got)
	}

	var first, second failedJob
	w.post(ann, "/workshop/failures/p1/retry", "").want(t, 200).json(t, &first)
	w.post(ann, "/workshop/failures/p1/retry", "").want(t, 200).json(t, &second)
	if queue := w.get(ann, "/prompt").body; first.ID != second.ID || !strings.Contains(queue, `"queue_remaining":1`) {
		t.Errorf("two clicks queued %q and %q: %s", first.ID, second.ID, queue)
	}
	job := w.job(ann, first.ID)
	req, err := comfy.UnpackRequest(job.Body)
	if err != nil {
		t.Fatal(err)
	}
	if string(req.Prompt) != graph("p1") || job.Title != "Rooftop" || job.ClientID != "tab" {
		t.Errorf("the retry is %q for %q with %s", job.Title, job.ClientID, req.Prompt)
	}
	w.failJob(first.ID)
	if got := w.failedJobs(ann); len(got) != 1 || got[0].ID != first.ID {
		t.Errorf("after the retry failed too, the failures are %+v", got)
	}
}

func workflowRoute(name string) string {
	return "/userdata/" + url.PathEscape("workflows/"+name+".json")
}
