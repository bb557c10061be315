package officialtemplates

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/preview"
	"github.com/ahelme/comfyume/roles/gateway/wheels"
)

// packageIndex serves wheels by the simple repository API (PEP 503).
type packageIndex struct {
	mu       sync.Mutex
	files    map[string][]byte
	requests int
}

func (p *packageIndex) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.requests++; strings.HasSuffix(r.URL.Path, ".whl") {
		_, _ = w.Write(p.files[path.Base(r.URL.Path)])
		return
	}
	for name, content := range p.files {
		_, _ = fmt.Fprintf(w, `<a href="%s#sha256=%x">`, name, sha256.Sum256(content))
	}
}

func (p *packageIndex) publish(t *testing.T, distribution, version string, files map[string]string) wheels.Wheel {
	var archive bytes.Buffer
	z := zip.NewWriter(&archive)
	for name, content := range files {
		f, err := z.Create(name)
		if err == nil {
			_, err = io.WriteString(f, content)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	wheel := wheels.Wheel{Distribution: distribution, Version: version, SHA256: fmt.Sprintf("%x", sha256.Sum256(archive.Bytes()))}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.files[wheel.Name()] = archive.Bytes()
	return wheel
}

// publishWorkflows adds a catalogue with one template.
func (p *packageIndex) publishWorkflows(t *testing.T, version, template string) wheels.Wheel {
	return p.publish(t, "comfyui-workflow-templates-json", version, map[string]string{
		"json/templates/index.json":            `[{"templates":[{"name":"` + template + `"}]}]`,
		"json/templates/" + template + ".json": `{"nodes":[{"id":1,"type":"SaveImage"}]}`,
	})
}

type requiringWorkshop struct {
	installedModels
	release string
}

func (w *requiringWorkshop) Workshop(ctx context.Context) (preview.Workshop, error) {
	workshop, err := w.installedModels.Workshop(ctx)
	workshop.Templates = w.release
	return workshop, err
}

func TestCatalogueFollowsComfyUI(t *testing.T) {
	packages, workshop := &packageIndex{files: map[string][]byte{}}, &requiringWorkshop{}
	server := httptest.NewServer(packages)
	defer server.Close()
	for release, requires := range map[string]string{"1.1": "json==0.0.1", "1.2": "json (==0.0.2)", "1.3": "json==0.0.3", "1.4": "json==0.0.4", "1.5": "core==1.0"} {
		packages.publish(t, "comfyui-workflow-templates", release, map[string]string{
			"comfyui_workflow_templates-" + release + ".dist-info/METADATA": "Metadata-Version: 2.4\r\nRequires-Dist: comfyui-workflow-templates-" + requires + "\r\n",
		})
	}
	packages.publishWorkflows(t, "0.0.1", "first")
	packages.publishWorkflows(t, "0.0.2", "second")
	packages.publish(t, "comfyui-workflow-templates-json", "0.0.4", map[string]string{"json/templates/index.json": `[{"reshaped":[]}]`})
	c := newCatalogue(t, packages.publishWorkflows(t, "0.0.9", "bundled"), nil)
	c.Source.Index, c.Preview.Source = server.URL, workshop

	expect := func(when, template string, fallback bool) {
		t.Helper()
		l, listErr := c.List(t.Context())
		requests := packages.requests
		_, err := c.Describe(t.Context(), template)
		if err = errors.Join(listErr, err); err != nil || len(l.Templates) != 1 || l.Fallback != fallback || packages.requests != requests {
			t.Fatalf("%s: got %+v, %v and %d more requests; want %s", when, l, err, packages.requests-requests, template)
		}
	}
	for _, step := range []struct {
		when, release, template string
		fallback                bool
	}{
		{"before a GPU has connected", "", "bundled", false},
		{"with a GPU", "1.1", "first", false},
		{"after an update", "1.2", "second", false},
		{"with an unreadable index", "1.4", "bundled", true},
		{"after a rollback", "1.1", "first", false},
		{"without a package of workflows", "1.5", "bundled", true},
		{"with an unpublished release", "1.6", "bundled", true},
		{"with an invalid release", "../1.1", "bundled", true},
		{"with unpublished workflows", "1.3", "bundled", true},
	} {
		workshop.release = step.release
		expect(step.when, step.template, step.fallback)
	}
	packages.publishWorkflows(t, "0.0.3", "third")
	c.triedAt = c.triedAt.Add(-retryAfter)
	expect("once they are published", "third", false)
}
