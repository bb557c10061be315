package gateway_test

import (
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/google/go-cmp/cmp"
)

// packCapabilities describes a ComfyUI with a video pack, as its worker would register it.
func packCapabilities(t *testing.T, workspaces bool) *inventory.Capabilities {
	t.Helper()
	markers := func(folder string, extensions ...string) json.RawMessage {
		names := []string{}
		for _, marker := range inventory.Markers() {
			if dir, name := path.Split(marker); workspaces && dir == folder && slices.Contains(extensions, path.Ext(name)) {
				names = append(names, name)
			}
		}
		return rawjson.Encode(names)
	}
	info, err := workflow.ParseObjectInfo(fmt.Appendf(nil, `{
"LoadClip": {"input": {"required": {"video": [%s]}}, "output": ["IMAGE"], "python_module": "custom_nodes.p"},
"LoadFrames": {"input": {"required": {"directory": [["gw-files"]]}}, "output": ["IMAGE"], "python_module": "custom_nodes.p"},
"LoadPath": {"input": {"required": {"directory": ["STRING"]}}, "output": ["IMAGE"], "python_module": "custom_nodes.p"},
"LoraLoader": {"input": {"required": {"lora_name": [%s]}}, "output": ["IMAGE"], "python_module": "nodes"},
"LoadTrainingDataset": {"input": {"required": {"folder_name": [[]]}}, "output": ["IMAGE"], "python_module": "nodes"},
"Text": {"input": {}, "output": ["STRING"], "python_module": "custom_nodes.p"},
"Combine": {"input": {"required": {"filename_prefix": ["STRING"]}, "optional": {"vae": ["VAE"]}}, "output_node": true, "python_module": "custom_nodes.p"},
"Show": {"input": {"required": {"images": ["IMAGE"]}}, "output_node": true, "python_module": "nodes"}}`,
		markers("input/", ".mp4", ".mov"), markers("output/loras/", ".safetensors")))
	if err != nil {
		t.Fatal(err)
	}
	caps := abilities()
	caps.Workspaces, caps.Models["loras"] = workspaces, nil
	caps.ObjectInfo = caps.Sift(info, func(_, name string) bool { return strings.Contains(name, "gw-files") }).Marshal()
	return caps
}

func openWithPack(t *testing.T, workspaces bool) *world {
	t.Helper()
	w := open(t, options{visited: true, caps: packCapabilities(t, workspaces)})
	for _, file := range []string{"input/clip.mp4", "input/still.png", "input/seq/1.png", "output/loras/me.safetensors", "output/datasets/faces/metadata.json"} {
		area, rest, _ := strings.Cut(file, "/")
		folder, name := path.Split(rest)
		w.upload(ann, "/upload/image", part{"image", name, file}, part{"subfolder", "", folder}, part{"type", "", area}).want(t, 200)
	}
	return w
}

// loaderPrompt shows what one node loads. Node 3 is a text that is only known at run time.
func loaderPrompt(id, class, inputs string) string {
	return fmt.Sprintf(`{"prompt_id": %q, "prompt": {"1": {"class_type": %q, "inputs": {%s}}, "2": {"class_type": "Show", "inputs": {"images": ["1", 0]}}, "3": {"class_type": "Text", "inputs": {}}}}`, id, class, inputs)
}

func TestJobsBringTheFilesTheyName(t *testing.T) {
	const refused = "refused"
	cases := []struct{ class, inputs, workspace, attached string }{
		{"LoadFrames", `"directory": "seq"`, "seq/1.png", "seq/1.png"},
		{"LoadFrames", `"directory": "gone"`, refused, refused},
		{"LoadPath", `"directory": "input/seq"`, "seq/1.png", refused},
		{"LoadPath", `"directory": "seq"`, "seq/1.png", ""},
		{"LoadPath", `"directory": ["3", 0]`, "clip.mp4? seq/1.png? still.png?", ""},
		{"LoadClip", `"video": "clip.mp4"`, "clip.mp4", "clip.mp4"},
		{"LoadClip", `"video": "gone.mp4"`, refused, ""},
		{"LoraLoader", `"lora_name": "me.safetensors"`, "loras/me.safetensors [output]", refused},
		{"LoadTrainingDataset", `"folder_name": "faces"`, "datasets/faces/metadata.json [output]", refused},
	}
	for _, workspaces := range []bool{true, false} {
		w := openWithPack(t, workspaces)
		for i, c := range cases {
			id, got, want := fmt.Sprint("p", i), refused, c.attached
			if workspaces {
				want = c.workspace
			}
			answer := w.post(ann, "/prompt", loaderPrompt(id, c.class, c.inputs))
			if answer.status != 400 {
				answer.want(t, 200)
				job := w.job(ann, id)
				var values []string
				for _, in := range job.Inputs {
					if in.Name == "" {
						in.Value += "?"
					}
					values = append(values, in.Value)
				}
				slices.Sort(values)
				got = strings.Join(append(values, job.Models...), " ") // it must wait for no model
			}
			if got != want {
				t.Errorf("workspaces %v, %s {%s}: got %q, want %q (%s)", workspaces, c.class, c.inputs, got, want, answer.body)
			}
		}
	}
}

