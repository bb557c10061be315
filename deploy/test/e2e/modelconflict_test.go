//go:build e2e

package e2e_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// The links give files of one size and no checksums, so only a download tells them apart.
func TestLaterTemplateDoesNotRenderWithAnotherTemplatesModel(t *testing.T) {
	t.Parallel()
	first, other := weightstest.Noise(1, 2000), weightstest.Noise(2, 2000)
	var downloaded sync.Map
	files := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Range") == "bytes=0-1999" {
			downloaded.Store(r.URL.Path, true)
		}
		content := first
		if strings.Contains(r.URL.Path, "other") {
			content = other
		}
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
	}))
	defer files.Close()
	dir, workflows := t.TempDir(), map[string]json.RawMessage{}
	add := func(name string) {
		entry := fmt.Sprintf(`[{"name":"tint.safetensors","directory":"upscale_models","url":"%s/%s.safetensors"}]`, files.URL, name)
		id := templates.WorkflowID(name + ".json") // as it is served
		const graph = `{"id":%q,"nodes":[{"id":1,"type":"UpscaleModelLoader","widgets_values":["tint.safetensors"],"properties":{"models":%s}}]%s}`
		workflows[name] = fmt.Appendf(nil, graph, id, entry, "")
		template := workflows[name]
		if name == "another" { // its link is in the top-level list, which the page doesn't send back
			template, workflows[name] = fmt.Appendf(nil, graph, id, "[]", `,"models":`+entry), fmt.Appendf(nil, graph, id, "[]", "")
		}
		if err := os.WriteFile(filepath.Join(dir, name+".json"), template, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	add("first")
	s := modelShop{hall: e2e.Hall(t)}
	s.Agent = e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: s.hall, Name: "mello", Args: []string{"--templates", dir}})
	s.says(t, files.URL, "model", "show", "tint")
	does(t, s.Agent, "model", "download", "tint", "--no-wait")
	_, path := s.gpu(t, "verda-1", "--comfyui-url", "sketch")
	s.says(t, "verda-1: matches the file", "model", "ls")
	blocked := func(name string) bool {
		graph := e2e.Inverted(1, 8, "tint.safetensors") // Sketch has no loaders, but a job needs every model that it names
		body := map[string]any{"prompt": graph, "extra_data": map[string]any{"extra_pnginfo": map[string]any{"workflow": workflows[name]}}}
		code, _, reply, err := s.Client("user001").Do("POST", "/api/prompt", body)
		refused := bytes.Contains(reply, []byte("could render with the wrong model"))
		if err != nil || code != http.StatusOK && !refused {
			t.Fatalf("%s: %d %s, %v", name, code, reply, err)
		}
		return refused
	}

	for _, name := range []string{"other", "another", "copy"} {
		add(name)
		s.says(t, `"`+name+`"`, "model", "show", "tint", "--json")
	}
	if !blocked("other") {
		t.Fatal("the later template renders with the first one's model")
	}
	e2e.Until(t, 2*time.Minute, "the three later links have been compared", func() bool {
		return !slices.ContainsFunc([]string{"other", "another", "copy"}, func(name string) bool {
			_, done := downloaded.Load("/" + name + ".safetensors")
			return !done
		})
	})
	s.says(t, "/copy.safetensors and can still run", "model", "show", "tint")
	s.says(t, "/other.safetensors and can't run", "model", "show", "tint")
	for name, want := range map[string]bool{"first": false, "copy": false, "other": true, "another": true} {
		if got := blocked(name); got != want {
			t.Errorf("%s: blocked is %v, want %v", name, got, want)
		}
	}
	does(t, s.Agent, "model", "download", "tint", "--link", files.URL+"/other.safetensors", "--no-wait")
	e2e.Until(t, 2*time.Minute, "the machine has the chosen file", func() bool {
		got, _ := os.ReadFile(path) // it is missing for a moment
		return bytes.Equal(got, other)
	})
	if blocked("other") {
		t.Error("the template is still blocked after the instructor chose one file for all")
	}
}
