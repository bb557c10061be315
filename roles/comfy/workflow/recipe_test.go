package workflow_test

import (
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// The shorthand methods describe a graph without being told its outputs.
func TestRecipe(t *testing.T) {
	for _, c := range []struct{ name, graph, want string }{
		{
			"an image", `{"3":{"class_type":"KSampler","inputs":{"seed":18446744073709551615,"steps":20,"cfg":7.5,"sampler_name":"euler","model":["4",0],"positive":["6",0]}},
			"4":{"class_type":"CheckpointLoaderSimple","inputs":{"ckpt_name":"xl\\sd.safetensors"}},"6":{"class_type":"CLIPTextEncode","inputs":{"text":" rain ","clip":["4",1]}},"7":{"class_type":"CLIPTextEncode","inputs":{"text":""}}}`,
			`18446744073709551615 20 xl/sd.safetensors ["rain"] map[cfg:7.5 sampler_name:euler steps:20]`,
		},
		{
			"a video whose values come from nodes", `{"1":{"class_type":"RandomNoise","inputs":{"noise_seed":["2",0]}},"2":{"class_type":"PrimitiveInt","inputs":{"value":42}},
			"3":{"class_type":"VAELoader","inputs":{"vae_name":"a.safetensors"}},"4":{"class_type":"UNETLoader","inputs":{"unet_name":"wan.safetensors"}},"5":{"class_type":"PrimitiveStringMultiline","inputs":{"value":"a street"}},"6":{"class_type":"Basic","inputs":{"steps":["5",0]}},
			"7":{"class_type":"CLIPTextEncode","inputs":{"text":["5",0]}},"8":{"class_type":"BasicGuider","inputs":{"model":["4",0],"conditioning":["7",0]}},"9":{"class_type":"SamplerCustomAdvanced","inputs":{"noise":["1",0],"guider":["8",0],"sigmas":["6",0]}}}`,
			`42 0 wan.safetensors ["a street"] map[]`,
		},
		{"nothing", `{"1":{"class_type":"Load3D","inputs":{"seed":"x","steps":-3,"text":["9",0]}}}`, ` 0  [] map[]`},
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
