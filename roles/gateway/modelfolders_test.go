package gateway_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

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
