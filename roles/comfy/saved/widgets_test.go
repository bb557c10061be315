package saved_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

func TestRowsAndUnknownInputsKeepTheirValues(t *testing.T) {
	const declined = "can't match the saved values of node 1"
	for _, tt := range []struct{ kind, values, want string }{
		{workflow.TypeGroup, `[5, 2, "a", 7, "fixed", "b", 8, "fixed", 9]`, `{"first":5,"last":9,"x.0.name":"a","x.0.seed":7,"x.1.name":"b","x.1.seed":8}`},
		{workflow.TypeGroup, `[5, 0, 9]`, `{"first":5,"last":9}`},
		{workflow.TypeGroup, `[5, 2, "a", 7]`, declined},
		{workflow.TypeGroup, `[5, "a", 7, 9]`, declined},
		{workflow.TypeGroup, `[5, 1000000000]`, declined},
		{"COMFY_NEXT_V4", `[5, "a", [1], 9], "widgets_values_named": {"first": 5, "x": "a", "x.y": [1], "last": 9}`, `{"first":5,"last":9,"x":"a","x.y":{"__value__":[1]}}`},
		{"COMFY_NEXT_V4", `[5, "a", 9]`, declined},
		{"COMFY_SOCKET", `[5, 9]`, `{"first":5,"last":9}`},
	} {
		class := workflow.ParseClass("N", []byte(`{"input": {"required": {"first": ["INT"],
			"x": ["`+tt.kind+`", {"template": {"required": {"name": [["a", "b"]]}, "optional": {"seed": ["INT"]}}}], "last": ["INT"]}}}`))
		nodes, err := saved.Prompt([]byte(`{"nodes": [{"id": 1, "type": "N", "widgets_values": `+tt.values+`}]}`), workflow.NewObjectInfo(class))
		got, _ := json.Marshal(nodes["1"].Inputs)
		if err != nil {
			got = []byte(err.Error())
		}
		if !strings.HasPrefix(string(got), tt.want) {
			t.Errorf("%s %s: got %s, want %s", tt.kind, tt.values, got, tt.want)
		}
	}
}
