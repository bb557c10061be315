package gateway_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
)

// While people let nothing begin, who waits reads why: on the nodes of their workflow, also
// if the pause comes later or the page is loaded again, and on their page of waiting jobs.
func TestWhyNothingBeginsIsSaidToWhoWaits(t *testing.T) {
	var why atomic.Pointer[string]
	say := func(s string) { why.Store(&s) }
	say("")
	w := open(t, options{visited: true, held: func(cluster.User) string { return *why.Load() }, turns: func(u cluster.User) map[jobs.ID]jobs.Turn {
		return map[jobs.ID]jobs.Turn{{User: u, Prompt: "p1"}: {Position: 1, Reason: "the queue is paused"}}
	}})
	greeted := func() *page {
		p := w.page(ann, "tab1")
		p.say(`{"type":"feature_flags","data":{"supports_preview_metadata":true}}`)
		p.waitFor("feature_flags")
		return p
	}
	p := greeted()
	w.submit(ann, "tab1", "p1")
	say("the queue is paused by ann: lunch until 13:00")
	w.do(&state.SetPause{Scope: state.PauseAll})
	p.waitFor("frame text Queued, but on h") // clipped by the test's page
	greeted().waitFor("frame text Queued, but on h")
	if text := w.get(ann, "/user001/workshop/waiting").want(t, 200).body; !strings.Contains(text, "position 1") || !strings.Contains(text, "paused by ann: lunch until 13:00") {
		t.Errorf("the page says %s", text)
	}
	say("")
	w.do(&state.SetPause{Scope: state.PauseAll, Undo: true})
	p.waitFor("frame text  ")
	if text := w.get(ann, "/user001/workshop/waiting").want(t, 200).body; strings.Contains(text, "lunch") {
		t.Errorf("afterwards the page says %s", text)
	}
}

// A participant sees the place of their own jobs, and of others counts only.
func TestMyPlaceInTheQueue(t *testing.T) {
	w := open(t, options{visited: true, turns: func(u cluster.User) map[jobs.ID]jobs.Turn {
		return map[jobs.ID]jobs.Turn{{User: u, Prompt: "p-mine"}: {Position: 3, Start: 1 << 50, Run: 12_000, Reason: "2 jobs go before it"}}
	}})
	w.do(&jobs.Submit{ID: jobs.ID{User: ann, Prompt: "p-mine"}, BodyHash: "h", Body: []byte("b")})
	w.do(&jobs.Submit{ID: jobs.ID{User: bob, Prompt: "p-theirs"}, BodyHash: "h", Body: []byte("b")})
	var got struct {
		Waiting int
		Jobs    []struct {
			Prompt   string `json:"prompt_id"`
			Position int
			Wait     int64 `json:"wait_s"`
			Run      int64 `json:"run_s"`
			Reason   string
		}
	}
	w.get(ann, "/user001/api/workshop/queue").want(t, 200).json(t, &got)
	if got.Waiting != 2 || len(got.Jobs) != 1 || got.Jobs[0].Prompt != "p-mine" || got.Jobs[0].Position != 3 || got.Jobs[0].Wait < 1 || got.Jobs[0].Run != 12 || got.Jobs[0].Reason != "2 jobs go before it" {
		t.Errorf("%+v", got)
	}
	page := string(w.get(ann, "/user001/workshop/waiting").want(t, 200).body)
	if !strings.Contains(page, "position 3") || !strings.Contains(page, "2 jobs waiting") || strings.Contains(page, "p-theirs") {
		t.Errorf("the page says %s", page)
	}

	// Queued a moment ago: the leader has not told its place yet.
	w.do(&jobs.Submit{ID: jobs.ID{User: ann, Prompt: "p-new"}, BodyHash: "h", Body: []byte("b")})
	page = string(w.get(ann, "/user001/workshop/waiting").want(t, 200).body)
	if strings.Contains(page, "position 0") || !strings.Contains(page, "Checking queue position") {
		t.Errorf("of a job without a place the page says %s", page)
	}
}
