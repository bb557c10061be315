package missingroutes_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/internal/comfyui/missingroutes"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
)

// workshop has a Monitor, and a job of ann's that is running node 7 of the pack Chooser on some other machine.
type workshop struct {
	*handlertest.Workshop
	*missingroutes.Monitor
	t          *testing.T
	lease      jobs.Lease
	leaderless atomic.Bool
	changes    atomic.Int64
}

// unreliable fails while the workshop has no leader.
type unreliable struct{ w *workshop }

func (u unreliable) Propose(ctx context.Context, cmds ...cluster.Command) (cluster.Outcome, error) {
	if u.w.leaderless.Load() {
		return cluster.Outcome{}, errors.New("no leader")
	}
	return u.w.Workshop.Propose.Propose(ctx, cmds...)
}

func start(t *testing.T) *workshop {
	w := &workshop{Workshop: handlertest.New(t), t: t, lease: jobs.Lease{Job: jobs.ID{User: "ann", Prompt: "p"}, Worker: "gpu/0"}}
	info, err := workflow.ParseObjectInfo([]byte(`{"Choose": {"python_module": "custom_nodes.Chooser", "display_name": "Image Chooser"}, "Save": {"python_module": "nodes"}}`))
	handlertest.Check(t, err)
	sys := w.System()
	sys.Propose = unreliable{w}
	w.Monitor = missingroutes.New(sys, jobview.NewReader(w.Blobs), packs{info})
	go func() {
		for t.Context().Err() == nil {
			w.changes.Add(int64(len(sys.Updates.Next(t.Context()))))
		}
	}()
	body, hash, err := comfy.PackRequest(&comfy.PromptRequest{Prompt: []byte(`{"7": {"class_type": "Choose"}, "9": {"class_type": "Save"}}`)})
	handlertest.Check(t, err)
	w.Commit(&jobs.Submit{ID: w.lease.Job, Body: body, BodyHash: hash, Priority: jobs.Normal})
	w.attempt()
	return w
}

type packs struct{ info *workflow.ObjectInfo }

func (p packs) Info() *workflow.ObjectInfo { return p.info }

func (packs) RouteOwners(path string) inventory.RouteOwners {
	owners := inventory.RouteOwners{Path: path}
	owners.AddSigns("Chooser", []string{"route POST /chooser/message"})
	owners.AddScriptPaths("Footage", []string{"/footage/settings", "/footage/upload", "/footage/info/"})
	return owners
}

func (w *workshop) attempt() {
	w.lease.Epoch = w.job().Epoch + 1
	w.Commit(&jobs.Assign{Lease: w.lease}, &jobs.Started{Lease: w.lease})
	w.say(events.Executing("7", "7", "p"))
}

func (w *workshop) say(m events.Message) {
	w.Observe(jobs.Event{Job: w.lease.Job, Epoch: w.lease.Epoch, Type: m.Type, Text: m.Encode()})
}

func (w *workshop) post(user cluster.User, path string) {
	w.Refused(w.t.Context(), user, "POST", path)
	synctest.Wait()
}

func (w *workshop) choose() { w.post("ann", "/api/chooser/message") }

func (w *workshop) missing(user cluster.User, name string) {
	w.FileMissing(user, name)
	synctest.Wait()
}

func (w *workshop) job() (j jobs.Job) {
	w.Tables.Jobs(func(t *jobs.Table) { j, _ = t.Job(w.lease.Job) })
	return j
}

func (w *workshop) wantAfter(d time.Duration, want jobs.State) {
	w.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	if got := w.job().State; got != want {
		w.t.Fatalf("after %s more the job is %s, want %s", d, got, want)
	}
}

func TestWaitingNodeIsStoppedAMinuteAfterTheRefusedRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t)
		w.say(events.Progress(1, 2, "p", "7"))
		w.wantAfter(5*time.Minute, jobs.Running)
		w.choose()
		w.wantAfter(30*time.Second, jobs.Running)
		// None of these is progress.
		w.choose()
		w.say(events.Executing("7", "7", "p"))
		w.say(events.Progress(1, 2, "p", "7"))
		w.say(events.Message{Type: "chooser-tick", Data: []byte("{}")})
		w.wantAfter(29*time.Second, jobs.Running)
		w.wantAfter(time.Second, jobs.Cancelling)
		why, notices := w.job().Reason.Say(), w.Notices("ann")
		if !strings.Contains(why, "its Image Chooser node") || !strings.Contains(why, "node pack Chooser") || len(notices) != 1 || notices[0].Text != why {
			t.Errorf("the reason is %q, and pages get %+v", why, notices)
		}
	})
}

func TestStoppingSurvivesAChangeOfLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t)
		w.leaderless.Store(true)
		w.say(events.Executing("7.0.1", "7", "p")) // a node that the pack's node expanded into
		w.choose()
		w.wantAfter(2*time.Minute, jobs.Running)
		w.leaderless.Store(false)
		w.wantAfter(5*time.Second, jobs.Cancelling)
	})
}

func TestOtherJobsAreNotStopped(t *testing.T) {
	for name, story := range map[string]func(*workshop){
		"another user calls":     func(w *workshop) { w.post("bob", "/api/chooser/message") },
		"another pack is called": func(w *workshop) { w.post("ann", "/footage/info/1") },
		"the page is reloaded":   func(w *workshop) { w.post("ann", "/chooser/settings"); w.post("ann", "/api/chooser/version") },
		"no pack is called":      func(w *workshop) { w.post("ann", "/nothing") },
		"a core node is running": func(w *workshop) { w.say(events.Executing("9", "9", "p")); w.choose() },
		"the node counts a step": func(w *workshop) { w.choose(); w.say(events.Progress(1, 2, "p", "7")) },
		"the next node starts":   func(w *workshop) { w.choose(); w.say(events.Executing("9", "9", "p")) },
		"the node shows a preview": func(w *workshop) {
			w.choose()
			w.Observe(jobs.Event{Job: w.lease.Job, Epoch: 1, Binary: []byte{1}, Droppable: true})
		},
		"it is the last node":  func(w *workshop) { w.choose(); w.Commit(&jobs.GpuDone{Lease: w.lease}) },
		"the job starts again": func(w *workshop) { w.choose(); w.Commit(&jobs.Requeue{Lease: w.lease}); w.attempt() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := start(t)
				story(w)
				w.wantAfter(time.Hour, w.job().State)
			})
		})
	}
}

func TestMissingPreviewOfARunningNodeIsExplainedButStopsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t)
		w.say(events.Message{Type: "chooser-ask", Data: []byte(`{"urls": [{"filename": "temp_1.png"}]}`)})
		w.missing("bob", "temp_1.png")
		w.missing("ann", "expired.png")
		w.missing("ann", "")
		if got := w.changes.Load(); got != 0 {
			t.Fatalf("other files cause %d notices", got)
		}
		w.missing("ann", "temp_1.png")
		w.missing("ann", "temp_1.png")
		if got := w.Notices("ann"); w.changes.Load() != 1 || len(got) != 1 || got[0].Pack != "Chooser" || !strings.Contains(got[0].Text, "Image Chooser node") {
			t.Errorf("pages were told %d times, of %+v", w.changes.Load(), got)
		}
		w.wantAfter(time.Hour, jobs.Running)
	})
}

func TestRepeatedRequestsCauseOneNotice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t)
		for i := range 100 {
			for _, path := range []string{"/footage/settings", "/footage/upload", fmt.Sprint("/footage/info/", i)} {
				w.post("bob", path)
			}
			time.Sleep(time.Second)
		}
		first := w.Notices("bob")
		if len(first) != 3 || w.changes.Load() != 3 || first[0].Kind != missingroutes.Control || first[1].Kind != missingroutes.Upload {
			t.Fatalf("pages were told %d times, of %+v", w.changes.Load(), first)
		}
		time.Sleep(time.Minute)
		w.post("bob", "/footage/settings")
		w.post("bob", "/footage/upload")
		if again := w.Notices("bob"); again[0].At != first[0].At || again[1].At == first[1].At {
			t.Errorf("only a new upload is news: %+v", again)
		}
		time.Sleep(time.Hour)
		if left := w.Notices("bob"); len(left) > 0 {
			t.Errorf("still kept: %+v", left)
		}
	})
}
