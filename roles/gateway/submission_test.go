package gateway_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gateway"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// submissionWorld is a workshop in which bob has a take and a failed job of one template, in one shot.
type submissionWorld struct {
	deskWorld
	template, take, shot string
	done, failed         jobs.Job
	viewer               string       // if set, requests come from the instructor's view at this address
	exhausted            atomic.Value // the name of the limit that bob has reached
}

func openSubmissions(t *testing.T, template string, priorityUser cluster.User) *submissionWorld {
	t.Helper()
	w := &submissionWorld{template: template}
	w.deskWorld = openDesk(t, func(c *gateway.Config) { w.setLimits(c); c.PriorityUser = priorityUser })
	w.useKey("header")
	w.post(bob, "/prompt", promptBody("waiting", graph("waiting"), `"api_key_comfy_org":"earlier"`)).want(t, 200)
	first := w.create(200, fmt.Sprintf(`"template":%q,"shot":{"title":"Harbour"}`, template))
	w.done, w.shot = w.job(bob, first.Jobs[0]), first.ShotID
	w.take = w.finish(first.Jobs[0]).ID
	w.failed = w.job(bob, w.create(200, fmt.Sprintf(`"take":%q,"allow_repeat":true`, w.take)).Jobs[0])
	w.fail(w.failed.ID.Prompt)
	return w
}

func (w *submissionWorld) fail(id string) {
	end := events.ExecutionError(events.ExecutionErrorData{PromptID: id, ExceptionType: "ValueError"})
	w.assign(bob, id).begin().end(jobs.Failed, "{}", end, &jobs.Failure{Type: "ValueError", Message: "bad seed"})
}

func (w *submissionWorld) setLimits(c *gateway.Config) {
	refuse := func(limit string, err error) error {
		if w.exhausted.Load() == limit {
			return err
		}
		return nil
	}
	c.Quota = func(cluster.User) error { return refuse("GPU", submit.TooMuchGPU(10)) }
	c.Room = func(cluster.User, int64) error {
		return refuse("storage", cluster.Errorf(cluster.Quota, "storage is full"))
	}
	c.QueueLimit = func(cluster.User) int64 {
		if w.exhausted.Load() == "queue" {
			return 1
		}
		return 0
	}
}

// send returns a refusal's status and body as an error.
func (w *submissionWorld) send(route, format string, args ...any) error {
	request := ask{user: bob, method: "POST", target: w.viewer + route, body: fmt.Sprintf(format, args...), header: w.pageHeaders}
	if w.viewer != "" {
		request.user = ""
	}
	if got := w.ask(request); got.status >= 300 {
		return fmt.Errorf("status %d: %s", got.status, got.body)
	}
	return nil
}

// prompt returns the take's prompt, and its extra_data with a key.
func (w *submissionWorld) prompt() (graph, extra json.RawMessage) {
	req, err := comfy.UnpackRequest(w.done.Body)
	if err != nil {
		w.t.Fatal(err)
	}
	return req.Prompt, append([]byte(`{"api_key_comfy_org":"supplied",`), req.ExtraData[1:]...)
}

func (w *submissionWorld) ownerRetries() error {
	return w.send("/workshop/failures/"+w.failed.ID.Prompt+"/retry", "{}")
}

func (w *submissionWorld) staffRetries() error {
	_, err := w.gw.Retry(w.t.Context(), w.failed.ID)
	return err
}

// submit asks through an entrance for a job like the take's. confirmed allows a duplicate.
func (w *submissionWorld) submit(entrance string, confirmed bool) (err error) {
	ctx := w.t.Context()
	graph, extra := w.prompt()
	switch entrance {
	case "canvas":
		return w.send("/prompt", `{"prompt":%s,"extra_data":%s}`, graph, extra)
	case "API v2":
		return w.send("/api/v2/jobs", `{"workflow":%s,"extra_data":%s}`, graph, extra)
	case "Film":
		return w.send("/workshop/new", `{"template":%q,"shot":{"id":%q},"allow_repeat":%t}`, w.template, w.shot, confirmed)
	case "variation":
		return w.send("/workshop/new", `{"take":%q,"allow_repeat":%t}`, w.take, confirmed)
	case "Edit and retry":
		return w.send("/workshop/new", `{"job":%q,"allow_repeat":%t}`, w.failed.ID.Prompt, confirmed)
	case "Run again":
		return w.send("/workshop/takes/"+w.take+"/again", `{"allow_repeat":%t}`, confirmed)
	case "Retry":
		return w.ownerRetries()
	case "overnight":
		return w.send("/workshop/takes/"+w.take+"/daily", `{"changes":[{"node":"1","input":"width","value":128}]}`)
	case "command line":
		_, err = w.gw.Submit(ctx, bob, fmt.Appendf(nil, `{"prompt":%s,"extra_data":%s}`, graph, extra))
	case "staff Retry":
		return w.staffRetries()
	case "staff Run again":
		_, err = w.gw.Retry(ctx, w.done.ID)
	case "rehearsal":
		job, err := w.gw.PrepareRehearsal(ctx, bob, &comfy.PromptRequest{Prompt: graph}, nil)
		if err != nil {
			return err
		}
		return cluster.Commit(ctx, w.propose, job)
	}
	return err
}

