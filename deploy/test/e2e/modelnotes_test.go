//go:build e2e

package e2e_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func TestNoteLinksToAGatedRepository(t *testing.T) {
	t.Parallel()
	hub := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/api/models/org/repo" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		_, _ = w.Write([]byte(`{"gated":"auto","siblings":[{"rfilename":"README.md"},{"rfilename":"main.safetensors"}]}`))
	}))
	defer hub.Close()
	dir, page := t.TempDir(), hub.URL+"/org/repo"
	template := `{"nodes":[{"id":1,"type":"UNETLoader","widgets_values":["main.safetensors"]},
		{"id":2,"type":"MarkdownNote","widgets_values":["- [main.safetensors](` + page + `)"]}]}`
	if err := os.WriteFile(filepath.Join(dir, "image.json"), []byte(template), 0o644); err != nil {
		t.Fatal(err)
	}
	a := e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: e2e.Hall(t), Name: "mello", Args: []string{"--templates", dir}})
	advice := "Accept the model's terms at " + page
	e2e.Until(t, time.Minute, "the model has a link and is known to be gated", func() bool {
		out, _ := cli(t, a, "model", "show", "main.safetensors", "--json") // it fails until the template has been read
		return strings.Contains(out, page+"/resolve/main/main.safetensors") && strings.Contains(out, advice)
	})
	if out, _ := cli(t, a, "doctor"); !strings.Contains(out, advice) || strings.Contains(out, "no download link") { // it fails without a GPU
		t.Errorf("doctor does not ask for the licence and a token:\n%s", out)
	}
}
