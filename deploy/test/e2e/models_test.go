//go:build e2e

package e2e_test

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// origin is a hub with one model under every name.
type origin struct {
	link string
	sent atomic.Int64
	pace atomic.Int64 // bytes a second on each connection; 0 = as fast as it can
	shut atomic.Bool  // answers of more than a byte wait
}

func newOrigin(t *testing.T, model []byte) *origin {
	o, sum := &origin{}, weightstest.Sum(model)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/api/") {
			fmt.Fprint(w, `{"cardData":{"license":"cc-by-nc-4.0"}}`)
			return
		}
		from, to := 0, len(model)-1
		w.Header().Set("X-Linked-Etag", `"`+sum+`"`)
		w.Header().Set("X-Repo-Commit", sum[:40])
		w.Header().Set("Content-Type", "application/octet-stream")
		ranged, _ := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-%d", &from, &to)
		if w.Header().Set("Content-Length", fmt.Sprint(to+1-from)); ranged > 0 {
			w.Header().Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", from, to, len(model)))
			w.WriteHeader(http.StatusPartialContent)
		}
		for o.shut.Load() && to > 0 && r.Context().Err() == nil {
			<-time.After(50 * time.Millisecond)
		}
		for at, began := from, time.Now(); at <= to && r.Context().Err() == nil; {
			n, _ := w.Write(model[at:min(to+1, at+128<<10)])
			o.sent.Add(int64(n))
			if at += n; o.pace.Load() > 0 {
				<-time.After(time.Until(began.Add(time.Duration(int64(at-from) * 1e9 / max(1, o.pace.Load())))))
			}
		}
	}))
	t.Cleanup(s.Close)
	o.link = s.URL + "/org/repo/resolve/main/tint.safetensors"
	return o
}

// modelShop is a gateway whose one template loads the origin's model, inside a subgraph.
type modelShop struct {
	*e2e.Agent
	hall, backups string
}

func newModelShop(t *testing.T, o *origin) modelShop {
	s, dir := modelShop{hall: e2e.Hall(t), backups: t.TempDir()}, t.TempDir()
	template := `{"nodes":[{"type":"s"}],"definitions":{"subgraphs":[{"id":"s","nodes":[{"type":"UpscaleModelLoader","widgets_values":["tint.safetensors"],
		"properties":{"models":[{"name":"tint.safetensors","directory":"upscale_models","url":"` + o.link + `?download=true"}]}}]}]}}`
	if err := os.WriteFile(filepath.Join(dir, "upscale.json"), []byte(template), 0o600); err != nil {
		t.Fatal(err)
	}
	s.Agent = e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: s.hall, Name: "mello", Args: []string{"--templates", dir, "--backup-to", "dir:" + s.backups}})
	s.says(t, "cc-by-nc-4.0", "model", "show", "tint")
	return s
}

// gpu starts a machine without models, and returns where the template's will be.
func (s modelShop) gpu(t *testing.T, name string, args ...string) (*e2e.Agent, string) {
	dir := t.TempDir()
	a := e2e.Start(t, e2e.Options{Roles: "gpu", Hall: s.hall, Name: name, Args: append(args, "--models-dir", dir)})
	return a, filepath.Join(dir, "upscale_models", "tint.safetensors")
}

// says waits until a command prints some words.
func (s modelShop) says(t *testing.T, words string, args ...string) {
	t.Helper()
	out := ""
	defer func() {
		if !strings.Contains(out, words) {
			t.Log(out)
		}
	}()
	e2e.Until(t, installLimit(), fmt.Sprint(args, " says ", words), func() bool {
		if out != "" {
			<-time.After(300 * time.Millisecond) // each look is a process
		}
		out, _ = cli(t, s.Agent, args...)
		return strings.Contains(out, words)
	})
}

func bringModel(t *testing.T, c *e2e.Client, name string, model []byte) {
	var begun struct{ ID string }
	c.JSON(t, "POST", "/workshop/uploads", map[string]any{"name": name, "size": len(model), "folder": "upscale_models"}, &begun)
	c.JSON(t, "PUT", "/workshop/uploads/"+begun.ID+"?at=0", model, nil)
	c.JSON(t, "POST", "/workshop/uploads/"+begun.ID+"/finish", "{}", nil)
}

