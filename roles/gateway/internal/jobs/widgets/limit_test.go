package widgets_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/widgets"
)

// Such a workflow compresses to a few kilobytes, so it can be queued.
func TestHugeWorkflowIsPassedOnWithoutDecoding(t *testing.T) {
	raw := []byte(`{"nodes":[` + strings.Repeat("{},", 300_000) + `{}]}`)
	var got []byte
	if allocations := testing.AllocsPerRun(1, func() { got = widgets.Reopenable(raw) }); allocations > 100 || string(got) != string(raw) {
		t.Errorf("%.0f allocations return %d of %d bytes", allocations, len(got), len(raw))
	}
}

// BenchmarkLocateAllInputs shows the cost of a node with many named values, beside the same node without names.
func BenchmarkLocateAllInputs(b *testing.B) {
	for _, count := range []int{250, 1000} {
		var values, members []string
		for i := range count {
			values, members = append(values, fmt.Sprint(i)), append(members, fmt.Sprintf(`"k%d":%[1]d`, i))
		}
		object := "{" + strings.Join(members, ",") + "}"
		g, err := workflow.ParseGraph([]byte(`{"1":{"inputs":` + object + `}}`))
		if err != nil {
			b.Fatal(err)
		}
		for style, named := range map[string]string{"unnamed": "{}", "named": object} {
			flow := []byte(`{"nodes":[{"id":1,"widgets_values":[` + strings.Join(values, ",") + `],"widgets_values_named":` + named + `}]}`)
			b.Run(fmt.Sprint(count, " ", style), func(b *testing.B) {
				for b.Loop() {
					w, _ := widgets.Parse(flow)
					for _, in := range g.Nodes[0].Inputs {
						w.Locate(g.Nodes[0], in)
					}
				}
			})
		}
	}
}
