package saved_test

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

func exactClasses(t testing.TB) *workflow.ObjectInfo {
	t.Helper()
	info, err := workflow.ParseObjectInfo([]byte(`{
		"Text": {"input": {"required": {"text": ["STRING", {"dynamicPrompts": true}]}}},
		"Plain": {"input": {"required": {"text": ["STRING"]}}},
		"Sample": {"input": {"required": {"seed": ["INT", {"min": 0, "max": 18446744073709551615}], "length": ["INT", {"default": 9, "min": 1, "max": 100, "step": 8}],
			"cfg": ["FLOAT", {"default": 1.5, "step": 0.1}], "bits": [[8, 10]], "tiled": ["BOOLEAN", {"default": false}]}}},
		"Load": {"input": {"required": {"image": [["a.png"], {"image_upload": true}]}}},
		"Save": {"input": {"required": {"filename_prefix": ["STRING"], "images": ["IMAGE"]}}},
		"Blend": {"input": {"required": {"amount": ["INT", {"default": 1}], "mask": ["MASK"], "first": ["IMAGE"], "second": ["IMAGE"]}}},
		"Resize": {"input": {"required": {"size": ["COMFY_DYNAMICCOMBO_V3", {"options": [{"key": "same"}, {"key": "by", "inputs": {"required": {"times": ["FLOAT"]}}}]}]}}},
		"Forced": {"input": {"required": {"a": ["INT", {"forceInput": true}], "b": ["STRING"]}}},
		"Curve": {"input": {"required": {"curve": ["CURVE"]}}},
		"Remote": {"input": {"required": {"file": ["COMBO", {"remote": {"route": "/files"}}]}}},
		"CustomCombo": {"input": {"required": {"choice": ["COMBO", {"options": []}]}}},
		"Size": {"input": {"required": {"view": ["RESOLUTION_PREVIEW", {"socketless": true}], "multiple": ["INT", {"default": 8}]}}},
		"ImageCompare": {"input": {"required": {"view": ["IMAGECOMPARE", {"socketless": true}]}}},
		"Light": {"input": {"required": {"lights": ["LIGHT_INFO_PREVIEW"]}}},
		"Packed": {"python_module": "custom_nodes.pack"}}`))
	if err != nil {
		t.Fatal(err)
	}
	return info
}

// flow returns a workflow with these nodes, links and subgraphs.
func flow(nodes, links string, subgraphs ...string) []byte {
	return []byte(`{"nodes":[` + nodes + `],"links":[` + links + `],"definitions":{"subgraphs":[` + strings.Join(subgraphs, ",") + `]}}`)
}

func single(class, values string) []byte {
	return flow(`{"id":1,"type":"`+class+`","widgets_values":`+values+`}`, "")
}

// sent returns the inputs of ExactPrompt's nodes with single quotes, or its error.
func sent(raw []byte, info *workflow.ObjectInfo) string {
	nodes, err := saved.ExactPrompt(raw, info)
	if err != nil {
		return err.Error()
	}
	inputs := map[string]any{}
	for id, n := range nodes {
		inputs[id] = n.Inputs
	}
	text, _ := json.Marshal(inputs)
	return strings.ReplaceAll(string(text), `"`, "'")
}

// Subgraphs with a Text node: its text is a field of the first, and isn't linked in the second.
const (
	withField = `{"id":"field","inputs":[{"name":"text","type":"STRING"}],"links":[{"id":9,"origin_id":-10,"origin_slot":0,"target_id":5}],
		"nodes":[{"id":5,"type":"Text","inputs":[{"name":"text","widget":{"name":"text"},"link":9}],"widgets_values":["inner // note"]}]}`
	withoutField = `{"id":"closed","nodes":[{"id":5,"type":"Text","widgets_values":["inner // note"]}]}`
)

func primitive(value, class, input string) []byte {
	return flow(`{"id":2,"type":"PrimitiveNode","widgets_values":[`+value+`]},{"id":1,"type":"`+class+`","inputs":[{"name":"`+input+`","link":1}],"widgets_values":[]}`, `[1,2,0,1,0]`)
}

// gainedAnInput was saved before its node had "cfg".
var gainedAnInput = single("Sample", `[7, "randomize", 17, 10], "widgets_values_named": {"seed": 7, "fixed": "randomize", "control_after_generate#1": "fixed", "length": 17, "bits": 10}`)

