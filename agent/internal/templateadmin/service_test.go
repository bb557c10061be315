package templateadmin

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gateway"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

func TestNamesFromFiles(t *testing.T) {
	set := &templates.Set{Names: []string{"rain.json", "template.json"}}
	listings := []classroom.Listing{{Name: "template", Title: "雨"}}
	for file, want := range map[string][2]string{
		"ltx2_text_to_video.json":             {"ltx2_text_to_video", "LTX-2 Text to Video"},
		"ltx2_text_to_video (1).JSON":         {"ltx2_text_to_video", "LTX-2 Text to Video"},
		"ltx2_text_to_video - Copy.json.txt":  {"ltx2_text_to_video", "LTX-2 Text to Video"},
		"ltx2_text_to_video_00012_.mp4":       {"ltx2_text_to_video", "LTX-2 Text to Video"},
		"video_wan2_2_14B_i2v":                {"video_wan2_2_14B_i2v", "Wan2 2 14B Image to Video"},
		`C:\Users\me\Night shot [final].json`: {"Night_shot_final", "Night shot [final]"},
		"workflows/Cafe\u0301 scene.json":     {"Cafe_scene", "Café scene"},
		"postcard.app (2).json":               {"postcard.app", "Postcard"},
		"Rain.json":                           {"Rain_2", "Rain 2"},
		"雨.json":                              {"template_2", "雨 2"},
		"where_you_were.json":                 {"where_you_were_2", "Where You Were"},
		".json":                               {"template_2", "Template"},
		strings.Repeat("a", 200) + ".json":    {strings.Repeat("a", maxName), "A" + strings.Repeat("a", 74)},
	} {
		if name, title := newName(file, set, listings); [2]string{name, title} != want || !templates.CanOpen(name) {
			t.Errorf("%q: got %q and %q, want %q", file, name, title, want)
		}
	}
}

func TestOutcomesOfARehearsal(t *testing.T) {
	var r operations.Rehearsal
	for name, results := range map[string][]operations.Result{
		"passed": {operations.Passed, operations.Stopped}, "failed first": {operations.Failed, operations.Passed}, "refused last": {operations.Passed, operations.Refused},
		"running": {operations.Passed, ""}, "skipped": {operations.Skipped}, "stopped": {operations.Stopped},
	} {
		for _, result := range results {
			r.Runs = append(r.Runs, operations.Run{Template: name, Result: result})
		}
	}
	if got, want := outcomes(r), map[string]bool{"passed": true, "failed first": false, "refused last": false}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	r.Trial = "v0.40.0"
	if got := outcomes(r); len(got) > 0 {
		t.Errorf("a trial of another version gives %v", got)
	}
}

type unreadable struct{ t *testing.T }

func (u unreadable) Read([]byte) (int, error) {
	u.t.Error("the body was read although its length is over the limit")
	return 0, io.EOF
}

func TestOversizedUploadsAreRefused(t *testing.T) {
	body, err := json.Marshal(Addition{Workflow: make([]byte, maxFile+1)})
	if err != nil {
		t.Fatal(err)
	}
	announced := httptest.NewRequest(http.MethodPost, "/", unreadable{t})
	announced.ContentLength = maxBody + 1
	for _, r := range []*http.Request{announced, httptest.NewRequest(http.MethodPost, "/", strings.NewReader(string(body)))} {
		w := httptest.NewRecorder()
		(&Service{}).Operations().Room()["POST /api/templates/add"](w, r)
		if w.Code != http.StatusRequestEntityTooLarge || !strings.Contains(w.Body.String(), "10 MB") {
			t.Errorf("%d %s", w.Code, w.Body)
		}
	}
}

func TestAMachineWithoutAGatewaySaysWhereToGo(t *testing.T) {
	for route, handle := range (&Service{Gateway: new(atomic.Pointer[gateway.Gateway])}).Operations().Room() {
		w := httptest.NewRecorder()
		handle(w, httptest.NewRequest(http.MethodPost, "/", strings.NewReader("{}")))
		if w.Code != http.StatusConflict || !strings.Contains(w.Body.String(), "web address") {
			t.Errorf("%s: %d %s", route, w.Code, w.Body)
		}
	}
}