// The commands of deploy/guide/models.md, on three machines.
func TestModelsTravel(t *testing.T) {
	t.Parallel()
	model, own := weightstest.Noise(1, 5<<20), weightstest.Noise(2, 999)
	o := newOrigin(t, model)
	s := newModelShop(t, o)
	_, one := s.gpu(t, "verda-1", "--comfyui-url", "sketch")
	_, two := s.gpu(t, "verda-2", "--comfyui-url", "sketch")
	bringModel(t, s.Client("user001"), "mine.safetensors", own)
	s.says(t, "verda-1, verda-2: verified", "model", "ls")
	_ = os.MkdirAll(filepath.Dir(one), 0o755)
	if err := os.WriteFile(one, own, 0o644); err != nil {
		t.Fatal(err)
	}
	s.says(t, "verda-1", "model", "show", "tint")
	if out, err := cli(t, s.Agent, "model", "prefetch"); err == nil || !strings.Contains(out, "the copy on verda-1 is not the expected file") {
		t.Fatalf("prefetch doesn't report the conflict: %v, %s", err, out)
	}
	if err := os.Remove(one); err != nil || o.sent.Load() > 9 {
		t.Fatalf("prefetch replaces a file that is in use: %v", err)
	}
	s.says(t, "not on any machine", "model", "ls")
	does(t, s.Agent, "model", "prefetch", "upscale")
	got, _ := os.ReadFile(two)
	if !bytes.Equal(got, model) {
		t.Fatal("prefetch has ended before the model was there")
	}

	if err := os.Remove(two); err != nil {
		t.Fatal(err)
	}
	does(t, s.Agent, "model", "fetch", "tint")
	if _, err := os.Stat(two); err != nil {
		t.Fatalf("fetch reported success for a file that had just been deleted: %v", err)
	}

	got[len(got)/2] ^= 1
	if err := os.WriteFile(one, got, 0o644); err != nil {
		t.Fatal(err)
	}
	s.says(t, "verda-1, verda-2: verified", "model", "verify", "tint")
	if got, _ = os.ReadFile(one); !bytes.Equal(got, model) || o.sent.Load() > int64(len(model))*11/10 {
		t.Errorf("a damaged copy was not replaced by the other machine's; the origin has sent %d bytes", o.sent.Load())
	}

	for _, c := range [][2]string{
		{"fetch loras/../../x.safetensors --link " + o.link, "is not a valid model name"},
		{"fetch custom_nodes/x.safetensors --link " + o.link, "has no model folder"},
		{"fetch loras/x.safetensors --sha256 00 --link " + o.link, "doesn't match the SHA-256 checksum"},
		{"fetch loras/x.ckpt --link " + strings.Replace(o.link, "resolve", "x", 1), "can run code"},
		{"fetch tint --link http://127.0.0.1:1/mistyped", "provides no checksum to confirm it is the same file"},
		{"fetch nothing", "There is no model"},
		{"rm tint", "It is required by upscale. To remove it anyway, add --force"},
	} {
		if out, err := cli(t, s.Agent, strings.Fields("model "+c[0])...); err == nil || !strings.Contains(out, c[1]) {
			t.Errorf("%s: %v, %s", c[0], err, out)
		}
	}
	does(t, s.Agent, "model", "settings", "--country", "de", "--purpose", "commercial", "--limit", "200")
	s.says(t, `has the licence "cc-by-nc-4.0", but this workshop is set to commercial use`, "model", "ls")
	does(t, s.Agent, "model", "share", "user001:upscale_models/mine.safetensors")
	does(t, s.Agent, "model", "keep", "tint")
	does(t, s.Agent, "model", "fetch", "loras/grain.safetensors", "--link", o.link, "--first")
	does(t, s.Agent, "model", "cancel", "grain")
	does(t, s.Agent, "model", "accept", "grain")
	s.says(t, "the full file, along with the workshop's other files", "model", "show", "tint")
	does(t, s.Agent, "backup", "init", "--kit="+filepath.Join(t.TempDir(), "kit.env"))
	does(t, s.Agent, "backup", "run")
	readable(t, s.backups, "_models/upscale_models/tint.safetensors", model)
	readable(t, s.backups, "_models/upscale_models/mine.safetensors", own)

	does(t, s.Agent, "model", "rm", "tint", "--force")
	s.says(t, "not on any machine", "model", "ls")
	if _, err := os.Stat(one); err == nil {
		t.Error("it is still there")
	}
}

// Two templates link different files under one name, and a third links a mirror of the first.
func TestTemplatesThatShareAModelName(t *testing.T) {
	t.Parallel()
	red, blue := weightstest.Noise(1, 999), newOrigin(t, weightstest.Noise(2, 999))
	s := shopWith(t, map[string]string{"a.json": upscaling(newOrigin(t, red).link), "b.json": upscaling(newOrigin(t, red).link), "c.json": upscaling(blue.link)})
	const conflict = "the templates a and c use this name for different files"
	s.says(t, conflict, "model", "ls")
	for _, command := range []string{"model prefetch", "doctor"} {
		if out, err := cli(t, s.Agent, strings.Fields(command)...); err == nil || !strings.Contains(out, conflict) || !strings.Contains(out, "To keep both files") {
			t.Errorf("%s doesn't fail with the conflict and its fix: %v, %s", command, err, out)
		}
	}
	does(t, s.Agent, "model", "download", "tint", "--link", blue.link, "--no-wait")
	s.says(t, "will be downloaded when a GPU machine", "model", "ls")
}

func upscale(model string) e2e.Graph {
	g := e2e.Inverted(0x204060, 32, "up")
	g["2"] = e2e.Node{Class: "ImageUpscaleWithModel", Inputs: map[string]any{"image": e2e.Link("1", 0), "upscale_model": e2e.Link("3", 0)}}
	g["3"] = e2e.Node{Class: "UpscaleModelLoader", Inputs: map[string]any{"model_name": model}}
	return g
}