func TestEditingANodeThatGainedAnInputKeepsItsOtherValues(t *testing.T) {
	edited, err := saved.WithValues(gainedAnInput, exactClasses(t), []saved.Value{{Node: "1", Widget: "length", Value: "25"}})
	if want := single("Sample", `[7,"randomize",25,1.5,10,false]`); err != nil || !bytes.Equal(edited, want) {
		t.Errorf("got %s, %v; want %s", edited, err, want)
	}
}

func TestExactPromptDoesWhatThePageDoes(t *testing.T) {
	info := exactClasses(t)
	for name, tt := range map[string]struct {
		raw  []byte
		want string
	}{
		"comments and braces":         {single("Text", `["a /* b */{c} \\{d\\} | e // f\ng"]`), `{'1':{'text':'a c {d} | e \ng'}}`},
		"nested and unclosed choices": {single("Text", `["{{a|a}|a} {b|b"]`), `{'1':{'text':'a b'}}`},
		"plain text":                  {single("Plain", `["{a|b} // c"]`), `{'1':{'text':'{a|b} // c'}}`},
		"large seed and defaults":     {single("Sample", `[1234567890123456789, "randomize"]`), `{'1':{'bits':8,'cfg':1.5,'length':9,'seed':1234567890123456800,'tiled':false}}`},
		"upload button":               {single("Load", `["b.png", "image"]`), `{'1':{'image':'b.png'}}`},
		"a preview has no value":      {single("Size", `[32]`), `{'1':{'multiple':32}}`},
		"a comparison isn't restored": {single("ImageCompare", `[{"before": "a.png"}]`), `{'1':{'view':{'__value__':['','']}}}`},
		"a custom list's stale index": {single("CustomCombo", `["b", 0, "a", "b", ""]`), `{'1':{'choice':'b','index':1,'option1':'a','option2':'b','option3':''}}`},
		"names beat positions":        {gainedAnInput, `{'1':{'bits':10,'cfg':1.5,'length':17,'seed':7,'tiled':false}}`},
		"the server's patterns":       {single("Save", `["%year%/%width%"]`), `{'1':{'filename_prefix':'%year%/%width%'}}`},
		"primitive text is expanded":  {primitive(`"{a}"`, "Text", "text"), `{'1':{'text':'a'}}`},
		"a field isn't expanded":      {flow(`{"id":1,"type":"field","widgets_values":["{a|b}"]}`, "", withField), `{'1:5':{'text':'{a|b}'}}`},
		"a field without a value":     {flow(`{"id":1,"type":"field"}`, "", withField), `{'1:5':{'text':'inner // note'}}`},
		"an inner text is expanded":   {flow(`{"id":1,"type":"closed"}`, "", withoutField), `{'1:5':{'text':'inner '}}`},
		"a promoted text isn't":       {flow(`{"id":1,"type":"closed","properties":{"proxyWidgets":[["5","text"]]}}`, "", withoutField), `{'1:5':{'text':'inner // note'}}`},
		"a field linked to a muted node": {
			flow(`{"id":2,"type":"Packed","mode":2},{"id":1,"type":"field","inputs":[{"name":"text","link":1}],"widgets_values":["outer"]}`, `[1,2,0,1,0]`, withField),
			`{'1:5':{'text':'inner '}}`,
		},
		"bypass follows the definition's order": {
			flow(`{"id":1,"type":"Load"},{"id":2,"type":"Load"},
				{"id":3,"type":"Blend","mode":4,"inputs":[{"name":"second","type":"IMAGE","link":2},{"name":"first","type":"IMAGE","link":1}],"outputs":[{"type":"IMAGE"}]},
				{"id":4,"type":"Save","inputs":[{"name":"images","type":"IMAGE,MASK","link":3}]}`, `[1,1,0,3,1],[2,2,0,3,0],[3,3,0,4,0]`),
			`{'1':{'image':'a.png'},'2':{'image':'a.png'},'4':{'filename_prefix':'','images':['1',0]}}`,
		},
	} {
		if got := sent(tt.raw, info); got != tt.want {
			t.Errorf("%s: got %s, want %s", name, got, tt.want)
		}
	}
}

