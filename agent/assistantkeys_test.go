package agent_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/dashboard"
	"github.com/ahelme/comfyume/agent/roster"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/sharing"
)

// Planted keys, which all contain keyMark.
const (
	keyMark   = "plantedsecret"
	fieldKey  = "field" + keyMark + "01"
	promptKey = "sk-" + keyMark + "0123456789"

	workflowWithKeys = `{"id":"keys","version":0.4,"links":[],"nodes":[{"id":1,"type":"SketchImage","widgets_values":{"prompt":"` + promptKey + ` heavy rain","api_key":"` + fieldKey + `"}}]}`
	// The name gives the job a title like those that earlier releases took from a prompt.
	jobWithKeys = `{"prompt_id":"keys","extra_data":{"workshop":{"name":"Sk-` + keyMark + `0123456789 heavy"},"extra_pnginfo":{"workflow":` + workflowWithKeys + `}},"prompt":{
"1":{"class_type":"SketchImage","inputs":{"prompt":"` + promptKey + ` heavy rain ` + fieldKey + `","api_key":"` + fieldKey + `","width":64,"height":64,"seed":1}},
"2":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"rain"}}}}`
)

// dashboardRequest is an assistant's request that must succeed.
type dashboardRequest struct {
	route, query, body string
	shows              string // is in the response; a stream is read up to it
	original           bool   // it returns a result's file, whose keys deploy/guide/security.md says are not removed
}

