package hub_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/hub"
)

func TestAFullCommitIDOfAnyLengthIsPinned(t *testing.T) {
	for commit, pinned := range map[string]bool{strings.Repeat("c", 40): true, strings.Repeat("c", 64): true, strings.Repeat("c", 128): true, "cafe": false, "main": false} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Repo-Commit", commit)
			w.Header().Set("X-Linked-Etag", `"`+strings.Repeat("d", 64)+`"`)
			w.Header().Set("Content-Type", "application/octet-stream")
			_, _ = io.WriteString(w, "weights") // The client may be gone.
		}))
		t.Cleanup(server.Close)
		facts, err := hub.New(nil).Look(t.Context(), hub.Link{URL: server.URL + "/studio/look/resolve/main/look.safetensors", Near: true})
		if err != nil || (facts.SHA256 != "") != pinned || strings.Contains(facts.Pinned, "/resolve/"+commit+"/") != pinned {
			t.Errorf("commit %s: got %+v and %v", commit, facts, err)
		}
	}
}
