package gateway_test

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// openWithRows has nodes shaped like ComfyUI 0.45's Load LoRA (Model), from a GPU that leaves private names in them.
func openWithRows(t *testing.T) *world {
	t.Helper()
	caps := abilities()
	caps.ObjectInfo = fmt.Appendf(nil, `{
"Rows": {"input": {"required": {"loras": [%[1]q, {"min": 1, "max": 20, "template": {
	"required": {"lora_name": ["COMBO", {"options": [%[2]q, "shared.safetensors"], "default": %[2]q}], "strength": ["FLOAT", {"max": 100}]},
	"optional": {"mask": ["COMBO", {"options": [], "image_upload": true}]}}}]}}, "output_node": true, "search_aliases": [], "python_module": "nodes"},
"Next": {"input": {"required": {"x": ["COMFY_NEXT_V4", {"files": [%[2]q]}]}}, "output_node": true, "python_module": "nodes"},
"Grade": {"input": {"required": {"lut": [["shared.cube", %[3]q]]}}, "output_node": true, "python_module": "custom_nodes.p"}}`,
		workflow.TypeGroup, "gw-files/3f9a-user003/saved/secret.safetensors", path.Base(inventory.LUTMarker))
	caps.Workspaces = true
	caps.Models = map[string][]string{
		"loras": {"shared.safetensors"}, "animatediff_motion_lora": nil, "sams": {"a.pth", "a.json"},
		"custom_nodes": nil, "configs": nil, "datasets": nil, "video_formats": {"h264.json"}, "luts": {"shared.cube"}, "../up": nil,
	}
	w := open(t, options{visited: true, caps: caps})
	w.do(&state.SetLevel{Level: state.Level})
	return w
}

// uploadToFolder returns the last answer to an upload of Ann's.
func uploadToFolder(t *testing.T, w *world, folder, name string) string {
	t.Helper()
	content := string(weightstest.Noise(1, 500))
	var b begun
	r := w.post(ann, "/workshop/uploads", fmt.Sprintf(`{"folder":%q,"name":%q,"size":%d}`, folder, name, len(content)))
	if r.json(t, &b); b.ID == "" {
		return r.body
	}
	w.ask(partOf(ann, b.ID, 0, content)).want(t, 200)
	return w.post(ann, "/workshop/uploads/"+b.ID+"/finish", "").want(t, 200).body
}

func oneNodePrompt(id, class, inputs string) string {
	return fmt.Sprintf(`{"prompt_id": %q, "prompt": {"1": {"class_type": %q, "inputs": {%s}}}}`, id, class, inputs)
}

func TestRowsOfferAndAcceptOnlyTheUsersOwnFiles(t *testing.T) {
	w := openWithRows(t)
	uploadToFolder(t, w, "loras", "mine.safetensors")
	w.upload(ann, "/upload/image", part{"image", "mine.png", "pixels"}).want(t, 200)
	for _, route := range []string{"/object_info", "/object_info/Rows"} {
		own, other := w.get(ann, route).body, w.get(bob, route).body
		if !strings.Contains(own, `["shared.safetensors","mine.safetensors"]`) || !strings.Contains(own, `["mine.png"]`) || strings.Contains(other, "mine") || strings.Contains(own+other, "secret") {
			t.Errorf("%s: the owner gets %s, another user %s", route, own, other)
		}
	}
	const row = `"loras.2.lora_name": "shared.safetensors", "loras.2.strength": 1`
	own := oneNodePrompt("own", "Rows", row+`, "loras.0.lora_name": "mine.safetensors", "loras.0.strength": 1, "loras.0.mask": "mine.png"`)
	w.post(ann, "/prompt", own).want(t, 200)
	if job := w.job(ann, "own"); !slices.Equal(job.Models, []string{"shared.safetensors", string(ann) + "/mine.safetensors"}) || len(job.Inputs) != 1 {
		t.Errorf("the job needs %v and %v", job.Models, job.Inputs)
	}
	for inputs, want := range map[string]string{
		``: "required_input_missing",
		row + `, "loras.3.lora_name": "shared.safetensors"`:                          "required_input_missing",
		row + `, "loras.3.lora_name": "shared.safetensors", "loras.3.strength": 101`: "value_bigger_than_max",
		row + `, "loras.3.lora_name": "mine.safetensors", "loras.3.strength": 1`:     "value_not_in_list",
		row + `, "loras.2.mask": "mine.png"`:                                         "Invalid image file",
		row + `, "loras.200.mask": "mine.png"`:                                       "Invalid image file",
	} {
		if got := w.post(bob, "/prompt", oneNodePrompt("other", "Rows", inputs)).want(t, 400).body; !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", inputs, got, want)
		}
	}
	w.post(bob, "/prompt", oneNodePrompt("next", "Next", `"x.a": 1`)).want(t, 200)
}

func TestUploadFoldersComeFromComfyUI(t *testing.T) {
	w := openWithRows(t)
	var list struct{ Folders []string }
	w.get(ann, "/workshop/models").json(t, &list)
	for folder, allowed := range map[string]bool{
		"animatediff_motion_lora": true, "sams": true, "vae": true,
		"custom_nodes": false, "configs": false, "datasets": false, "video_formats": false, "../up": false, "unknown": false,
	} {
		got := uploadToFolder(t, w, folder, "in-"+path.Base(folder)+".safetensors")
		if strings.Contains(got, "has no model folder") == allowed || slices.Contains(list.Folders, folder) != allowed {
			t.Errorf("%s: got %s; the page offers %q", folder, got, list.Folders)
		}
	}
}

func TestUploadedLUTTravelsWithItsOwnersJob(t *testing.T) {
	w := openWithRows(t)
	uploadToFolder(t, w, "luts", "look.cube")
	if own, other := w.get(ann, "/object_info/Grade").body, w.get(bob, "/object_info/Grade").body; !strings.Contains(own, `["shared.cube","look.cube"]`) || !strings.Contains(other, `["shared.cube"]`) {
		t.Errorf("the owner gets %s, another user %s", own, other)
	}
	prompt := oneNodePrompt("p", "Grade", `"lut": "look.cube"`)
	w.post(bob, "/prompt", prompt).want(t, 400)
	w.post(ann, "/prompt", prompt).want(t, 200)
	if job := w.job(ann, "p"); len(job.Inputs) != 1 || job.Inputs[0].Value != "look.cube" || len(job.Models) != 0 {
		t.Errorf("the job needs %v and %v", job.Inputs, job.Models)
	}
}