// readStream returns an endless response up to the first occurrence of want.
func (r *running) readStream(address, who, want string) string {
	r.t.Helper()
	req, err := http.NewRequestWithContext(r.t.Context(), http.MethodGet, address, nil)
	if err != nil {
		r.t.Fatal(err)
	}
	name, password, _ := strings.Cut(who, ":")
	req.SetBasicAuth(name, password)
	resp, err := (&http.Client{Timeout: patience}).Do(req)
	if err != nil {
		r.t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	var text strings.Builder
	for in := bufio.NewReader(resp.Body); !strings.HasSuffix(text.String(), want); {
		if _, err := io.CopyN(&text, in, 1); err != nil {
			r.t.Fatalf("GET %s ended without %q: %d %v", address, want, resp.StatusCode, err)
		}
	}
	return text.String()
}

// TestViewersGetNoKeysFromAnyRoute, in package gateway, covers the viewing link that an assistant gets here.
func TestAssistantsGetNoKeysFromAnyRoute(t *testing.T) {
	r := start(t, dev(t, t.TempDir()))
	r.ready()
	node, _ := r.agent.Storage()
	until(t, "the data format to rise", func() bool { return node.Core.Machine.Permits(sharing.KindPut) == nil })
	post := func(who, path, body string, out any) {
		t.Helper()
		status, answer, _ := r.ask(http.MethodPost, r.door+path, who, body)
		if status != http.StatusOK || out != nil && json.Unmarshal(answer, out) != nil {
			t.Fatalf("POST %s: %d %s", path, status, answer)
		}
	}
	var added roster.Cards
	post(instructor, "/admin/api/assistants", `{"title":"Sam Rivera"}`, &added)
	sam := "sam:" + added.Cards[0].Password

	post(user1, "/prompt", jobWithKeys, nil)
	r.picture(user1, "keys")
	r.ask(http.MethodPost, r.door+"/prompt", user1, `{"prompt":{"1":{"class_type":"`+promptKey+`","inputs":{}}}}`) // the refusal quotes the key
	var takes struct{ Takes []struct{ ID string } }
	r.get(r.door+"/workshop/takes", user1, &takes)
	var share struct{ ID string }
	post(user1, "/workshop/takes/"+takes.Takes[0].ID+"/share", `{"instructor":true,"workflow":true}`, &share)
	post(user1, "/workshop/look", `{"minutes":60}`, nil)
	var comments struct{ Comments []struct{ ID string } }
	post(sam, "/admin/api/shares/comments", `{"share":"`+share.ID+`","text":"More rain"}`, &comments)
	var own, shared struct{ Ticket string }
	post(sam, "/admin/api/playback", `{"user":"user001"}`, &own)
	post(sam, "/admin/api/playback", `{"shared":true}`, &shared)
	thumbnail, _, err := node.Core.Mirror.Put(t.Context(), strings.NewReader("jpeg"), 4)
	if err != nil {
		t.Fatal(err)
	}
	if err := cluster.Commit(t.Context(), node.Core.Propose.As("admin"), &classroom.SetTemplateThumbnail{Name: "rain", Thumbnail: thumbnail, Version: thumbnail}); err != nil {
		t.Fatal(err)
	}

	result, ofShare := "id="+url.QueryEscape("user001/output//rain_00001_.png"), "share="+share.ID
	requests := []dashboardRequest{
		{route: "GET /api/status", shows: "heavy"},
		{route: "GET /api/events", shows: "event: beat"},
		{route: "GET /api/troubles", query: "of=user001", shows: "heavy"},
		{route: "GET /api/template/thumbnail", query: "id=" + string(thumbnail), shows: "jpeg"},
		{route: "POST /api/do", body: `{"verb":"say","text":"Lunch"}`},
		{route: "GET /api/help", query: "topic=during-class", shows: "During class"},
		{route: "GET /api/renders", shows: "renders"},
		{route: "GET /api/form", query: "form=job-limit"},
		{route: "POST /api/form", body: `{"form":"job-limit","fields":{"jobs":"2"}}`},
		{route: "POST /api/handout", body: `{"name":"Rain","workflow":` + workflowWithKeys + `}`},
		{route: "GET /api/workflows"},
		{route: "POST /api/look", body: `{"user":"user001"}`, shows: "/look/"},
		{route: "GET /api/pictures", shows: "IEND", original: true}, // a small image is its own thumbnail
		{route: "GET /api/results", query: "of=user001", shows: "heavy"},
		{route: "GET /api/result", query: result, original: true},
		{route: "GET /api/result", query: result + "&w=32", original: true},
		{route: "GET /api/result", query: result + "&info=1"},
		{route: "GET /api/result", query: result + "&facts=1", shows: "heavy rain"},
		{route: "GET /api/result", query: ofShare + "&facts=1", shows: "heavy rain"},
		{route: "POST /api/playback", body: `{"user":"user001"}`},
		{route: "GET /playback", query: result + "&ticket=" + own.Ticket, original: true},
		{route: "GET /playback", query: ofShare + "&ticket=" + shared.Ticket, shows: "PNG"},
		{route: "POST /api/playback/end", body: `{"ticket":"` + own.Ticket + `"}`},
		{route: "GET /api/shares", shows: "Take 1"},
		{route: "GET /api/shares/media", query: ofShare, shows: "PNG"},
		{route: "GET /api/shares/markers", query: ofShare + "&format=csv", shows: "More rain"},
		{route: "GET /api/shares/comments", query: ofShare, shows: "More rain"},
		{route: "POST /api/shares/comments", body: `{"share":"` + share.ID + `","text":"Thanks"}`},
		{route: "POST /api/shares/comments/remove", body: fmt.Sprintf(`{"share":%q,"comment":%q}`, share.ID, comments.Comments[0].ID)},
		{route: "POST /api/shares/playlist", body: `{"shares":["` + share.ID + `"]}`, shows: "Take 1"},
		{route: "POST /api/projector", body: "{}"},
	}
	try := func(address string, q dashboardRequest) string {
		t.Helper()
		method, _, _ := strings.Cut(q.route, " ")
		var text string
		if q.route == "GET /api/events" || q.route == "GET /api/pictures" {
			text = r.readStream(address, sam, q.shows)
		} else if status, body, header := r.ask(method, address, sam, q.body); status/100 == 2 && header.Get("Content-Encoding") == "" {
			text = fmt.Sprint(header) + string(body) // the client has decompressed it
		}
		if text == "" || !strings.Contains(text, q.shows) {
			t.Errorf("%s %s failed, or lacks %q: %.300q", method, address, q.shows, text)
		}
		if at := strings.Index(text, keyMark); (at >= 0) != q.original {
			t.Errorf("%s %s has a key: %t, want %t: %.200q", method, address, at >= 0, q.original, text[max(0, at-100):])
		}
		return text
	}
	onDashboard := func(q dashboardRequest) string {
		t.Helper()
		_, path, _ := strings.Cut(q.route, " ")
		return try(r.door+"/admin"+path+"?"+q.query, q)
	}
	var last string
	for _, q := range requests {
		last = onDashboard(q)
	}
	_, pass, _ := strings.Cut(last, "#")
	pass, _, _ = strings.Cut(pass, `"`)
	try(r.door+"/workshop/projector/playlist?pass="+pass, dashboardRequest{route: "GET", shows: "Take 1"})
	try(r.door+"/workshop/projector/clips/"+share.ID+"?pass="+pass, dashboardRequest{route: "GET", shows: "PNG"})
	withdraw := dashboardRequest{route: "POST /api/shares/withdraw", body: `{"share":"` + share.ID + `"}`}
	onDashboard(withdraw)

	if status, body, _ := r.ask(http.MethodPost, r.door+"/admin/api/renders/stop", sam, `{"id":"x"}`); status != http.StatusNotFound || strings.Contains(string(body), keyMark) {
		t.Errorf("stopping an unknown render: %d %s", status, body)
	}

	for _, route := range r.agent.DashboardRoutes() {
		if route == withdraw.route || route == "POST /api/renders/stop" || slices.ContainsFunc(requests, func(q dashboardRequest) bool { return q.route == route }) {
			continue
		}
		method, path, _ := strings.Cut(route, " ")
		if status, _, _ := r.ask(method, r.door+"/admin"+path, sam, "{}"); status != http.StatusForbidden {
			t.Errorf("assistants may use %s, so it needs a request in this test", route)
		}
	}
}

// Sketch's nodes never print their inputs, so the test above has no such error.
func TestDashboardShowsErrorsWithoutKeys(t *testing.T) {
	row := dashboard.Row(&jobs.Job{State: jobs.Failed, Failure: &jobs.Failure{Message: jobs.Said("Incorrect API key: " + promptKey)}})
	if row.Reason != "Incorrect API key: " {
		t.Errorf("the dashboard shows %q", row.Reason)
	}
}