func TestPromptPutsNoTextIntoNumberFields(t *testing.T) {
	raw := single("Sample", `["auto", "fixed", "standard", "2.5"]`)
	nodes, err := saved.Prompt(raw, exactClasses(t))
	got, _ := json.Marshal(nodes["1"].Inputs)
	if want := `{"bits":8,"cfg":"2.5","length":9,"tiled":false}`; err != nil || string(got) != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}

func TestCustomComboOffersItsOptions(t *testing.T) {
	controls, err := saved.Controls(single("CustomCombo", `["b", 1, "a", "b", ""]`), exactClasses(t))
	if err != nil || len(controls) != 1 || strings.Join(controls[0].Choices, ",") != "a,b" {
		t.Errorf("got %+v, %v", controls, err)
	}
}

func TestExactPromptDeclinesWhatIsUncertain(t *testing.T) {
	info := exactClasses(t)
	sampleFrom := func(value, input string) []byte {
		return bytes.Replace(primitive(value, "Sample", input), []byte(`"widgets_values":[]`), []byte(`"widgets_values":[7]`), 1)
	}
	const text = `{"id":1,"type":"Plain"}`
	for reason, workflows := range map[string][][]byte{
		"from a node pack": {single("Packed", `[]`), flow(text+`,{"id":2,"type":"SetNode"}`, "")},
		"isn't installed":  {flow(text+`,{"id":2,"type":"Unlinked"}`, "")},
		"has controls":     {single("Curve", `[]`), single("Remote", `["a"]`), single("CustomCombo", `["a"]`), single("CustomCombo", `["a", "a", ""]`), single("Light", `[]`)},
		"no usable value": {
			single("Sample", `["7"]`), single("Plain", `[null]`), single("Resize", `["gone"]`), single("CustomCombo", `["c", 0, "a", ""]`),
			flow(`{"id":1,"type":"field","widgets_values":[null]}`, "", withField),
		},
		"saved with other settings": {
			single("Plain", `["a"], "widgets_values_named": {"text": "a", "added": "b"}`),
			single("Plain", `["a", "b"]`), single("Plain", `{"text": "a"}`), single("Sample", `[7, 9]`), single("Blend", `[7, "fixed"]`), single("Forced", `["a", null]`),
			flow(`{"id":1,"type":"field"}`, "", strings.Replace(withField, `"type":"Text"`, `"type":"Load"`, 1)),
		},
		"file name that the browser fills in": {single("Save", `["%date:yyyy%"]`), single("Save", `["a%Sample.seed%"]`)},
		"rounds the value":                    {sampleFrom("10", "length"), sampleFrom("1.25", "cfg")},
		"isn't linked directly":               {primitive(`"a"`, "Reroute", "")},
		"value the browser decides": {
			primitive("", "Plain", "text"), bytes.Replace(primitive(`"a"`, "Plain", "text"), []byte(`"id":2`), []byte(`"id":2,"mode":2`), 1),
			bytes.Replace(primitive(`"%date:yy%"`, "Plain", "text"), []byte(`"id":2`), []byte(`"id":2,"properties":{"Run widget replace on values":true}`), 1),
		},
		"damaged link":                {flow(text, `[1,7,0,1,0]`), flow(`{"id":1,"type":"Plain","inputs":[{"name":"text","link":1}]},{"id":2,"type":"Plain"}`, `[1,1,0,2,0]`)},
		"same number":                 {flow(text+","+text, "")},
		"only the browser can expand": {single("Text", `["`+strings.Repeat("{", 100)+`"]`)},
		"disabled subgraph inside":    {flow(text+`,{"id":2,"type":"outer"}`, "", `{"id":"outer","nodes":[{"id":3,"type":"closed","mode":4}]}`, withoutField)},
		"differs between versions":    {flow(`{"id":1,"type":"closed","properties":{"proxyWidgets":[["5","text"]]},"widgets_values":["outer"]}`, "", withoutField)},
		"must be checked":             {flow(`{"id":1,"type":"field","widgets_values":[7]}`, "", withField)},
		"no nodes":                    {flow("", ""), []byte(`{"1":{"class_type":"Plain"}}`)},
	} {
		for _, raw := range workflows {
			if got := sent(raw, info); !strings.Contains(got, reason) {
				t.Errorf("%s\ngot %s, want %q", raw, got, reason)
			}
		}
	}
}
