package validation_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/validation"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/google/go-cmp/cmp"
)

const validateInfo = `{
 "Theirs": {"python_module":"custom_nodes.theirs","input":{"required":{"n":["INT",{"min":1,"max":10}],"mode":[["a","b"],{}],"image":["IMAGE"]}},"output":["WHATEVER"]},
 "Make": {"input":{"required":{"n":["INT",{"min":1,"max":10}],"f":["FLOAT",{}],"mode":[["a","b"],{}]},"optional":{"s":["STRING",{}]}},"output":["IMAGE"]},
 "Other": {"input":{"required":{}},"output":["AUDIO"]},
 "Load": {"input":{"required":{"image":[["x.png"],{"image_upload":true}]}},"output":["IMAGE"]},
 "Sound": {"input":{"required":{"audio":["COMBO",{"audio_upload":true,"options":[]}]}},"output":["STRING"]},
 "Grow": {"input":{"required":{"images":["COMFY_AUTOGROW_V3",{"template":{"input":{"required":{"image":["IMAGE",{}]}},"prefix":"image","min":1,"max":3}}]}},"output":["IMAGE"]},
 "Size": {"input":{"required":{"by":["COMFY_DYNAMICCOMBO_V3",{"options":[{"key":"factor","inputs":{"required":{"factor":["FLOAT",{"min":0.01,"max":8.0}]}}},{"key":"none","inputs":{"required":{}}}]}]}},"output":["IMAGE"]},
 "ModelAttentionBackend": {"input":{"required":{"attention":[["pytorch attention"],{}]}},"output":["IMAGE"]},
 "HeyGenImageToVideoNode": {"input":{"required":{"length":[["5"],{}]}},"output":["IMAGE"]},
 "Pass": {"input":{"required":{"image":["IMAGE"]}},"output":["IMAGE"]},
 "Save": {"input":{"required":{"images":["IMAGE"],"filename_prefix":["STRING",{}]}},"output":[],"output_node":true}
}`

func readGraph(t *testing.T, prompt string) *workflow.Graph {
	t.Helper()
	g, err := workflow.ParseGraph(json.RawMessage(prompt))
	if err != nil {
		t.Fatal(err)
	}
	return g
}

