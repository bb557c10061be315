package workflow_test

import (
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// What a graph says of a result, as people ask it: also where a node of its own holds the value.
func TestRecipe(t *testing.T) {
	for _, c := range []struct{ name, graph, want string }{
		{
			"a picture", `{"3":{"class_type":"KSampler","inputs":{"seed":18446744073709551615,"steps":20,"cfg":7.5,"sampler_name":"euler","positive":["6",0]}},
			"4":{"class_type":"CheckpointLoaderSimple","inputs":{"ckpt_name":"xl\\sd.safetensors"}},"6":{"class_type":"CLIPTextEncode","inputs":{"text":" rain ","clip":["4",1]}},"7":{"class_type":"CLIPTextEncode","inputs":{"text":""}}}`,
			`18446744073709551615 20 xl/sd.safetensors ["rain"] map[cfg:7.5 sampler_name:euler steps:20]`,
		},
		{
			"a film whose values come from nodes", `{"1":{"class_type":"RandomNoise","inputs":{"noise_seed":["2",0]}},"2":{"class_type":"PrimitiveInt","inputs":{"value":42}},
			"3":{"class_type":"VAELoader","inputs":{"vae_name":"a.safetensors"}},"4":{"class_type":"UNETLoader","inputs":{"unet_name":"wan.safetensors"}},"5":{"class_type":"PrimitiveStringMultiline","inputs":{"value":"a street"}},"6":{"class_type":"Basic","inputs":{"steps":["5",0]}}}`,
			`42 0 wan.safetensors ["a street"] map[]`,
		},
		{"nothing", `{"1":{"class_type":"Load3D","inputs":{"seed":"x","steps":-3,"text":["9",0]}}}`, ` 0  [] map[steps:-3]`},
	} {
		g, err := workflow.ParseGraph([]byte(c.graph))
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprintf("%s %d %s %q %v", g.Seed(), g.Steps(), g.MainModel(), g.Prompts(), g.Settings()); got != c.want {
			t.Errorf("%s: %s\nwant %s", c.name, got, c.want)
		}
	}
}
