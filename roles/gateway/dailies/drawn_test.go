package dailies

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// In these workflows X is the 4 steps that must become 30. One without an X must be left out.
var drawings = map[string]struct{ node, flow string }{
	"plain":           {"3", `{"nodes":[{"id":3,"widgets_values":[18446744073709551615,"fixed",X,4.0]}]}`},
	"in a subgraph":   {"7:3", `{"definitions":{"subgraphs":[{"id":"s","nodes":[{"id":3,"widgets_values":[18446744073709551615,X,4]}]}]},"nodes":[{"id":7,"type":"s"}]}`},
	"used twice":      {"7:3", `{"definitions":{"subgraphs":[{"id":"s","nodes":[{"id":3,"widgets_values":[18446744073709551615,4,4]}]}]},"nodes":[{"id":7,"type":"s"},{"id":8,"type":"s"}]}`},
	"set outside":     {"7:3", `{"definitions":{"subgraphs":[{"id":"s","nodes":[{"id":3,"widgets_values":[18446744073709551615,4,4]}]}]},"nodes":[{"id":7,"type":"s","widgets_values":[4]}]}`},
	"two could be it": {"3", `{"nodes":[{"id":3,"widgets_values":[18446744073709551615,4,4,4]}]}`},
	"wired":           {"3", `{"nodes":[{"id":3,"inputs":[{"name":"steps","link":1}],"widgets_values":[18446744073709551615,4,4]}]}`},
	"not there":       {"3", `{"nodes":[{"id":[]},null]}`},
}

func moreSteps(node, flow string) json.RawMessage {
	g, err := workflow.ParseGraph([]byte(`{"` + node + `":{"class_type":"KSampler","inputs":{"seed":18446744073709551615,"steps":4,"cfg":4}}}`))
	if err != nil {
		return nil
	}
	edits, err := editsOf(settingsOf(g, nil), []setting{{Node: node, Input: "steps", Value: []byte("30")}})
	if err != nil {
		return nil
	}
	return redrawn([]byte(`{"extra_pnginfo":{"workflow":`+strings.Replace(flow, "X", "4", 1)+`}}`), g, edits)
}

func TestWorkflowOfADailyNeverShowsTheDraftsValues(t *testing.T) {
	for name, c := range drawings {
		want := ""
		if strings.Contains(c.flow, "X") {
			want = strings.Replace(c.flow, "X", "30", 1)
		}
		if got := moreSteps(c.node, c.flow); got == nil || string(comfy.Workflow(got)) != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

func FuzzRedrawn(f *testing.F) {
	for _, c := range drawings {
		f.Add(c.node, c.flow)
	}
	f.Fuzz(func(t *testing.T, node, flow string) {
		if got := moreSteps(node, flow); got != nil && !json.Valid(got) {
			t.Errorf("no JSON: %s", got)
		}
	})
}
