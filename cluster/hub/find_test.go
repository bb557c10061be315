package hub_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/hub"
)

func TestFileIsFoundFromItsRepositoryPage(t *testing.T) {
	at := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/api/models/org/repo" {
			http.NotFound(w, r)
			return
		}
		files := []string{"top.gguf", "old/top.gguf", "split files/deep.gguf", "a/twice.gguf", "b/twice.gguf", "../../other/repo/escape.gguf"}
		_, _ = w.Write([]byte(`{"gated":"auto","siblings":[{"rfilename":"` + strings.Join(files, `"},{"rfilename":"`) + `"}]}`))
	})
	const files = "/org/repo/resolve/main/"
	for _, c := range []struct{ page, name, want string }{
		{"/org/repo", "top.gguf", files + "top.gguf"},
		{"/org/repo/", "deep.gguf", files + "split%20files/deep.gguf"},
		{"/org/repo/tree/main", "top.gguf", files + "top.gguf"},
		{"/org/repo/tree/main/split%20files", "deep.gguf", files + "split%20files/deep.gguf"},
		{"/org/repo/tree/main/b/", "twice.gguf", files + "b/twice.gguf"},
		{files + "top.gguf", "top.gguf", files + "top.gguf"},
		{files + "top.gguf", "deep.gguf", ""},
		{"/org/repo", "twice.gguf", ""},
		{"/org/repo", "escape.gguf", ""},
		{"/org/repo", "absent.gguf", ""},
		{"/org/gone", "top.gguf", ""},
		{"/blog/2026/post", "top.gguf", ""},
	} {
		if got := hub.New(nil).Find(t.Context(), hub.Link{URL: at + c.page, Near: true}, c.name); strings.TrimPrefix(got, at) != c.want {
			t.Errorf("%s at %s: got %q, want %q", c.name, c.page, got, c.want)
		}
	}
}
