package workflow_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// A list is wrapped in random kinds of input, and must be found, read and replaced by its name in a prompt.
func TestListsAreFoundAtAnyDepth(t *testing.T) {
	r := rand.New(rand.NewPCG(50, 2))
	wrappers := []struct{ format, path string }{
		{`["COMFY_DYNAMICGROUP_V3", {"template": %s}]`, ".7"},
		{`["COMFY_DYNAMICCOMBO_V3", {"options": [{"key": "none"}, {"key": "a", "inputs": %s}]}]`, ""},
		{`["COMFY_DYNAMICSLOT_V3", {"inputs": %s}]`, ""},
		{`["COMFY_NEXT_V4", {"pages": [[%s]]}]`, ".0"},
	}
	for range 200 {
		name, input := "vae_name", []string{`[["a.pt"]]`, `["COMBO", {"options": ["a.pt"]}]`}[r.IntN(2)]
		for level := range r.IntN(5) {
			w, section := wrappers[r.IntN(len(wrappers))], []string{"required", "optional"}[r.IntN(2)]
			own, _, _ := strings.Cut(name, ".")
			input = fmt.Sprintf(w.format, fmt.Sprintf(`{%q: {"other": [["x"]], %q: %s}}`, section, own, input))
			name = fmt.Sprintf("level%d%s.%s", level, w.path, name)
		}
		top, _, _ := strings.Cut(name, ".")
		class := workflow.ParseClass("N", fmt.Appendf(nil, `{"input": {"required": {%q: %s}}}`, top, input))
		changed := class.MapOptions(func(in workflow.InputSpec) ([]json.RawMessage, bool) {
			return append(slices.Clone(in.Options), rawjson.Quote("b.pt")), workflow.Loads("N", in.Name) == "vae"
		})
		in, _ := changed.Input(name)
		if !slices.Equal(in.OptionNames(), []string{"a.pt", "b.pt"}) || in.Key != workflow.InputKey(name) ||
			len(workflow.NewObjectInfo(changed).Models()) != 2 || changed.Shape() != class.Shape() || len(changed.Raw) > len(class.Raw)+len(`,"b.pt"`) {
			t.Fatalf("%s of %s is %+v in %s", name, class.Raw, in, changed.Raw)
		}
	}
}

func TestChoicesMayDeclareTheSameName(t *testing.T) {
	class := workflow.ParseClass("N", []byte(`{"input": {"required": {"mode": ["COMFY_DYNAMICCOMBO_V3", {"options": [
		{"key": "a", "inputs": {"required": {"size": [["1"]], "file": [[], {"image_upload": true}]}}},
		{"key": "b", "inputs": {"required": {"size": [["2"]], "file": ["STRING"]}}}]}]}}}`))
	if in, _ := class.Joined(class).Input("mode.size"); !slices.Equal(in.OptionNames(), []string{"1", "2"}) {
		t.Errorf("mode.size offers %q", in.OptionNames())
	}
	if got := class.Takes("N", "mode.file"); got != workflow.Text {
		t.Errorf("mode.file is only a file for one choice, but takes %v", got)
	}
}
