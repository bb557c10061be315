//go:build e2e

package e2e_test

import (
	"bytes"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

type addedTemplate struct {
	Name, Title string
	Duplicate   bool
	KeysRemoved bool `json:"keys_removed"`
}

// changeTemplates retries while the servers elect a leader or agree on the data format.
func changeTemplates(t *testing.T, a *e2e.Agent, verb string, body map[string]any) (out addedTemplate) {
	t.Helper()
	e2e.Until(t, 2*time.Minute, "templates/"+verb+" is accepted", func() bool {
		err := asInstructor(a, "/api/templates/"+verb, body, &out)
		if err != nil && !strings.HasPrefix(err.Error(), "503") {
			t.Fatalf("%s: %v", verb, err)
		}
		return err == nil
	})
	return out
}

// awaitTemplates waits until a participant's Templates browser lists exactly these, and their workflows folder does too.
func awaitTemplates(t *testing.T, a *e2e.Agent, names ...string) {
	t.Helper()
	c := a.Client("user001")
	e2e.Until(t, 2*time.Minute, "the templates are "+strings.Join(names, ", "), func() bool {
		var packs map[string][]string
		var files []string
		_, _, listed, _ := c.Do("GET", "/api/workflow_templates", nil) // an error fails to decode
		_, _, folder, _ := c.Do("GET", "/api/userdata?dir=workflows", nil)
		if json.Unmarshal(listed, &packs) != nil || json.Unmarshal(folder, &files) != nil {
			return false
		}
		return slices.Equal(packs["workshop"], names) && slices.EqualFunc(files, slices.Sorted(slices.Values(names)), func(file, name string) bool { return file == name+".json" })
	})
}

const videoTemplate = `{"nodes":[{"id":1,"type":"SaveVideo","widgets_values":["clip"]}]}`

func TestAddedTemplatesSurviveFailoverAndTheirModelsDownload(t *testing.T) {
	t.Parallel()
	model := weightstest.Noise(1, 999)
	hall, link := e2e.Hall(t), newOrigin(t, model).link
	first := e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: hall, Name: "first"})
	second := e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: hall, Name: "second"})
	third := e2e.Start(t, e2e.Options{Roles: "queue", Hall: hall, Name: "third"})
	e2e.Until(t, 2*time.Minute, "three servers vote", func() bool {
		var view status.View
		out, _ := cli(t, third, "status", "--json") // an error fails to decode
		return json.Unmarshal([]byte(out), &view) == nil && len(slices.DeleteFunc(view.Log.Servers, func(s status.Server) bool { return s.Part != "leader" && s.Part != "voter" })) == 3
	})

	upscale := `{"nodes":[{"id":1,"type":"UpscaleModelLoader","widgets_values":["tint.safetensors"],
		"properties":{"models":[{"name":"tint.safetensors","directory":"upscale_models","url":"` + link + `"}]}}]}`
	changeTemplates(t, first, "add", map[string]any{"name": "upscale (1).json", "file": []byte(upscale)})
	changeTemplates(t, first, "add", map[string]any{"name": "clip.json", "file": []byte(videoTemplate)})
	first.Kill()
	awaitTemplates(t, second, "upscale", "clip")
	changeTemplates(t, second, "order", map[string]any{"names": []string{"clip", "upscale"}})
	awaitTemplates(t, second, "clip", "upscale")

	models := t.TempDir()
	e2e.Start(t, e2e.Options{Roles: "gpu", Hall: hall, Name: "late", Args: []string{"--comfyui-url", "sketch", "--models-dir", models}})
	e2e.Until(t, 2*time.Minute, "a GPU machine that joins later downloads the model", func() bool {
		got, _ := os.ReadFile(filepath.Join(models, "upscale_models", "tint.safetensors")) // missing until then
		return bytes.Equal(got, model)
	})
}

func TestAddedTemplatesAreRestoredWithoutTheirKeys(t *testing.T) {
	t.Parallel()
	path := t.TempDir()
	k := keeping{spec: "dir:" + path, path: path}
	a := k.start(t)
	kit, ann := k.kit(t, a), a.Client("user001")
	const key = "sk-plantedPLANTEDplanted0123456789"
	withKey := map[string]any{"name": "Night shot.JSON", "file": []byte("\ufeff" + strings.Replace(videoTemplate, "clip", key, 1))}
	if got := changeTemplates(t, a, "add", withKey); got != (addedTemplate{Name: "Night_shot", Title: "Night shot", KeysRemoved: true}) {
		t.Errorf("added %+v", got)
	}
	if got := changeTemplates(t, a, "add", withKey); !got.Duplicate || got.Name != "Night_shot" {
		t.Errorf("adding it again: %+v", got)
	}
	for _, name := range []string{"draft", "old"} {
		changeTemplates(t, a, "add", map[string]any{"name": name, "file": []byte(strings.Replace(videoTemplate, "clip", name, 1))})
	}
	changeTemplates(t, a, "hide", map[string]any{"name": "draft", "hidden": true})
	awaitTemplates(t, a, "Night_shot", "old")

	const own = "/userdata/workflows%2Fold.json"
	ann.JSON(t, "POST", own, film, nil)
	changeTemplates(t, a, "remove", map[string]any{"name": "old"})
	if _, _, got, err := ann.Do("GET", own, nil); err != nil || string(got) != film {
		t.Errorf("a participant's copy of a removed template is %s, %v", got, err)
	}
	if code, _, _, err := ann.Do("DELETE", own, nil); err != nil || code != http.StatusNoContent {
		t.Fatalf("deleting the copy: %d, %v", code, err)
	}

	does(t, a, "backup", "run")
	a.Kill()
	dir := filepath.Join(t.TempDir(), "state")
	if out, err := command(t, "backup", "restore", "--env-file="+kit, "--state-dir="+dir).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	b := e2e.Start(t, e2e.Options{StateDir: dir, SharedFrontend: true})
	awaitTemplates(t, b, "Night_shot")
	code, _, served, err := b.Client("user001").Do("GET", "/api/workflow_templates/workshop/Night_shot.json", nil)
	if err != nil || !bytes.Contains(served, []byte("SaveVideo")) || bytes.Contains(served, []byte(key)) {
		t.Errorf("the restored template is %d %s, %v", code, served, err)
	}
	// The stored copy has no key either: it equals the same workflow saved without one.
	if got := changeTemplates(t, b, "read", map[string]any{"file": []byte(strings.Replace(videoTemplate, "clip", "", 1))}); !got.Duplicate {
		t.Errorf("the stored workflow differs from the one without the key: %+v", got)
	}
	changeTemplates(t, b, "hide", map[string]any{"name": "draft", "hidden": false})
	awaitTemplates(t, b, "Night_shot", "draft")
	activity, _ := cli(t, b, "status", "--json") // It exits with 3 until the GPU has started, and a failure lacks the lines.
	for _, line := range []string{"added the template Night_shot", "hid the template draft", "removed the template old"} {
		if !strings.Contains(activity, line) {
			t.Errorf("the activity log lacks %q", line)
		}
	}
}