// added starts any overnight renders, and returns the jobs that were queued since the world was set up.
func (w *submissionWorld) added() (open []jobs.Job) {
	var renders []dailies.Daily
	w.machine.Dailies(func(t *dailies.Table, _ *jobs.Table) { renders = t.All() })
	for _, render := range renders {
		if !render.State.Ended() {
			w.do(&dailies.Begin{ID: render.Job.ID, Try: 1})
		}
	}
	w.machine.Jobs(func(t *jobs.Table) { open = t.Open(bob) })
	return slices.DeleteFunc(open, func(j jobs.Job) bool { return j.ID.Prompt == "waiting" })
}

// expect checks that a request queues one job, or none if it should be refused with these words.
// It cancels the job, and returns it with its key.
func (w *submissionWorld) expect(rule string, err error, refused bool, words string) (job jobs.Job, key string) {
	w.t.Helper()
	added := w.added()
	if refused {
		if err == nil || !strings.Contains(err.Error(), words) || len(added) > 0 {
			w.t.Fatalf("%s: got %v and %d jobs, want a refusal with %q", rule, err, len(added), words)
		}
		return job, ""
	}
	if err != nil || len(added) != 1 {
		w.t.Fatalf("%s: got %v and %d jobs, want one job", rule, err, len(added))
	}
	tokens, _ := w.gw.Secrets(w.t.Context(), added[0].ID)
	w.do(&jobs.Cancel{IDs: []jobs.ID{added[0].ID}})
	return added[0], tokens["api_key_comfy_org"]
}

func TestEveryEntranceAppliesItsCallersRules(t *testing.T) {
	for entrance, want := range map[string]struct {
		key, paidRefusal string // a paid node gets this key, or is refused with these words
		unique           bool   // a duplicate needs confirmation
		unlimited        bool   // the queue limit and GPU allowance don't apply
		staff            bool   // it has no route that a viewer could try
		noShot, atNight  bool
	}{
		"canvas":          {key: "supplied"},
		"API v2":          {key: "supplied"},
		"Film":            {key: "header", unique: true},
		"variation":       {key: "header", unique: true},
		"Edit and retry":  {key: "header", unique: true},
		"Run again":       {key: "header", unique: true},
		"Retry":           {key: "header"},
		"overnight":       {paidRefusal: "paid API nodes", unlimited: true, atNight: true},
		"command line":    {key: "supplied", staff: true},
		"staff Retry":     {paidRefusal: "Ask user002", staff: true},
		"staff Run again": {paidRefusal: "Ask user002", staff: true},
		"rehearsal":       {paidRefusal: "paid API nodes", unlimited: true, staff: true, noShot: true},
	} {
		t.Run(entrance, func(t *testing.T) {
			var w *submissionWorld
			for priorityUser, priority := range map[cluster.User]jobs.Priority{ann: jobs.Normal, bob: jobs.Instructor} {
				w = openSubmissions(t, "plain.json", priorityUser)
				if want.atNight {
					priority = jobs.Overnight
				}
				job, _ := w.expect("within limits", w.submit(entrance, true), false, "")
				if job.Priority != priority || (job.WorkflowID != w.shot) != want.noShot {
					t.Errorf("got priority %v and shot %q, want %v; the take's shot is %q", job.Priority, job.WorkflowID, priority, w.shot)
				}
			}
			w.expect("duplicate", w.submit(entrance, false), want.unique, "would only repeat Take 1 of Harbour")
			for limit, words := range map[string]string{"queue": "You can have up to 1", "GPU": "GPU time limit", "storage": "storage is full"} {
				w.exhausted.Store(limit)
				w.expect(limit, w.submit(entrance, true), !want.unlimited || limit == "storage", words)
			}
			w.exhausted.Store("")
			w.asInstructor(&course.End{Until: time.Now().Add(time.Hour).UnixMilli()})
			w.expect("ended course", w.submit(entrance, true), true, "This course has ended")

			w = openSubmissions(t, "paid.json", ann)
			if want.atNight { // It needs a setting to change.
				withWidth := strings.NewReplacer(`{"1":`, `{"1":{"class_type":"EmptyImage","inputs":{"width":64,"color":0}},"2":`, `["1",0]`, `["2",0]`).Replace(paidGraph)
				w.post(bob, "/prompt", promptBody("draft", withWidth, `"api_key_comfy_org":"earlier"`)).want(t, 200)
				w.take = w.finish("draft").ID
			}
			if _, key := w.expect("paid node", w.submit(entrance, true), want.key == "", want.paidRefusal); key != want.key {
				t.Errorf("the paid node got key %q, want %q", key, want.key)
			}
			if _, key := w.expect("next paid job", w.submit("Run again", true), false, ""); key != "header" {
				t.Errorf("the user's next job got key %q", key)
			}
			if !want.staff {
				w.reopen(t, func(c *gateway.Config) { c.SignIn = w.sign })
				w.viewer = w.look(bob, signin.Identity{})
				w.expect("viewer", w.submit(entrance, true), true, "status 403")
			}
		})
	}
}