// validateResult writes what Check said, one line a fact.
func validateResult(t *testing.T, prompt string, opt validation.Options) string {
	t.Helper()
	info, err := workflow.ParseObjectInfo([]byte(validateInfo))
	if err != nil {
		t.Fatal(err)
	}
	outputs, nodes, refused := validation.Check(readGraph(t, prompt), info, opt)
	var lines []string
	if len(outputs) > 0 {
		lines = append(lines, "outputs "+strings.Join(outputs, " "))
	}
	if refused != nil {
		lines = append(lines, refused.Detail.Type+": "+refused.Error())
	}
	for id, e := range nodes {
		for _, d := range e.Errors {
			lines = append(lines, fmt.Sprintf("%s(%s) %s: %s -> %s", id, e.ClassType, d.Type, d.Details, strings.Join(e.DependentOutputs, " ")))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

func TestValidate(t *testing.T) {
	const save = `"9":{"class_type":"Save","inputs":{"images":["1",0],"filename_prefix":"x"}}`
	mine := func(name string) bool { return name == "mine.png" || name == "sub/é.png [output]" }
	for _, c := range []struct {
		name, prompt string
		opt          validation.Options
		want         string
	}{
		{name: "good", prompt: `{"1":{"class_type":"Make","inputs":{"n":3,"f":"1.5","mode":"b"}},` + save + `}`, want: "outputs 9"},
		{
			name: "empty", prompt: `{}`,
			want: "prompt_no_outputs: The workflow is empty: Add at least one node that saves or previews an image, then queue again.",
		},
		{
			name: "no class type", prompt: `{"7":{"inputs":{}}}`,
			want: "missing_node_type: Node 'ID #7' has no class_type. The workflow may be corrupted or a custom node is missing.: Node ID '#7'",
		},
		{
			name: "unknown class", prompt: `{"7":{"class_type":"What"}}`,
			want: "missing_node_type: Node 'What' not found. The custom node may not be installed.: Node ID '#7'",
		},
		{
			name: "unknown class that a server replaces", prompt: `{"7":{"class_type":"What","inputs":{}}}`,
			opt: validation.Options{Replaced: func(c string) bool { return c == "What" }}, want: "outputs 7",
		},
		{name: "no outputs", prompt: `{"1":{"class_type":"Make","inputs":{"n":3,"f":1,"mode":"b"}}}`, want: "prompt_no_outputs: Prompt has no outputs"},
		{
			name: "partial target that is no output", prompt: `{"1":{"class_type":"Make","inputs":{"n":3,"f":1,"mode":"b"}},` + save + `}`,
			opt: validation.Options{PartialTargets: []string{"1"}}, want: "prompt_no_outputs: Prompt has no outputs",
		},
		{
			name: "inner errors", prompt: `{"1":{"class_type":"Make","inputs":{"n":"x","f":null}},` + save + `}`,
			want: "1(Make) invalid_input_type: f, None, float() argument must be a string or a real number, not 'NoneType' -> 9\n1(Make) invalid_input_type: n, x, invalid literal for int() with base 10: 'x' -> 9\n1(Make) required_input_missing: mode -> 9\nprompt_outputs_failed_validation: Prompt outputs failed validation",
		},
		{
			name: "error of the output itself", prompt: `{"9":{"class_type":"Save","inputs":{"images":["1",0]}},"1":{"class_type":"Pass","inputs":{"image":"x"}}}`,
			want: "9(Save) required_input_missing: filename_prefix -> 9\nprompt_outputs_failed_validation: Prompt outputs failed validation: Required input is missing: filename_prefix",
		},
		{
			name: "one of two outputs", prompt: `{"1":{"class_type":"Make","inputs":{"n":3,"f":1,"mode":"b"}},` + save + `,"8":{"class_type":"Save","inputs":{}}}`,
			want: "8(Save) required_input_missing: filename_prefix -> 8\n8(Save) required_input_missing: images -> 8\noutputs 9",
		},
		{name: "unreachable nodes are not judged", prompt: `{"1":{"class_type":"Make","inputs":{"n":3,"f":1,"mode":"b"}},` + save + `,"5":{"class_type":"Make","inputs":{}}}`, want: "outputs 9"},
		{
			name: "dangling link", prompt: `{"9":{"class_type":"Save","inputs":{"images":["99",0],"filename_prefix":"x"}}}`,
			want: "9(Save) exception_during_validation: images: linked node '#99' is not in the prompt -> 9\nprompt_outputs_failed_validation: Prompt outputs failed validation: Exception when validating node: images: linked node '#99' is not in the prompt",
		},
		{
			name: "bad link", prompt: `{"9":{"class_type":"Save","inputs":{"images":["1"],"filename_prefix":"x"}}}`,
			want: "9(Save) bad_linked_input: images -> 9\nprompt_outputs_failed_validation: Prompt outputs failed validation: Bad linked input, must be a length-2 list of [node_id, slot_index]: images",
		},
		{
			name: "cycle", prompt: `{"1":{"class_type":"Pass","inputs":{"image":["2",0]}},"2":{"class_type":"Pass","inputs":{"image":["1",0]}},` + save + `}`,
			want: "1(Pass) dependency_cycle: 1 (Pass) -> 2 (Pass) -> 1 (Pass) -> 9\n2(Pass) dependency_cycle: 1 (Pass) -> 2 (Pass) -> 1 (Pass) -> 9\nprompt_outputs_failed_validation: Prompt outputs failed validation",
		},
		{
			name: "limits and lists", prompt: `{"1":{"class_type":"Make","inputs":{"n":99,"f":1,"mode":"zzz"}},` + save + `}`,
			want: "1(Make) value_bigger_than_max: n -> 9\n1(Make) value_not_in_list: mode: 'zzz' not in ['a', 'b'] -> 9\nprompt_outputs_failed_validation: Prompt outputs failed validation",
		},
		{
			name: "types of links", prompt: `{"1":{"class_type":"Other","inputs":{}},` + save + `}`,
			want: "9(Save) return_type_mismatch: images, received_type(AUDIO) mismatch input_type(IMAGE) -> 9\nprompt_outputs_failed_validation: Prompt outputs failed validation: Return type mismatch between linked nodes: images, received_type(AUDIO) mismatch input_type(IMAGE)",
		},
		{
			name: "an output that the node no longer has", prompt: `{"1":{"class_type":"Other","inputs":{}},"9":{"class_type":"Save","inputs":{"images":["1",4],"filename_prefix":"x"}}}`,
			want: "9(Save) exception_during_validation: images: node '#1' has no output 4 -> 9\nprompt_outputs_failed_validation: Prompt outputs failed validation: Exception when validating node: images: node '#1' has no output 4",
		},
		{
			name: "others' classes may have checks of their own", prompt: `{"1":{"class_type":"Theirs","inputs":{"n":99,"mode":"zzz","image":["4",7]}},"4":{"class_type":"Theirs","inputs":{"n":1,"mode":"","image":"x"}},` + save + `}`,
			want: "outputs 9",
		},
		{name: "an input that grows", prompt: `{"1":{"class_type":"Grow","inputs":{"images.image0":["4",0]}},"4":{"class_type":"Pass","inputs":{"image":0}},` + save + `}`, want: "outputs 9"},
		{
			name: "something is wrong behind an input that grows", prompt: `{"1":{"class_type":"Grow","inputs":{"images.image0":["4",0],"images.image1":["5",0]}},"4":{"class_type":"Other","inputs":{}},"5":{"class_type":"Load","inputs":{"image":"gone.png"}},` + save + `}`,
			opt:  validation.Options{FileExists: mine},
			want: "1(Grow) return_type_mismatch: images.image0, received_type(AUDIO) mismatch input_type(IMAGE) -> 9\n5(Load) custom_validation_failed: image - Invalid image file: gone.png -> 9\nprompt_outputs_failed_validation: Prompt outputs failed validation",
		},
		{
			name: "nothing is linked to an input that grows", prompt: `{"1":{"class_type":"Grow","inputs":{}},` + save + `}`,
			want: "1(Grow) required_input_missing: image0 -> 9\nprompt_outputs_failed_validation: Prompt outputs failed validation",
		},
		{name: "a choice that brings inputs", prompt: `{"1":{"class_type":"Size","inputs":{"by":"factor","by.factor":2}},` + save + `}`, want: "outputs 9"},
		{name: "a choice that brings none", prompt: `{"1":{"class_type":"Size","inputs":{"by":"none"}},` + save + `}`, want: "outputs 9"},
		{
			name: "a choice without the input that it brings", prompt: `{"1":{"class_type":"Size","inputs":{"by":"factor"}},` + save + `}`,
			want: "1(Size) required_input_missing: factor -> 9\nprompt_outputs_failed_validation: Prompt outputs failed validation",
		},
		{
			name: "what a newer machine takes", prompt: `{"1":{"class_type":"Make","inputs":{"n":99,"f":1,"mode":"newest"}},` + save + `}`, want: "outputs 9",
			opt: validation.Options{Forms: map[string][]*workflow.Class{"Make": {workflow.ParseClass("Make", json.RawMessage(`{"input":{"required":{"n":["INT",{"max":100}],"mode":[["newest"]]}},"output":["IMAGE"]}`))}}},
		},
		{name: "an attention backend that this machine lacks", prompt: `{"1":{"class_type":"ModelAttentionBackend","inputs":{"attention":"comfy kitchen attention"}},` + save + `}`, want: "outputs 9"},
		{name: "a class that accepts any value", prompt: `{"1":{"class_type":"HeyGenImageToVideoNode","inputs":{"length":"auto"}},` + save + `}`, want: "outputs 9"},
		{
			name: "that class still needs a value", prompt: `{"1":{"class_type":"HeyGenImageToVideoNode","inputs":{}},` + save + `}`,
			want: "1(HeyGenImageToVideoNode) required_input_missing: length -> 9\nprompt_outputs_failed_validation: Prompt outputs failed validation",
		},
		{name: "wrapped values", prompt: `{"1":{"class_type":"Make","inputs":{"n":{"__value__":3},"f":true,"mode":{"__value__":"b"}}},` + save + `}`, want: "outputs 9"},
		{name: "numbers as texts", prompt: `{"1":{"class_type":"Make","inputs":{"n":" 1_0 ","f":"nan","mode":"b"}},` + save + `}`, want: "outputs 9"},
		{name: "my file", prompt: `{"1":{"class_type":"Load","inputs":{"image":"mine.png"}},` + save + `}`, opt: validation.Options{FileExists: mine}, want: "outputs 9"},
		{name: "my output", prompt: `{"1":{"class_type":"Load","inputs":{"image":"sub/é.png [output]"}},` + save + `}`, opt: validation.Options{FileExists: mine}, want: "outputs 9"},
		{
			name: "a file that is only on the server", prompt: `{"1":{"class_type":"Load","inputs":{"image":"x.png"}},` + save + `}`, opt: validation.Options{FileExists: mine},
			want: "1(Load) custom_validation_failed: image - Invalid image file: x.png -> 9\nprompt_outputs_failed_validation: Prompt outputs failed validation",
		},
		{
			name: "a missing file among several", prompt: `{"9":{"class_type":"Save","inputs":{"images":["2",0],"filename_prefix":["1",0]}},"2":{"class_type":"Pass","inputs":{"image":0}},"1":{"class_type":"Sound","inputs":{"audio":{"__value__":["mine.png","gone.wav"]}}}}`, opt: validation.Options{FileExists: mine},
			want: "1(Sound) custom_validation_failed: audio - Invalid audio file: gone.wav -> 9\nprompt_outputs_failed_validation: Prompt outputs failed validation",
		},
	} {
		if diff := cmp.Diff(c.want, validateResult(t, c.prompt, c.opt)); diff != "" {
			t.Errorf("%s (-want +got)\n%s", c.name, diff)
		}
	}
}

func TestValidateErrorsCarryTheInput(t *testing.T) {
	info, err := workflow.ParseObjectInfo([]byte(validateInfo))
	if err != nil {
		t.Fatal(err)
	}
	_, _, refused := validation.Check(readGraph(t, `{"1":{"class_type":"Make","inputs":{"n":"x","f":1,"mode":"a"}},"9":{"class_type":"Save","inputs":{"images":["1",0],"filename_prefix":"x"}}}`), info, validation.Options{})
	want := `{"error":{"type":"prompt_outputs_failed_validation","message":"Prompt outputs failed validation","details":"","extra_info":{}},"node_errors":{"1":{"errors":[{"type":"invalid_input_type","message":"Failed to convert an input value to a INT value","details":"n, x, invalid literal for int() with base 10: 'x'","extra_info":{"input_name":"n","input_config":["INT",{"min":1,"max":10}],"received_value":"x"}}],"dependent_outputs":["9"],"class_type":"Make"}}}`
	if diff := cmp.Diff(want, string(refused.Encode())); diff != "" {
		t.Error(diff)
	}
}

// Many results of one long chain cost no more than their nodes, also when something is wrong in it.
func TestSharedNodesAreJudgedOnce(t *testing.T) {
	info, err := workflow.ParseObjectInfo([]byte(validateInfo))
	if err != nil {
		t.Fatal(err)
	}
	const many = workflow.MaxNodes / 2
	for _, file := range []string{"mine.png", "gone.png"} {
		var b strings.Builder
		fmt.Fprintf(&b, `{"0":{"class_type":"Load","inputs":{"image":%q}}`, file)
		for i := 1; i < many; i++ {
			fmt.Fprintf(&b, `,"%d":{"class_type":"Pass","inputs":{"image":["%d",0]}}`, i, i-1)
			fmt.Fprintf(&b, `,"s%d":{"class_type":"Save","inputs":{"images":["%d",0],"filename_prefix":"x"}}`, i, many-1)
		}
		asked := 0
		exists := func(name string) bool { asked++; return name == "mine.png" }
		outputs, nodes, _ := validation.Check(readGraph(t, b.String()+"}"), info, validation.Options{FileExists: exists})
		if good := file == "mine.png"; good != (len(outputs) == many-1) || good != (len(nodes) == 0) {
			t.Errorf("%s: %d outputs, %d nodes with errors", file, len(outputs), len(nodes))
		}
		if asked > 10 {
			t.Errorf("%s was looked for %d times", file, asked)
		}
	}
}
