package gateway_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
)

func TestChatIsRefusedWhenItIsQueued(t *testing.T) {
	const (
		input   = `"2":{"class_type":"ChatInput","inputs":{}},`
		waiting = `{` + input + `"1":{"class_type":"Local","inputs":{"prompt":["2",0],"seed":1}},` + saveNode + `}`
		unused  = `{` + input + `"1":{"class_type":"Local","inputs":{"prompt":"a kelpie","seed":1}},` + saveNode + `}`
	)
	for name, w := range map[string]*world{
		"with a GPU":       openPaidWith(t, `"ChatInput": {"input": {"required": {}}, "output": ["STRING"], "python_module": "comfy_extras.nodes_chat"},`).world,
		"before any joins": open(t, options{visited: true, noGPU: true}),
	} {
		if body := w.post(ann, "/prompt", promptBody("waiting", waiting, "")).want(t, 400).body; !strings.Contains(body, "Remove Chat Input") {
			t.Errorf("%s: the refusal is %s", name, body)
		}
		w.machine.Jobs(func(table *jobs.Table) {
			if n := table.Remaining(ann); n != 0 {
				t.Errorf("%s: %d jobs were queued", name, n)
			}
		})
		if name == "with a GPU" { // Without node definitions, any node that feeds no other may be an output.
			w.post(ann, "/prompt", promptBody("unused", unused, "")).want(t, 200)
		}
	}
}

func TestATakeOfALoRAStackShowsItsRows(t *testing.T) {
	const (
		class = `"LoadLoraModel": {"output": ["IMAGE"], "python_module": "comfy_extras.nodes_lora_stack", "input": {"required": {"loras": ["COMFY_DYNAMICGROUP_V3", {"min": 1, "max": 20,
"template": {"required": {"lora_name": ["COMBO", {"options": ["ochre.safetensors", "umber.safetensors"]}], "strength": ["FLOAT", {}], "enabled": ["BOOLEAN", {}]}}}]}}},`
		graph = `{"1":{"class_type":"LoadLoraModel","inputs":{"loras.0.lora_name":"ochre.safetensors","loras.0.strength":1,"loras.0.enabled":true,` +
			`"loras.1.lora_name":"umber.safetensors","loras.1.strength":0.5,"loras.1.enabled":false}},` + saveNode + `}`
	)
	flow := oneNode("LoadLoraModel", `2,"ochre.safetensors",1,true,"umber.safetensors",0.5,false`)
	for _, extra := range []string{"", `"extra_pnginfo":{"workflow":` + flow + `}`} {
		w := openPaidWith(t, class)
		take := w.makeTake("stack", graph, extra)
		if needed := w.job(ann, "stack").Models; len(needed) != 2 {
			t.Errorf("ComfyUI validates both rows, but the job needs %v", needed)
		}
		var details struct{ LoRAs, Models []string }
		w.get(ann, take).want(t, 200).json(t, &details)
		if got := fmt.Sprint(details.LoRAs, details.Models); got != "[ochre.safetensors] [ochre.safetensors]" {
			t.Errorf("the take's LoRAs and models are %s", got)
		}
		id := strings.TrimPrefix(take, "/workshop/takes/")
		var form deskForm
		w.get(ann, "/workshop/new?take="+id).want(t, 200).json(t, &form)
		shown := map[string]string{}
		for _, f := range append(form.Fields, form.Others...) {
			shown[f.Label] += f.Kind + " " + f.Value
		}
		for label, want := range map[string]string{
			"Enabled 1": "boolean true", "Enabled 2": "boolean false", "Strength 2": "number 0.5", "Lora name 2": "choice umber.safetensors",
		} {
			if shown[label] != want {
				t.Errorf("%s should be %q in %v", label, want, shown)
			}
		}
		var next queued
		w.post(ann, "/workshop/new", `{"take":"`+id+`","values":[{"node":"1","widget":"loras.1.enabled","value":"true"}]}`).want(t, 200).json(t, &next)
		if body := w.get(ann, "/api/jobs/"+next.Jobs[0]).want(t, 200).body + w.get(ann, "/queue").want(t, 200).body; !strings.Contains(body, `"loras.1.enabled":true`) {
			t.Errorf("the row wasn't switched on: %s", body)
		}
	}
}