func TestPackListsOfferOnlyTheUsersFiles(t *testing.T) {
	w := openWithPack(t, true)
	for user, want := range map[cluster.User][]string{
		ann: {"LoadClip: clip.mp4", "LoadFrames: seq", "LoraLoader: me.safetensors", "LoadTrainingDataset: faces"},
		bob: nil,
	} {
		info, err := workflow.ParseObjectInfo([]byte(w.get(user, "/object_info").want(t, 200).body))
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, name := range info.Names() {
			class, _ := info.Class(name)
			for _, in := range class.Inputs {
				for _, option := range in.OptionNames() {
					got = append(got, name+": "+option)
				}
			}
		}
		if d := cmp.Diff(want, got); d != "" {
			t.Errorf("%s: %s", user, d)
		}
		if loras := w.get(user, "/models/loras").want(t, 200).body; strings.Contains(loras, "me.safetensors") != (user == ann) {
			t.Errorf("%s is offered the LoRAs %s", user, loras)
		}
	}
	w.post(bob, "/prompt", loaderPrompt("a", "LoadClip", `"video": "clip.mp4"`)).want(t, 400)
	w.post(bob, "/prompt", loaderPrompt("b", "LoraLoader", `"lora_name": "me.safetensors"`)).want(t, 400)
}

func TestMissingPackFileIsReportedBesideAValidOutput(t *testing.T) {
	w := openWithPack(t, true)
	body := w.post(ann, "/prompt", `{"prompt": {"1": {"class_type": "LoadClip", "inputs": {"video": "gone.mp4"}}, "2": {"class_type": "Show", "inputs": {"images": ["1", 0]}},
		"3": {"class_type": "Text", "inputs": {}}, "4": {"class_type": "Combine", "inputs": {"filename_prefix": ["3", 0]}}}}`).want(t, 200).body
	var answer struct {
		NodeErrors map[string]json.RawMessage `json:"node_errors"`
	}
	if err := json.Unmarshal([]byte(body), &answer); err != nil || len(answer.NodeErrors) != 1 || !strings.Contains(string(answer.NodeErrors["1"]), "gone.mp4") {
		t.Errorf("got %s (%v), want an error for node 1 only", body, err)
	}
}

func TestComputedVideoPrefixNeedsAWorkspace(t *testing.T) {
	const prompt = `{"prompt": {"3": {"class_type": "Text", "inputs": {}}, "4": {"class_type": "Combine", "inputs": {"filename_prefix": ["3", 0]}}}}`
	openWithPack(t, true).post(ann, "/prompt", prompt).want(t, 200)
	openWithPack(t, false).post(ann, "/prompt", prompt).want(t, 400)
	class := workflow.ParseClass("Combine", []byte(`{"input": {"optional": {"vae": ["VAE"]}}, "output_node": true}`))
	if class.Takes("Combine", "filename_prefix") != workflow.Writes {
		t.Error("a video saver with an optional VAE is taken for a model saver")
	}
}

func TestEmbeddingsAreListedAndAwaitedOnlyForTheirOwner(t *testing.T) {
	caps := abilities()
	caps.Embeddings = append(caps.Embeddings, "gw-files/ab-"+string(ann)+"/saved/look") // as an earlier release reports it
	w := open(t, options{visited: true, caps: caps})
	w.do(&state.SetLevel{Level: state.Level})
	id := catalogue.ID{Owner: ann, Folder: "embeddings", Name: "look.safetensors"}
	w.do(&catalogue.Put{Model: catalogue.Model{ID: id, Link: "https://example.org/look.safetensors", AskedBy: ann, Wanted: 1}})
	for user, want := range map[cluster.User]string{ann: "easy look " + id.InJobs(), bob: "easy"} {
		var listed []string
		w.get(user, "/embeddings").want(t, 200).json(t, &listed)
		w.post(user, "/prompt", `{"prompt_id": "p", "prompt": {"77": {"class_type": "EmptyImage", "inputs": {"text": "a street, (embedding:look:1.1)"}},`+graph("x")[1:]+`}`).want(t, 200)
		if got := strings.Join(append(listed, w.job(user, "p").Models...), " "); got != want {
			t.Errorf("%s: got %q, want %q", user, got, want)
		}
	}
}

func TestNestedModelsAreAwaitedUnlessSwitchedOff(t *testing.T) {
	w := openWithPack(t, true)
	w.post(ann, "/prompt", loaderPrompt("p", "LoadPath", `"directory": "", "lora_1": {"on": true, "lora": "a\\on.safetensors"}, "lora_2": {"lora": "off.safetensors", "on": false}`)).want(t, 200)
	if got := w.job(ann, "p").Models; !slices.Equal(got, []string{"a/on.safetensors"}) {
		t.Errorf("the job needs %q", got)
	}
}