func TestFailureIsRetriedOnceWhoeverAsks(t *testing.T) {
	for name, retry := range map[string]func(*testing.T, *submissionWorld) error{
		"staff twice":       func(_ *testing.T, w *submissionWorld) error { return errors.Join(w.staffRetries(), w.staffRetries()) },
		"staff, then owner": func(_ *testing.T, w *submissionWorld) error { return errors.Join(w.staffRetries(), w.ownerRetries()) },
		"owner, then staff at the queue limit": func(_ *testing.T, w *submissionWorld) error {
			err := w.ownerRetries()
			w.exhausted.Store("queue")
			return errors.Join(err, w.staffRetries())
		},
		"after a restart": func(t *testing.T, w *submissionWorld) error {
			err := w.staffRetries()
			w.reopen(t)
			return errors.Join(err, w.ownerRetries(), w.staffRetries())
		},
		"at once through two gateways": func(t *testing.T, w *submissionWorld) error {
			first := w.gw
			w.reopen(t)
			errs := make([]error, 5)
			var all sync.WaitGroup
			for i, g := range []*gateway.Gateway{first, first, w.gw, w.gw} {
				all.Go(func() { _, errs[i] = g.Retry(t.Context(), w.failed.ID) })
			}
			errs[4] = w.ownerRetries()
			all.Wait()
			return errors.Join(errs...)
		},
		"after cancelling the first retry": func(_ *testing.T, w *submissionWorld) error {
			w.expect("first retry", w.ownerRetries(), false, "")
			return errors.Join(w.staffRetries(), w.ownerRetries())
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := openSubmissions(t, "plain.json", ann)
			job, _ := w.expect("retry", retry(t, w), false, "")
			if got, want := job.Recipe.Provenance, w.failed.Recipe.Provenance; got != want || got.Batch == "" {
				t.Errorf("the retry's origin is %+v, want %+v", got, want)
			}
			if listed := w.failedJobs(bob); len(listed) > 0 {
				t.Errorf("Film still lists %+v", listed)
			}
		})
	}
}

func TestStaffAreToldWhyARetryQueuesNothing(t *testing.T) {
	w := openSubmissions(t, "plain.json", ann)
	queued := w.submit("Edit and retry", true)
	if err := w.staffRetries(); !strings.Contains(fmt.Sprint(err), "identical job in the queue") {
		t.Errorf("after Edit and retry: %v", err)
	}
	w.expect("Edit and retry", queued, false, "")

	if err := w.ownerRetries(); err != nil {
		t.Fatal(err)
	}
	w.fail(w.added()[0].ID.Prompt)
	w.expect("the retry has ended", w.staffRetries(), true, "already been retried")
}
