package access_test

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/access"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/ui"
)

func request(line string) *http.Request {
	parts := append(strings.SplitN(line, " ", 3), "")
	return httptest.NewRequest(parts[0], parts[1], strings.NewReader(parts[2]))
}

func TestWhatAssistantsMayDo(t *testing.T) {
	guard := &access.Guard{Tables: state.New(slog.New(slog.DiscardHandler))}
	for want, lines := range map[cluster.Code][]string{
		"": {
			"GET /", "GET /js/app.js", "HEAD /api/status", "GET /api/form?form=job-limit", `POST /api/form {"form":"wind-down"}`,
			`POST /api/do {"verb":"pause"}`, `POST /api/do {"verb":"resume","scope":"user/ann"}`, `POST /api/do {"verb":"retry"}`,
			"POST /api/handout", "POST /api/look",
		},
		cluster.Forbidden: {
			"GET /api/new", "DELETE /api/status", "POST /", "POST /api/do/", "POST //api/remove", `POST /api/do {"verb":"new"}`, `POST /api/form {"form":"new"}`,
			// Spending.
			"POST /api/plan", "POST /api/invite", `POST /api/form {"form":"budget"}`, `POST /api/form {"form":"rent"}`, "GET /api/form?form=renting",
			`POST /api/do {"verb":"undrain"}`, `POST /api/do {"verb":"dailies"}`, `POST /api/do {"verb":"resume","scope":"worker/a/0"}`,
			`POST /api/do {"verb":"say","VERB":"undrain"}`,
			// Deleting.
			"POST /api/remove", "POST /api/models", "POST /api/settings", "POST /api/course/end", "POST /api/takeover",
			`POST /api/shares/comments/remove {"share":"1","comment":"2"}`,
			// Gaining rights.
			"POST /api/link", "POST /api/token", "POST /api/node/invite", "POST /api/assistants/reset", "POST /api/password", `POST /api/do {"verb":"allow-pack"}`,
			`POST /api/do {"verb":"looks","mode":"told"}`, `POST /api/cards {"users":["Instructor"]}`, `POST /api/cards {"users":["ann"]}`,
			`POST /api/cards {"users":["ann"],"keep":true}`, `POST /api/cards {"users":["ann","bob"]}`,
		},
		cluster.Invalid: {"POST /api/do", `POST /api/do {"verb":1}`},
	} {
		for _, line := range lines {
			err := guard.Check(request(line))
			if cluster.CodeOf(err) != want || want == cluster.Forbidden && !strings.HasSuffix(cluster.MessageOf(err), "Ask the instructor.") {
				t.Errorf("%s: got %v, want %q", line, err, want)
			}
		}
	}
}

func TestHandlerReadsOnlyWhatWasChecked(t *testing.T) {
	r := request(`POST /api/do {"verb":"undrain","verb":"hand"} {"verb":"forget"}`)
	if err := new(access.Guard).Check(r); err != nil {
		t.Fatal(err)
	}
	if body, err := io.ReadAll(r.Body); err != nil || string(body) != `{"verb":"hand"}` {
		t.Errorf("the handler reads %s, %v", body, err)
	}
}

func TestEveryActionAndFormHasARuleAndANewRouteIsNoticed(t *testing.T) {
	guard := &access.Guard{Dashboard: ui.Handler(nil, ui.Room{"POST /api/new": http.NotFound})}
	if got := guard.Unclassified(); !slices.Equal(got, []string{"POST /api/new"}) {
		t.Errorf("without a rule in rules.go: %q", got)
	}
}
