package workspace

import (
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

func TestATestJobAcceptsNewRequiredInputs(t *testing.T) {
	info, err := workflow.ParseObjectInfo([]byte(`{"SaveVideo": {"output": [], "input": {
		"required": {"prefix": ["STRING", {"default": "video"}], "crf": ["INT", {"default": 23}], "range": [["tv", "full"]]},
		"optional": {"audio_rate": ["INT", {"default": 1}]}}}}`))
	if err != nil {
		t.Fatal(err)
	}
	graph, err := testGraph{"1": {"SaveVideo", values{"prefix": "mine"}}}.complete(info)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := string(graph.Bytes()), `{"1":{"class_type":"SaveVideo","inputs":{"crf":23,"prefix":"mine","range":"tv"}}}`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
