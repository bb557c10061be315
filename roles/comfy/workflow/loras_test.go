package workflow_test

import (
	"slices"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

func TestALoRAThatIsOffIsNeededButNotLoaded(t *testing.T) {
	const first = `"loras.0.lora_name": "a.safetensors", "loras.0.strength": 1, "loras.0.enabled": true, "loras.1.lora_name": "b.safetensors", `
	for inputs, loaded := range map[string]bool{
		first + `"loras.1.strength": -0.5, "loras.1.enabled": true`:             true,
		first + `"loras.1.strength": 0.5, "loras.1.enabled": false`:             false,
		first + `"loras.1.strength": 0.0, "loras.1.enabled": true`:              false,
		first + `"loras.1.strength": 1, "loras.1.enabled": ["off", 0]`:          false,
		first + `"loras.1.strength": ["any", 0], "loras.1.enabled": ["any", 0]`: true,
		`"lora_name": "b.safetensors", "strength_model": 0`:                     false,
		`"lora_name": "b.safetensors", "strength_model": 0, "strength_clip": 1`: true,
		`"lora_name": "b.safetensors"`:                                          true,
	} {
		g, err := workflow.ParseGraph([]byte(`{"1": {"class_type": "LoadLoraModel", "inputs": {` + inputs + `}},
"off": {"class_type": "PrimitiveBoolean", "inputs": {"value": false}}, "any": {"class_type": "Measure", "inputs": {}}}`))
		if err != nil {
			t.Fatal(err)
		}
		want := g.Models()
		if !slices.Contains(want, "b.safetensors") {
			t.Errorf("%s: the job only needs %v", inputs, want)
		}
		if !loaded {
			want = want[:len(want)-1]
		}
		facts := g.Facts("1")
		if got := g.LoadedModels(g.Nodes); !slices.Equal(got, want) || loaded != slices.Contains(append(facts.OtherModels, facts.Model), "b.safetensors") {
			t.Errorf("%s: loads %v, want %v; the facts are %+v", inputs, got, want, facts)
		}
	}
}
