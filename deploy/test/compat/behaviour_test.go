//go:build compat

package compat

import (
	"bytes"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/released"
	"github.com/ahelme/comfyume/roles/sketch"
)

// forEachRecentRelease is forEachRelease for 0.7 and later, which have the routes that the sequences use.
func forEachRecentRelease(t *testing.T, check func(*testing.T, *release)) {
	t.Parallel()
	for _, r := range releases {
		if r.format >= released.DataFormat[released.Seventh] {
			t.Run(r.name, func(t *testing.T) {
				t.Parallel()
				check(t, r)
			})
		}
	}
}

// TestBehaviour sends the sequences in testdata/behaviour to a release and to today's build, one step at a time,
// and compares the statuses and values. sequence_test.go describes the steps.
func TestBehaviour(t *testing.T) {
	forEachRecentRelease(t, func(t *testing.T, r *release) {
		binary := need(t, r.binary)
		scripts, err := filepath.Glob("testdata/behaviour/*.txt")
		if len(scripts) == 0 {
			t.Fatalf("found no sequences: %v", err)
		}
		for _, script := range scripts {
			name := strings.TrimSuffix(filepath.Base(script), ".txt")
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				s := newSequence(t, name, startForSequence(t, r, binary, name), startForSequence(t, r, e2e.Binary(t), name))
				text, err := os.ReadFile(script)
				must(t, err)
				s.run(string(text))
			})
		}
	})
}

// startForSequence starts a workshop with the participants kim, lee and max, and released templates.
func startForSequence(t *testing.T, r *release, binary, name string) *workshop {
	w := newWorkshop(t, r, binary)
	must(t, os.RemoveAll(filepath.Join(w.dir, "templates")))
	const folder = ":roles/gateway/templates/workflows/sketch_text_to_"
	templates := map[string]string{"Still": released.Seventh + folder + "image.json", "Clip": released.Seventh + folder + "video.json"}
	if r.format >= released.DataFormat[released.Eighth] {
		templates["Stages"] = released.Eighth + folder + "video.json"
	}
	for title, file := range templates {
		flow, err := exec.Command("git", "show", file).Output()
		must(t, err)
		w.write("templates/"+title+".json", string(flow))
	}
	if name == "comfyui" {
		w.write("templates/plain_canvas.json", `{"id":"plain",`+pageOnlyWorkflow[1:])
	}
	if w.loopback = true; name == "paid" {
		w.comfyUI = startPaidComfyUI(t)
	}
	w.start("state", "")
	for _, user := range []string{"kim", "lee", "max"} {
		w.keep(user+"-password", w.run("user add "+user), "cards.0.password")
	}
	w.keep("token", w.run("user token kim"), "token")
	return w
}

// startPaidComfyUI serves sketch with SketchImage as a paid node. GET /charges returns the credentials of each
// prompt that has used it since the previous call.
func startPaidComfyUI(t *testing.T) (address string) {
	comfyUI, err := sketch.New(sketch.Config{Dir: t.TempDir()})
	must(t, err)
	var running sync.WaitGroup
	running.Go(func() { _ = comfyUI.Run(t.Context()) }) // If it fails, no job ends.
	t.Cleanup(running.Wait)
	target, err := url.Parse(comfyUI.URL())
	must(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	proxy.ModifyResponse = func(resp *http.Response) error {
		if !strings.Contains(resp.Request.URL.Path, "/object_info") {
			return nil
		}
		raw, err := io.ReadAll(resp.Body)
		raw = bytes.Replace(raw, []byte(`"name":"SketchImage"`), []byte(`"api_node":true,"name":"SketchImage"`), 1)
		resp.Header.Set("Content-Length", strconv.Itoa(len(raw)))
		original := resp.Body
		resp.Body = io.NopCloser(bytes.NewReader(raw))
		if err != nil {
			return err
		}
		return original.Close()
	}
	var mu sync.Mutex
	charges := []string{}
	server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		raw, _ := io.ReadAll(r.Body) // A truncated request fails in sketch.
		r.Body = io.NopCloser(bytes.NewReader(raw))
		r.Header.Del("Accept-Encoding")
		mu.Lock()
		if r.URL.Path == "/charges" {
			out.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(out).Encode(charges) // The client notices a short body.
			charges = []string{}
			mu.Unlock()
			return
		}
		if strings.HasSuffix(r.URL.Path, "/prompt") && bytes.Contains(raw, []byte(`"SketchImage"`)) {
			extra := field(decode(raw), "extra_data")
			charges = append(charges, text(extra, "api_key_comfy_org")+text(extra, "auth_token_comfy_org"))
		}
		mu.Unlock()
		proxy.ServeHTTP(out, r)
	}))
	t.Cleanup(server.Close)
	return server.URL
}
