package workflow_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

func TestNodeWithManyInputs(t *testing.T) {
	inputs := make([]string, 200)
	for i := range inputs {
		inputs[i] = fmt.Sprintf(`"k%d":"v%[1]d"`, i)
	}
	g, err := workflow.ParseGraph([]byte(`{"1":{"inputs":{` + strings.Join(inputs, ",") + `}}}`))
	if err != nil {
		t.Fatal(err)
	}
	if err := g.SetText("1", "k150", "changed"); err != nil {
		t.Fatal(err)
	}
	n, _ := g.Node("1")
	for range 2 {
		for name, want := range map[string]string{"k7": "v7", "k150": "changed", "k199": "v199", "absent": ""} {
			if got, _ := n.Text(name); got != want {
				t.Errorf("of %d inputs, %s is %q, want %q", len(n.Inputs), name, got, want)
			}
		}
		n.Inputs = n.Inputs[1:] // The field is exported, so a caller may change it.
	}
}
