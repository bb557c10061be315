package newtake

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// variationsForm returns a function that builds the form of a take whose workflow is a chain of
// nodes, each with a size and a seed.
func variationsForm(t testing.TB, length int) func() {
	t.Helper()
	info, err := workflow.ParseObjectInfo([]byte(`{
		"Resize":{"input":{"required":{"image":["IMAGE"],"width":["INT",{"step":8}],"height":["INT",{"step":8}],"seed":["INT",{}]}},"output":["IMAGE"],"python_module":"nodes"},
		"SaveImage":{"input":{"required":{"images":["IMAGE"]}},"output_node":true,"python_module":"nodes"}}`))
	if err != nil {
		t.Fatal(err)
	}
	nodes, links := []string{`{"id":1,"type":"Resize","widgets_values":[64,64,1,"fixed"]}`}, []string{}
	for i := 2; i <= length; i++ {
		nodes = append(nodes, fmt.Sprintf(`{"id":%d,"type":"Resize","inputs":[{"name":"image","type":"IMAGE","link":%[1]d}],"widgets_values":[64,64,%[1]d,"fixed"]}`, i))
		links = append(links, fmt.Sprintf(`[%d,%d,0,%[1]d,0,"IMAGE"]`, i, i-1))
	}
	nodes = append(nodes, fmt.Sprintf(`{"id":%d,"type":"SaveImage","inputs":[{"name":"images","type":"IMAGE","link":%[1]d}]}`, length+1))
	links = append(links, fmt.Sprintf(`[%d,%d,0,%[1]d,0,"IMAGE"]`, length+1, length))
	flow := []byte(`{"nodes":[` + strings.Join(nodes, ",") + `],"links":[` + strings.Join(links, ",") + `]}`)
	return func() {
		graph, err := convert(flow, info)
		if err != nil {
			t.Fatal(err)
		}
		form, err := templates.FormOf(flow, info)
		if err != nil {
			t.Fatal(err)
		}
		src := &source{draft: &takes.Draft{}, info: info, graph: graph, request: comfy.PromptRequest{ExtraData: withWorkflow(nil, flow).Bytes()}}
		src.fields, src.others = src.usable(form.Fields, graph), src.usable(form.Others, graph)
		src.completeFields()
		if width, _ := src.find("1", "width"); width.WidgetStep != 8 || len(src.seedGroups()) == 0 {
			t.Fatalf("the form has no seeds, or the wrong width: %+v", width)
		}
	}
}

func TestVariationsFormGrowsLinearly(t *testing.T) {
	small, large := testing.AllocsPerRun(1, variationsForm(t, 50)), testing.AllocsPerRun(1, variationsForm(t, 200))
	if large > 4.4*small {
		t.Errorf("four times as many nodes take %.1f times as many allocations (%.0f and %.0f)", large/small, small, large)
	}
}

func BenchmarkVariationsForm(b *testing.B) {
	for _, length := range []int{100, 300, 900, 2700} {
		b.Run(fmt.Sprint(length, " nodes"), func(b *testing.B) {
			build := variationsForm(b, length)
			b.ReportAllocs()
			for b.Loop() {
				build()
			}
		})
	}
}
