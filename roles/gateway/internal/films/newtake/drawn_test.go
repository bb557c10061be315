package newtake

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// subgraph is a workflow with the top-level nodes and links given, and a subgraph "s" whose second
// input feeds the steps of its node 3.
func subgraph(inner, top string) string {
	return `{"definitions":{"subgraphs":[{"id":"s","inputs":[{"name":"cfg","type":"FLOAT"},{"name":"value","type":"INT"}],` +
		`"links":[{"id":1,"origin_id":-10,"origin_slot":1}],"nodes":[{"id":3,"inputs":[{"name":"steps","link":1}],` + inner + `}]}]},` + top + `}`
}

// In these workflows X is the 4 steps that must become 30. One without an X must be left out.
var drawings = map[string]struct{ node, flow string }{
	"plain":           {"3", `{"nodes":[{"id":3,"widgets_values":[18446744073709551615,"fixed",X,4.0]}]}`},
	"named":           {"3", `{"nodes":[{"id":3,"widgets_values":[1,4,X,4],"widgets_values_named":{"seed":1,"extra":4,"steps":X,"cfg":4}}]}`},
	"saved as object": {"3", `{"nodes":[{"id":3,"widgets_values":{"cfg":4,"steps":X}}]}`},
	"in a subgraph":   {"7:3", `{"definitions":{"subgraphs":[{"id":"s","nodes":[{"id":3,"widgets_values":[18446744073709551615,X,4]}]}]},"nodes":[{"id":7,"type":"s"}]}`},
	"promoted": {"7:3", subgraph(`"widgets_values":[18446744073709551615,X,4]`,
		`"nodes":[{"id":7,"type":"s","widgets_values":[4,X],"widgets_values_named":{"cfg":4,"value":X}}]`)},
	"promoted over an outdated value": {"7:3", subgraph(`"widgets_values":[1,20,4]`, `"nodes":[{"id":7,"type":"s","widgets_values":[4,X]}]`)},
	"promoted by an older frontend": {"7:3", subgraph(`"widgets_values":[1,20,4]`,
		`"nodes":[{"id":7,"type":"s","properties":{"proxyWidgets":[["-1","value"],["3","control_after_generate"],["-1","cfg"]]},"widgets_values":[X,null,4]}]`)},
	"promoted after an input that has no widget": {"7:3", `{"definitions":{"subgraphs":[{"id":"s","inputs":[{"name":"text","type":"STRING"},{"name":"value","type":"INT"}],` +
		`"links":[{"id":1,"origin_id":-10,"origin_slot":1}],"nodes":[{"id":3,"inputs":[{"name":"steps","widget":{},"link":1}],"widgets_values":[1,20,4]}]}]},` +
		`"nodes":[{"id":7,"type":"s","widgets_values":[X]}]}`},
	"promoted in a repaired template": {"7:3", subgraph(`"widgets_values":[1,20,4]`,
		`"nodes":[{"id":7,"type":"s","properties":{"proxyWidgets":[["-1","(unused)"],["-1","(unused)"],["3","seed"],["-1","value"],["-1","cfg"]]},"widgets_values":[4,X]}]`)},
	"promoted without a value": {"7:3", subgraph(`"widgets_values":[18446744073709551615,X,4]`, `"nodes":[{"id":7,"type":"s"}]`)},
	"promoted in one of two instances": {"7:3", subgraph(`"widgets_values":[18446744073709551615,4,4]`,
		`"nodes":[{"id":7,"type":"s","widgets_values":[4,X]},{"id":8,"type":"s","widgets_values":[4,4]}]`)},
	"two instances without values": {"7:3", subgraph(`"widgets_values":[18446744073709551615,4,4]`, `"nodes":[{"id":7,"type":"s"},{"id":8,"type":"s"}]`)},
	"promoted with another value":  {"7:3", subgraph(`"widgets_values":[18446744073709551615,4,4]`, `"nodes":[{"id":7,"type":"s","widgets_values":[4,5]}]`)},
	"from a primitive through a reroute": {"7:3", subgraph(`"widgets_values":[1,20,4]`,
		`"links":[[5,2,0,7,1],[6,1,0,2,0]],"nodes":[{"id":1,"type":"PrimitiveNode","widgets_values":[X,"fixed"]},`+
			`{"id":2,"type":"Reroute","inputs":[{"name":"","link":6}]},{"id":7,"type":"s","inputs":[{"name":"value","link":5}],"widgets_values":[4,9]}]`)},
	"shown outside by an older frontend": {"7:3", `{"definitions":{"subgraphs":[{"id":"s","nodes":[{"id":3,"widgets_values":[18446744073709551615,X,4]}]}]},` +
		`"nodes":[{"id":7,"type":"s","properties":{"proxyWidgets":[["3","steps"]]},"widgets_values":[X]}]}`},
	"behind a muted node": {"3", `{"links":[[1,2,0,3,0]],"nodes":[{"id":2,"mode":2,"widgets_values":[4]},{"id":3,"inputs":[{"name":"steps","link":1}],"widgets_values":[18446744073709551615,X,4]}]}`},
	"reroute loop":        {"3", `{"links":[[1,2,0,3,0]],"nodes":[{"id":2,"type":"Reroute","inputs":[{"name":"","link":1}]},{"id":3,"inputs":[{"name":"steps","link":1}],"widgets_values":[18446744073709551615,4,4]}]}`},
	"two could be it":     {"3", `{"nodes":[{"id":3,"widgets_values":[18446744073709551615,4,4,4]}]}`},
	"wired":               {"3", `{"nodes":[{"id":3,"inputs":[{"name":"steps","link":1}],"widgets_values":[18446744073709551615,4,4]}]}`},
	"not there":           {"3", `{"nodes":[{"id":[]},null]}`},
}

