package ui_test

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"testing"

	"github.com/ahelme/comfyume/ui"
	"github.com/ahelme/comfyume/ui/static"
)

func TestDashboardFilesAreCachedByDigest(t *testing.T) {
	handler := ui.Handler(nil)
	get := func(name, wantCache string) *httptest.ResponseRecorder {
		t.Helper()
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/"+name, http.NoBody)
		if name != "" {
			r.Header.Set("Accept-Encoding", "gzip")
		}
		handler.ServeHTTP(w, r)
		if got := w.Header().Get("Cache-Control"); w.Code != http.StatusOK || got != wantCache || !ui.IsPublic(name) {
			t.Errorf("%s: status %d with %q, want a public file with %q", name, w.Code, got, wantCache)
		}
		return w
	}
	links := regexp.MustCompile(`(?:href|src)="([^#][^"]*)"`).FindAllStringSubmatch(get("", static.Revalidate).Body.String(), -1)
	if len(links) < 60 || len(links) > 100 { // A gateway serves 100 requests at a time.
		t.Fatalf("the page names %d files", len(links))
	}
	for _, link := range links {
		get(link[1], static.Immutable)
	}
	get("v/0123456789abcdef/js/app.js", static.NoStore)
	if got := get("js/app.js", static.Revalidate).Header().Get("Content-Encoding"); got != "gzip" {
		t.Errorf("Content-Encoding is %q", got)
	}
	for _, name := range []string{"v/0123456789abcdef/", "v/0123456789abcdef/api/status", "v/0123456789abcdef/playback"} {
		if ui.IsPublic(name) {
			t.Errorf("%s needs no sign-in", name)
		}
	}
}
