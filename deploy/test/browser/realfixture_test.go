//go:build real

package browser_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

const tinyTemplates = "../tinytemplates"

// classFixture is a real ComfyUI with tiny models and small copies of the workshop's templates.
type classFixture struct {
	root      string // readable by every user, because the agent runs ComfyUI as another one
	comfyUI   string
	python    string
	models    string // what the model server serves, in ComfyUI's folder layout
	templates string
	modelHub  string // URL of the model server
}

// newClassFixture builds the fixture from the ComfyUI in COMFYUME_TEST_COMFYUI, which it does not modify.
func newClassFixture(t *testing.T) *classFixture {
	t.Helper()
	source := e2e.RequireComfyUI(t)
	root, err := os.MkdirTemp("", "comfyume-class-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(root); err != nil {
			t.Error(err)
		}
	})
	if err := os.Chmod(root, 0o755); err != nil {
		t.Fatal(err)
	}
	f := &classFixture{
		root: root, comfyUI: filepath.Join(root, "ComfyUI"), python: filepath.Join(source, ".venv/bin/python"),
		models: filepath.Join(root, "hub"), templates: filepath.Join(root, "templates"),
	}
	f.copyComfyUI(t, source)
	runTool(t, f.python, filepath.Join(tinyTemplates, "write_models.py"), f.comfyUI, f.models)
	hub := httptest.NewServer(http.HandlerFunc(f.serveModel))
	t.Cleanup(hub.Close)
	f.modelHub = hub.URL
	args := []string{filepath.Join(tinyTemplates, "write_templates.py"), f.templates, hub.URL}
	if dir := os.Getenv("COMFYUME_TEMPLATES"); dir != "" {
		args = append(args, dir)
	}
	runTool(t, f.python, args...)
	return f
}

// copyComfyUI copies ComfyUI's source, without its data and node packs, and adds the fixture's pack.
func (f *classFixture) copyComfyUI(t *testing.T, source string) {
	t.Helper()
	entries, err := os.ReadDir(source)
	if err != nil {
		t.Fatal(err)
	}
	packs := f.folder(t, "ComfyUI/custom_nodes")
	args := []string{"-pR"}
	for _, entry := range entries {
		data := slices.Contains([]string{"custom_nodes", "models", "input", "output", "temp", "user", "venv"}, entry.Name())
		if !data && !strings.HasPrefix(entry.Name(), ".") {
			args = append(args, filepath.Join(source, entry.Name()))
		}
	}
	runTool(t, "cp", append(args, f.comfyUI)...)
	runTool(t, "cp", "-R", filepath.Join(tinyTemplates, "tiny_text_encoders"), packs)
	runTool(t, "chmod", "-R", "a+rX", f.comfyUI)
	if err := os.Symlink(filepath.Join(source, ".venv"), filepath.Join(f.comfyUI, ".venv")); err != nil {
		t.Fatal(err)
	}
}

// folder creates a folder in the fixture and returns its path.
func (f *classFixture) folder(t *testing.T, name string) string {
	t.Helper()
	dir := filepath.Join(f.root, name)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

// serveModel answers like Hugging Face's resolve route, but finds a file by its base name alone.
func (f *classFixture) serveModel(w http.ResponseWriter, r *http.Request) {
	matches, err := filepath.Glob(filepath.Join(f.models, "*", path.Base(r.URL.Path)))
	if err != nil || len(matches) != 1 {
		http.NotFound(w, r)
		return
	}
	content, err := os.ReadFile(matches[0])
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	sum := sha256.Sum256(content)
	w.Header().Set("X-Linked-Etag", `"`+hex.EncodeToString(sum[:])+`"`)
	w.Header().Set("X-Repo-Commit", hex.EncodeToString(sum[:20]))
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
}

// modelLink returns the link that an instructor would paste for a model.
func (f *classFixture) modelLink(name string) string {
	return f.modelHub + "/workshop/models/resolve/main/" + name
}

// classTemplates lists the fixture's templates, leaving out those that save nothing.
func (f *classFixture) classTemplates(t *testing.T) (templates []classTemplate) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(f.templates, "*.json"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range paths {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var workflow struct{ Nodes []struct{ Type string } }
		if err := json.Unmarshal(content, &workflow); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		has := func(class string) bool { return slices.Contains(workflow.Nodes, struct{ Type string }{class}) }
		if has("SaveImage") || has("SaveVideo") {
			templates = append(templates, classTemplate{strings.TrimSuffix(filepath.Base(file), ".json"), has("SaveVideo")})
		}
	}
	return templates
}

// startPlainComfyUI starts ComfyUI without the agent, with its data in baseDir and the fixture's models.
func (f *classFixture) startPlainComfyUI(t *testing.T, baseDir string) *e2e.Client {
	t.Helper()
	nodes := filepath.Join(baseDir, "custom_nodes")
	err := errors.Join(os.Symlink(f.models, filepath.Join(baseDir, "models")), os.CopyFS(nodes, os.DirFS(filepath.Join(f.comfyUI, "custom_nodes"))))
	if err != nil {
		t.Fatal(err)
	}
	e2e.MatchEncoderThreads(t, nodes)
	return e2e.StartComfyUI(t, baseDir)
}
