package submit

import (
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

func TestOnlyComfyUIsOwnMediaNodesNeedNoGPU(t *testing.T) {
	info, err := workflow.ParseObjectInfo([]byte(`{
"Paid": {"input": {}, "output": ["VIDEO", "TASK_ID"], "python_module": "comfy_api_nodes.nodes_paid", "api_node": true},
"LoadImage": {"input": {}, "output": ["IMAGE", "MASK"], "python_module": "nodes"},
"SaveVideo": {"input": {}, "output": [], "python_module": "comfy_extras.nodes_video"},
"VAELoader": {"input": {}, "output": ["VAE"], "python_module": "nodes"},
"Choice": {"input": {}, "output": [["a", "b"]], "python_module": "nodes"},
"PackUpscale": {"input": {}, "output": ["IMAGE"], "python_module": "custom_nodes.upscale"},
"PackPaid": {"input": {}, "output": ["IMAGE"], "python_module": "custom_nodes.comfy_api_nodes", "api_node": true}}`))
	if err != nil {
		t.Fatal(err)
	}
	for class, want := range map[string]bool{
		"LoadImage": true, "SaveVideo": true, "VAELoader": false, "Choice": false, "PackUpscale": false, "PackPaid": false, "Unknown": false,
	} {
		if got := NeedsNoGPU([]string{"Paid", class}, info); got != want {
			t.Errorf("with %s: got %v, want %v", class, got, want)
		}
	}
}
