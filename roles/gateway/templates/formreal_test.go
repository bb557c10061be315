//go:build real

package templates_test

import (
	"archive/zip"
	"encoding/json"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	converter "github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/wheels"
)

func TestRealOfficialFormsHaveNoDeadFieldOrHiddenSample(t *testing.T) {
	var raw json.RawMessage
	e2e.StartComfyUI(t, t.TempDir()).JSON(t, "GET", "/object_info", nil, &raw)
	info, err := workflow.ParseObjectInfo(raw)
	if err != nil {
		t.Fatal(err)
	}
	archive, err := zip.OpenReader(filepath.Join(os.Getenv("COMFYUME_WHEEL_DIR"), wheels.TemplateWorkflows().Name()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = archive.Close() }() // It is only read.
	wantPrompts := map[string]string{
		"audio_ace_music_flash.json":           "Caption, Lyrics",
		"audio_stable_audio_3_medium.json":     "Prompt",
		"image_minimax_h3_image_edit.json":     "Prompt",
		"image_qwen_image_2_1_image_edit.json": "Prompt",
		"sdxl_refiner_prompt_example.json":     "Prompt, Prompt 2",
		"video_wan_animate2.json":              "Positive prompt, Pose prompt",
	}
	checked := 0
	var resized []string
	for _, file := range archive.File {
		flow, _ := fs.ReadFile(archive, file.Name)
		flow, _ = converter.Repair(flow)
		nodes, err := converter.Prompt(flow, info)
		if err != nil || !hasAllClasses(nodes, info) { // The package also has indexes.
			continue
		}
		form, err := templates.FormOf(flow, info)
		if err != nil {
			t.Fatalf("%s: %v", file.Name, err)
		}
		checked++
		if sized, sizedForm := templates.WithOwnSize(flow, form, info); !slices.Equal(sized, flow) {
			form = sizedForm
			if nodes, err = converter.ExactPrompt(sized, info); err != nil {
				t.Fatalf("%s: %v", file.Name, err)
			}
			resized = append(resized, path.Base(file.Name))
		}
		name, used := path.Base(file.Name), usedNodes(t, nodes)
		var prompts []string
		for _, f := range form.Fields {
			isUsed := slices.ContainsFunc(f.Targets, func(target converter.Target) bool { return used[target.Node] })
			if !isUsed && len(f.Targets) > 0 && !f.Kind.IsFile() { // Film hides an unused file, but ComfyUI needs it.
				t.Errorf("%s: %s has no effect", name, f.Label)
			}
			if f.Role == templates.RolePrompt {
				prompts = append(prompts, f.Label)
				if _, err := converter.WithValues(flow, info, []converter.Value{{Node: f.Node, Widget: f.Widget, Value: "A pier"}}); err != nil {
					t.Errorf("%s: %v", name, err)
				}
			}
		}
		if got, want := strings.Join(prompts, ", "), wantPrompts[name]; want != "" && got != want {
			t.Errorf("%s has the prompts %q, want %q", name, got, want)
		}
	}
	if want := []string{"image_qwen_image_2_1_image_edit.json"}; !slices.Equal(resized, want) {
		t.Errorf("Film turns on a size in %q, want %q", resized, want)
	}
	t.Logf("checked %d forms", checked)
	if checked < 100 {
		t.Error("too few official templates could be read")
	}
}

func hasAllClasses(nodes map[string]converter.Node, info *workflow.ObjectInfo) bool {
	for _, n := range nodes {
		if _, known := info.Class(n.Class); !known {
			return false
		}
	}
	return len(nodes) > 0
}

// usedNodes returns the nodes that run for the saved results.
func usedNodes(t *testing.T, nodes map[string]converter.Node) map[string]bool {
	t.Helper()
	graph, err := workflow.ParseGraph(rawjson.Encode(nodes))
	if err != nil {
		t.Fatal(err)
	}
	var savers []string
	for id, n := range nodes {
		if templates.SavedMedia(n.Class) != "" {
			savers = append(savers, id)
		}
	}
	return graph.Usage(savers...).Nodes
}
