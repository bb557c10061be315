package ui

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster/status"
)

type fixedSource struct {
	Source
	view status.View
}

func (s *fixedSource) View() status.View { return s.view }

func TestFeedDropsSectionsThatDisappear(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		src := &fixedSource{}
		f, seen, one := &feed{src: src}, frame{}, []status.Backup{{Place: "a"}}
		for i, step := range []struct {
			backups []status.Backup
			removed []string
		}{{one, nil}, {nil, []string{"backups"}}, {nil, nil}, {one, nil}} {
			src.view.Backups = step.backups
			time.Sleep(tick)
			u, version, err := f.since(t.Context(), seen)
			if _, sent := u.View["backups"]; err != nil || sent != (step.backups != nil) || !slices.Equal(u.Removed, step.removed) {
				t.Errorf("update %d: sent %t, removed %q, %v", i, sent, u.Removed, err)
			}
			seen = version
			u, _, err = f.since(t.Context(), frame{})
			if _, sent := u.View["backups"]; err != nil || sent != (step.backups != nil) || u.Removed != nil {
				t.Errorf("snapshot %d: sent %t, removed %q, %v", i, sent, u.Removed, err)
			}
		}
	})
}

func TestAssistantsGetNoReadinessOrChecklist(t *testing.T) {
	src := &fixedSource{view: status.View{Readiness: []status.Problem{{}}, Checklist: []status.ChecklistStep{{}}, Problems: []status.Finding{{}}, Verdict: status.Verdict{Words: "Ready"}}}
	request := httptest.NewRequest(http.MethodGet, "/api/status", nil)
	for r, want := range map[*http.Request]bool{request: true, AsAssistant(request): false} {
		reply := httptest.NewRecorder()
		Handler(src).ServeHTTP(reply, r)
		u, _, err := (&feed{src: src}).since(r.Context(), frame{})
		for _, section := range []string{"readiness", "checklist", "problems", "verdict"} {
			if _, sent := u.View[section]; err != nil || sent != want || strings.Contains(reply.Body.String(), section) != want {
				t.Errorf("%s, want it shown: %t; in the feed: %t, %v; status: %s", section, want, sent, err, reply.Body)
			}
		}
	}
}
