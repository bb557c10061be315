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

func TestRealOfficialWorkflowsAreValidWithAllOrNoOptionalFiles(t *testing.T) {
	var raw json.RawMessage
	comfyUI := e2e.StartComfyUI(t, t.TempDir())
	comfyUI.JSON(t, "GET", "/object_info", nil, &raw)
	info, err := workflow.ParseObjectInfo(raw)
	if err != nil {
		t.Fatal(err)
	}
	archive, err := zip.OpenReader(filepath.Join(os.Getenv("COMFYUME_WHEEL_DIR"), wheels.TemplateWorkflows().Name()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = archive.Close() }() // It is only read.
	want := map[string]string{
		"video_minimax_h3_r2v.json":            "Image 2, Image 3, Image 4, Image 5, Image 6, Image 7, Image 8, Image 9, Audio 1, Audio 2, Audio 3",
		"video_minimax_h3_i2v.json":            "End image",
		"video_minimax_h3_t2v.json":            "Start image, End image",
		"image_qwen_image_edit_2511.json":      "Image 2, Image 3",
		"image_qwen_image_2_1_image_edit.json": "Image 2, Image 3, Image 4, Image 5, Image 6, Image 7, Image 8, Image 9",
		"image_moss_image_edit.json":           "Image 2, Image 3, Image 4, Image 5, Image 6, Image 7, Image 8, Image 9",
	}
	for _, file := range archive.File {
		flow, _ := fs.ReadFile(archive, file.Name)
		name := path.Base(file.Name)
		_, files := optionalFiles(flow, info)
		if len(files) == 0 {
			continue
		}
		t.Logf("%s: %s", name, labelsOf(files))
		if labels := want[name]; labels != "" && labels != labelsOf(files) || strings.HasPrefix(name, "api_") || strings.Contains(name, "ltx") {
			t.Errorf("%s has %s, want %q", name, labelsOf(files), labels)
		}
		delete(want, name)
		for _, fill := range []bool{true, false} {
			var loaders []converter.Loader
			for _, f := range files {
				if f.Loader.Muted = !fill; f.Filled != fill {
					loaders = append(loaders, f.Loader)
				}
			}
			changed, err := converter.WithLoaders(flow, loaders)
			prompt, after := optionalFiles(changed, info)
			if err != nil || labelsOf(after) != labelsOf(files) || slices.ContainsFunc(after, func(f templates.OptionalFile) bool { return f.Filled != fill }) {
				t.Errorf("%s, filled %t: %+v (%v)", name, fill, after, err)
			}
			checkWiring(t, comfyUI, name, prompt)
		}
	}
	if len(want) > 0 {
		t.Errorf("these have no optional files: %v", want)
	}
}

// optionalFiles returns nothing for a workflow that can't be converted.
func optionalFiles(flow []byte, info *workflow.ObjectInfo) (prompt json.RawMessage, files []templates.OptionalFile) {
	nodes, _ := converter.ExactPrompt(flow, info)
	g, err := workflow.ParseGraph(rawjson.Encode(nodes))
	if err != nil {
		return nil, nil
	}
	return g.Bytes(), templates.OptionalFiles(flow, g, info, nil)
}

func labelsOf(files []templates.OptionalFile) string {
	var labels []string
	for _, f := range files {
		labels = append(labels, f.Label())
	}
	return strings.Join(labels, ", ")
}

// checkWiring wants ComfyUI to refuse a prompt only for its missing models and files.
func checkWiring(t *testing.T, comfyUI *e2e.Client, name string, prompt json.RawMessage) {
	t.Helper()
	var answer struct {
		Nodes map[string]struct {
			Errors []struct{ Type, Details string }
		} `json:"node_errors"`
	}
	_, _, body, err := comfyUI.Do("POST", "/prompt", map[string]any{"prompt": prompt})
	if err != nil || json.Unmarshal(body, &answer) != nil || len(answer.Nodes) == 0 {
		t.Errorf("%s: ComfyUI answers %s (%v)", name, body, err)
	}
	for id, node := range answer.Nodes {
		for _, e := range node.Errors {
			if e.Type != "value_not_in_list" && e.Type != "custom_validation_failed" {
				t.Errorf("%s: node %s: %s: %s", name, id, e.Type, e.Details)
			}
		}
	}
}
