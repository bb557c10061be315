package review_test

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/nodetest"
	"github.com/ahelme/comfyume/agent/internal/review"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/ui"
)

func TestEveryRouteNeedsAServerAndASignIn(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		server, gpu := review.New(c.StartServer("a"), "admin").Operations().Room(), review.New(c.Start("g", "gpu"), "admin").Operations().Room()
		wantStatus := func(routes ui.Room, pattern, actor string, want int) {
			t.Helper()
			method, path, _ := strings.Cut(pattern, " ")
			w := httptest.NewRecorder()
			routes[pattern](w, httptest.NewRequestWithContext(cluster.ActedBy(t.Context(), actor), method, path, strings.NewReader("{}")))
			if w.Code != want {
				t.Errorf("%s as %q: status %d, want %d: %s", pattern, actor, w.Code, want, w.Body)
			}
		}
		for pattern := range server {
			wantStatus(server, pattern, "", http.StatusUnauthorized)
			wantStatus(gpu, pattern, "admin", http.StatusForbidden)
		}
		wantStatus(server, "GET /api/shares", "admin", http.StatusOK)
		wantStatus(server, "GET /api/shares/comments", "admin", http.StatusNotFound)

		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(cluster.ActedBy(t.Context(), "admin"), "GET", "/api/shares?since=unknown", nil)
		r.Header.Set("Accept-Encoding", "gzip")
		server["GET /api/shares"](w, r)
		z, err := gzip.NewReader(w.Body)
		if err != nil {
			t.Fatal(err)
		}
		const want = `{"shares":[],"version":"","playlist":[]}` + "\n"
		if got, err := io.ReadAll(z); err != nil || string(got) != want || w.Header().Get("Content-Encoding") != "gzip" {
			t.Errorf("compressed list = %s (%v), want %s", got, err, want)
		}
	})
}
