package gateway_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/state"
)

func TestJobNamesTheFolderOfAModelWhoseNameIsInSeveral(t *testing.T) {
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	const name = "Film/warm.safetensors"
	for _, c := range []struct{ folder, want string }{{"checkpoints", name}, {"vae", "checkpoints//" + name}} {
		w.do(&catalogue.Put{Model: catalogue.Model{ID: catalogue.ID{Folder: c.folder, Name: name}, Wanted: 1}})
		const prompt = `{"prompt_id":%q,"prompt":{"77":{"class_type":"CheckpointLoaderSimple","inputs":{"ckpt_name":"Film\\warm.safetensors"}},%s}`
		w.post(ann, "/prompt", fmt.Sprintf(prompt, c.folder, graph("x")[1:])).want(t, 200)
		if got := w.job(ann, c.folder).Models; !slices.Equal(got, []string{c.want}) {
			t.Errorf("once %s has the name, the job needs %q, want %q", c.folder, got, c.want)
		}
	}
}

func TestJobRecordsWhichFileOfSeveralWithOneNameItLoads(t *testing.T) {
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	caps := abilities()
	for folder, size := range map[string]int{"checkpoints": 5, "vae": 7} {
		caps.ExperimentModels[folder] = fmt.Appendf(nil, `[{"name": "same.safetensors", "size": %d}]`, size)
		w.do(&catalogue.Put{Model: catalogue.Model{ID: catalogue.ID{Folder: folder, Name: "same.safetensors"}, Wanted: 1}})
	}
	w.worker("gpu/0", caps)
	w.until("the gateway lists the model", func() bool {
		return strings.Contains(w.get(ann, "/experiment/models/vae").body, "same.safetensors")
	})
	w.post(ann, "/prompt", `{"prompt_id":"p","prompt":{"77":{"class_type":"CheckpointLoaderSimple","inputs":{"ckpt_name":"same.safetensors"}},`+graph("x")[1:]+"}").want(t, 200)
	if job := w.job(ann, "p"); !slices.Equal(job.Recipe.Prints, []string{"5."}) {
		t.Errorf("the job loads %q, recorded as %q", job.Models, job.Recipe.Prints)
	}
}

func TestPackLoadersJobNeedsTheFileInTheFolderItReads(t *testing.T) {
	const same, other, coming = "same.safetensors", "other.safetensors", "coming.safetensors"
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	caps := abilities()
	caps.Models["ipadapter"], caps.Models["vae"], caps.Models["loras"] = []string{same, other}, []string{same}, []string{same, coming}
	caps.Models["unet_gguf"] = []string{"q.gguf"}
	caps.ObjectInfo = fmt.Appendf(nil, `{"Pack": {"input": {"optional": {"adapter": [[%[1]q, %[2]q]], "decoder": [[%[1]q]], "lora_name": [[%[1]q, %[2]q]],
		"unet_name": [["q.gguf"]], "typed": ["STRING"]}}, "output": ["MODEL"], "python_module": "custom_nodes.pack"},%[3]s`, same, other, nodes[1:])
	hold := func(node cluster.NodeID, paths ...string) {
		h := catalogue.Holding{Node: node}
		for _, path := range paths {
			folder, name, _ := strings.Cut(path, "/")
			h.Copies = append(h.Copies, catalogue.Copy{ID: catalogue.ID{Folder: folder, Name: name}})
		}
		w.do(&catalogue.Hold{Holding: h})
	}
	hold("gpu", "diffusion_models/q.gguf", "ipadapter/"+same, "loras/"+coming, "loras/"+same, "text_encoders/q.gguf", "vae/"+same)
	w.do(&catalogue.Put{Model: catalogue.Model{ID: catalogue.ID{Folder: "vae", Name: coming}, Wanted: 1}})
	w.worker("gpu/0", caps)
	w.until("the gateway lists the node", func() bool { return strings.Contains(w.get(ann, "/object_info/Pack").body, "adapter") })

	prompt := func(id, inputs string) string {
		return fmt.Sprintf(`{"prompt_id":%q,"prompt":{"77":{"class_type":"Pack","inputs":{%s}},%s}`, id, inputs, graph("x")[1:])
	}
	everywhere := []string{"ipadapter//" + same, "loras//" + same, "vae//" + same}
	for i, c := range []struct {
		inputs string
		want   []string
	}{
		{`"decoder":"same.safetensors"`, []string{"vae//" + same}},
		{`"adapter":"same.safetensors"`, []string{"ipadapter//" + same}},
		{`"lora_name":"same.safetensors"`, []string{"ipadapter//" + same}},
		{`"adapter":"same.safetensors","decoder":"same.safetensors"`, []string{"ipadapter//" + same, "vae//" + same}},
		{`"unet_name":"q.gguf"`, []string{"diffusion_models//q.gguf"}},
		{`"decoder":"coming.safetensors"`, []string{"vae//" + coming}},
		{`"typed":"same.safetensors"`, everywhere},
		{`"stack":{"on":true,"file":"same.safetensors"}`, everywhere},
	} {
		id := fmt.Sprint("p", i)
		w.post(ann, "/prompt", prompt(id, c.inputs)).want(t, 200)
		if got := w.job(ann, id).Models; !slices.Equal(got, c.want) {
			t.Errorf("%s needs %q, want %q", c.inputs, got, c.want)
		}
	}
	if list := w.get(ann, "/object_info/Pack").body; strings.Count(list, coming) != 1 {
		t.Errorf("only the decoder should offer the model that is being downloaded: %s", list)
	}

	hold("gpu", "vae/"+same)
	hold("second", "loras/"+same)
	w.post(ann, "/prompt", prompt("known", `"decoder":"same.safetensors"`)).want(t, 200)
	refused := w.post(ann, "/prompt", prompt("unknown", `"typed":"same.safetensors"`))
	if refused.want(t, 400); !strings.Contains(refused.body, "Several model folders (loras, vae) have a file named same.safetensors") {
		t.Errorf("with the files on separate machines: %s", refused.body)
	}
}
