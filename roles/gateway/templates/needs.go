package templates

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/written"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/internal/savedfile"
)

// needs lists a workflow's requirements for a worker.
type needs struct {
	classes  []string
	required map[string]bool // the classes without which it cannot run; the others may exist only in the page
	models   []Model
	optional []Model            // loaded only by bypassed or muted nodes
	named    []Model            // all that nodes declare, also those that they do not load: a page looks for all
	sources  map[Model][]Source // by canonical name
	noted    map[string]string  // links in its notes, by file name
}

// list adds the files that the workflow names to lists by folder.
func (n needs) list(files map[string][]string) {
	for _, m := range slices.Concat(n.models, n.optional, n.named) {
		if !slices.Contains(files[m.Folder], m.Name) {
			files[m.Folder] = append(files[m.Folder], m.Name)
			slices.Sort(files[m.Folder])
		}
	}
}

// Why a file is no template.
var (
	errExported = errors.New("the file is in API format; in ComfyUI, use Save or Export instead of Export (API)")
	errOther    = errors.New("the file is not a ComfyUI workflow")
)

// needsOf finds the node classes and models that a workflow uses, including those in subgraphs.
func needsOf(raw []byte) (needs, error) {
	w, err := savedfile.Parse(raw)
	switch {
	case !json.Valid(raw):
		return needs{}, fmt.Errorf("the file is incomplete or corrupt (%s)", cluster.MessageOf(written.CheckJSON(raw)))
	case err == nil && w.Nodes == nil && bytes.Contains(raw, []byte(`"class_type"`)):
		return needs{}, errExported
	case w.Nodes == nil:
		return needs{}, errOther
	case err != nil:
		return needs{}, err
	}
	nodes, err := saved.Outline(raw)
	if err != nil {
		return needs{}, err
	}
	n := needs{required: map[string]bool{}, sources: map[Model][]Source{}, noted: notedLinks(saved.Notes(raw))}
	isRequired := map[Model]bool{}
	shared := declaredModels(w.Models)
	for _, node := range nodes {
		models := modelsOf(node, shared)
		for _, m := range models {
			isRequired[m] = isRequired[m] || !node.Disabled
		}
		if !node.Disabled {
			n.required[node.Type] = n.required[node.Type] || !node.MayBePageOnly || len(models) > 0
		}
		for _, m := range declaredModels(node.Models) {
			n.named = append(n.named, m.model())
			n.addSources(m.model(), []declaredModel{m}, shared)
		}
		for _, m := range models {
			n.addSources(m, declaredModels(node.Models), shared)
		}
	}
	n.classes = slices.Sorted(maps.Keys(n.required))
	byPath := func(a, b Model) int { return cmp.Or(cmp.Compare(a.Folder, b.Folder), cmp.Compare(a.Name, b.Name)) }
	for _, m := range slices.SortedFunc(maps.Keys(isRequired), byPath) {
		if isRequired[m] {
			n.models = append(n.models, m)
		} else {
			n.optional = append(n.optional, m)
		}
	}
	return n, nil
}

// loaderInputs names the first widgets of ComfyUI's own loaders, for models that a template does not declare.
func loaderInputs(class string) []string {
	switch class {
	case "CheckpointLoaderSimple", "ImageOnlyCheckpointLoader", "LTXVAudioVAELoader":
		return []string{"ckpt_name"}
	case "UNETLoader":
		return []string{"unet_name"}
	case "VAELoader":
		return []string{"vae_name"}
	case "CLIPLoader", "CLIPVisionLoader":
		return []string{"clip_name"}
	case "DualCLIPLoader":
		return []string{"clip_name1", "clip_name2"}
	case "TripleCLIPLoader":
		return []string{"clip_name1", "clip_name2", "clip_name3"}
	case "QuadrupleCLIPLoader":
		return []string{"clip_name1", "clip_name2", "clip_name3", "clip_name4"}
	case "LTXAVTextEncoderLoader":
		return []string{"text_encoder", "ckpt_name"}
	case "LoraLoader", "LoraLoaderModelOnly":
		return []string{"lora_name"}
	case "ControlNetLoader":
		return []string{"control_net_name"}
	case "StyleModelLoader":
		return []string{"style_model_name"}
	case "AudioEncoderLoader":
		return []string{"audio_encoder_name"}
	case "ModelPatchLoader":
		return []string{"name"}
	case "UpscaleModelLoader", "LatentUpscaleModelLoader", "FrameInterpolationModelLoader":
		return []string{"model_name"}
	}
	return nil
}

// modelsOf returns the model files that a node loads when it runs. shared is the workflow's own list.
func modelsOf(node saved.Instance, shared []declaredModel) (out []Model) {
	declared := declaredModels(node.Models)
	add := func(folder, name string) {
		name = workflow.SlashedName(name)
		if d, ok := findDeclared(declared, folder, name); ok {
			out = append(out, Model{d.model().Folder, name})
		} else if d, ok := findDeclared(shared, folder, name); ok && folder == "" {
			out = append(out, Model{d.model().Folder, name})
		} else if folder != "" && path.Ext(name) != "" { // some choices, such as pixel_space, are not files
			out = append(out, Model{folder, name})
		}
	}
	for input, name := range node.ModelInputs {
		add(workflow.Loads(node.Type, input), name)
	}
	for _, value := range node.Values { // a row of a node pack's LoRA list
		var row struct {
			On   bool
			Lora string
		}
		if rawjson.Begins(value) == '{' && json.Unmarshal(value, &row) == nil && row.On && workflow.IsModel(row.Lora) {
			add("loras", row.Lora)
		}
	}
	inputs := loaderInputs(node.Type)
	if inputs == nil && len(node.ModelInputs) >= len(declared) && (len(node.ModelInputs) > 0 || len(shared) == 0) { // an unknown loader whose models all come from outside
		return out
	}
	for i, value := range node.Values {
		name, _ := rawjson.Text(value)
		if i >= len(inputs) {
			add("", name)
		} else if node.ModelInputs[inputs[i]] == "" {
			add(workflow.Loads(node.Type, inputs[i]), name)
		}
	}
	if len(node.Values) == 0 && len(node.ModelInputs) == 0 {
		for _, d := range declared {
			out = append(out, d.model())
		}
	}
	return out
}