func extraWith(flow string) json.RawMessage {
	return []byte(`{"extra_pnginfo":{"workflow":` + flow + `}}`)
}

func moreSteps(node, flow string) json.RawMessage {
	g, err := workflow.ParseGraph([]byte(`{"` + node + `":{"class_type":"KSampler","inputs":{"seed":18446744073709551615,"steps":4,"cfg":4}}}`))
	if err != nil {
		return nil
	}
	edits, err := editsOf(settingsOf(g, nil, nil), []setting{{Node: node, Input: "steps", Value: []byte("30")}})
	if err != nil {
		return nil
	}
	extra := extraWith(strings.ReplaceAll(flow, "X", "4"))
	extra, err = drawingOf(extra, g).apply(edits, g, extra)
	if err != nil {
		return nil
	}
	return extra
}

func TestWorkflowOfADailyNeverShowsTheDraftsValues(t *testing.T) {
	for name, c := range drawings {
		want := ""
		if strings.Contains(c.flow, "X") {
			want = strings.ReplaceAll(c.flow, "X", "30")
		}
		if got := moreSteps(c.node, c.flow); got == nil || string(comfy.Workflow(got)) != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

func TestInputsOfOneWidgetAreOneSetting(t *testing.T) {
	const prompt = `{"7:1":{"class_type":"Latent","inputs":{"width":W}},"7:2":{"class_type":"Scheduler","inputs":{"width":W}},"8":{"class_type":"Latent","inputs":{"width":64}}}`
	const flow = `{"definitions":{"subgraphs":[{"id":"s","inputs":[{"name":"w","type":"INT"}],` +
		`"links":[{"id":1,"origin_id":-10,"origin_slot":0},{"id":2,"origin_id":-10,"origin_slot":0}],` +
		`"nodes":[{"id":1,"inputs":[{"name":"width","link":1}],"widgets_values":[W]},{"id":2,"inputs":[{"name":"width","link":2}],"widgets_values":[W]}]}]},` +
		`"nodes":[{"id":7,"type":"s","widgets_values":[W]},{"id":8,"widgets_values":[64]}]}`
	g, err := workflow.ParseGraph([]byte(strings.ReplaceAll(prompt, "W", "64")))
	if err != nil {
		t.Fatal(err)
	}
	extra := extraWith(strings.ReplaceAll(flow, "W", "64"))
	d, all := drawingOf(extra, g), settingsOf(g, nil, nil)
	if offered := onePerWidget(settingsOf(g, nil, nil), d); len(offered) != 2 || offered[0].Node != "7:1" || offered[1].Node != "8" {
		t.Errorf("offered settings = %+v, want those of nodes 7:1 and 8", offered)
	}
	extra, err = d.apply([]edit{{all[1], []byte("128")}}, g, extra)
	if err != nil {
		t.Fatal(err)
	}
	if string(g.Bytes()) != strings.ReplaceAll(prompt, "W", "128") || string(comfy.Workflow(extra)) != strings.ReplaceAll(flow, "W", "128") {
		t.Errorf("got prompt %s\nand %s", g.Bytes(), extra)
	}
	if _, err := d.apply([]edit{{all[0], []byte("128")}, {all[1], []byte("256")}}, g, extra); err == nil {
		t.Error("one widget accepted two values")
	}
}

func TestMainSettingsAreThoseThatTheTakeUses(t *testing.T) {
	g, err := workflow.ParseGraph([]byte(`{
		"audio":{"class_type":"LTXVEmptyLatentAudio","inputs":{"frames_number":["frames",1],"frame_rate":["rate",0]}},
		"seconds":{"class_type":"PrimitiveInt","inputs":{"value":5}},
		"rate":{"class_type":"PrimitiveInt","inputs":{"value":24}},
		"frames":{"class_type":"ComfyMathExpression","inputs":{"expression":"a * b + 1","values.a":["seconds",0],"values.b":["rate",0]}},
		"width":{"class_type":"PrimitiveInt","inputs":{"value":1280}},
		"half":{"class_type":"ComfyMathExpression","inputs":{"expression":"a/2","values.a":["width",0]}},
		"latent":{"class_type":"EmptyLTXVLatentVideo","inputs":{"width":["half",1],"height":360,"length":["frames",1],"audio":["audio",0]}},
		"fast":{"class_type":"PrimitiveInt","inputs":{"value":4}},
		"slow":{"class_type":"PrimitiveInt","inputs":{"value":20}},
		"steps":{"class_type":"ComfySwitchNode","inputs":{"switch":false,"on_true":["fast",0],"on_false":["slow",0]}},
		"number":{"class_type":"PrimitiveInt","inputs":{"value":7}},
		"seed":{"class_type":"ComfySwitchNode","inputs":{"switch":true,"on_true":["number",0],"on_false":["number",0]}},
		"sampler":{"class_type":"KSampler","inputs":{"seed":["seed",0],"steps":["steps",0],"latent_image":["latent",0]}},
		"other":{"class_type":"KSampler","inputs":{"steps":50}}}`))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, s := range settingsOf(g, []string{"sampler"}, nil) {
		got = append(got, fmt.Sprintf("%s=%s/%t", s.Name, s.Value, s.Main))
	}
	const want = "steps=20/true width=1280/true height=360/true duration=5/true frame_rate=24/false value=4/false steps=50/false"
	if strings.Join(got, " ") != want {
		t.Errorf("settings = %s\nwant %s", got, want)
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
