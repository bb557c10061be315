package inventory_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// withLoader describes a ComfyUI from text such as "a b; vae a b; loras c": the choices of a pack's
// input, then each folder and its files. Names without an extension are .safetensors files.
func withLoader(t *testing.T, input, text string) *inventory.Description {
	t.Helper()
	files := func(names []string) []string {
		for i, name := range names {
			if !strings.Contains(name, ".") && name != "None" {
				names[i] += ".safetensors"
			}
		}
		return names
	}
	parts := strings.Split(text, ";")
	info, err := workflow.ParseObjectInfo(fmt.Appendf(nil, `{"Load": {"input": {"required": {%q: [%s]}}, "python_module": "custom_nodes.p"}}`,
		input, rawjson.Encode(files(strings.Fields(parts[0])))))
	if err != nil {
		t.Fatal(err)
	}
	d := &inventory.Description{Capabilities: &inventory.Capabilities{Models: map[string][]string{}}, Info: info}
	for _, part := range parts[1:] {
		words := strings.Fields(part)
		d.Models[words[0]] = files(words[1:])
	}
	return d
}

func TestLoaderFoldersAreInferredFromTheirChoices(t *testing.T) {
	for name, c := range map[string]struct {
		input, marker string
		machines      []string
		want          string
	}{
		"one folder has the choices":   {"model", "", []string{"None x a; vae x a; loras x b"}, "{[vae] true}"},
		"another has them and more":    {"model", "", []string{"x; vae x; loras x b"}, "{[vae] true}"},
		"a pack's own folder":          {"model", "", []string{"x a; ipadapter x a; loras x"}, "{[ipadapter] true}"},
		"Windows names":                {"model", "", []string{`F\x a; vae F/x a; loras F\x`}, "{[vae] true}"},
		"filtered":                     {"model", "", []string{"x a; vae x a b; loras x c"}, "{[vae] false}"},
		"identical folders":            {"model", "", []string{"x; vae x; loras x"}, "{[loras vae] true}"},
		"the input's name decides":     {"vae_name", "", []string{"x; vae x; loras x"}, "{[vae] true}"},
		"a misleading input name":      {"clip_name", "", []string{"x a; clip_vision x a; text_encoders x b"}, "{[clip_vision] true}"},
		"a second machine decides":     {"model", "", []string{"x; vae x", "; loras x"}, "{[vae] true}"},
		"a marker decides":             {"model", "clip", []string{"x; text_encoders x; loras x"}, "{[text_encoders] true}"},
		"only a marker":                {"model", "vae", []string{"; loras x"}, "{[vae] true}"},
		"combined folders":             {"ckpt_name", "", []string{"x a b; checkpoints x a; diffusion_models x b; vae x c"}, "{[checkpoints diffusion_models] true}"},
		"combined and filtered":        {"model", "", []string{"x a b; checkpoints x a c; loras x b d; vae e"}, "{[checkpoints loras] false}"},
		"combined on separate servers": {"model", "", []string{"x; vae x", "x; loras x"}, "{[loras vae] true}"},
		"no models":                    {"mode", "", []string{"None; vae x"}, "{[] false}"},
	} {
		var docs []*inventory.Description
		for _, machine := range c.machines {
			d := withLoader(t, c.input, machine)
			d.FileLists = inventory.FileLists{"Load." + c.input: {{Area: "output", ModelFolder: c.marker}}}
			docs = append(docs, d)
		}
		if got := fmt.Sprint(inventory.InferLoaders(docs).Of("Load", c.input)); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestTheFolderThatALoaderListsIsNeverRuledOut(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		var machines []string
		var docs []*inventory.Description
		for range 1 + r.IntN(3) {
			some := func() string {
				return strings.Join(slices.DeleteFunc([]string{"a", "b", "c"}, func(string) bool { return r.IntN(2) == 0 }), " ")
			}
			text := fmt.Sprintf("%[1]s; vae %[1]s; loras %s; checkpoints %s", some(), some(), some())
			machines, docs = append(machines, text), append(docs, withLoader(t, "model", text))
		}
		empty := !slices.ContainsFunc(docs, func(d *inventory.Description) bool { return len(d.Models["vae"]) > 0 })
		if got := inventory.InferLoaders(docs).Of("Load", "model").Folders; slices.Contains(got, "vae") == empty {
			t.Fatalf("%q: got %q", machines, got)
		}
	}
}
