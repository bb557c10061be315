package saved_test

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

const sample = `{"nodes":[
	{"id":1,"type":"Draw","widgets_values":[7,"randomize","by",2.5]},
	{"id":2,"type":"Draw","mode":4,"inputs":[{"name":"mask","type":"MASK"},{"name":"image","type":"IMAGE","link":1}]},
	{"id":3,"type":"Reroute","inputs":[{"type":"*","link":2}]},
	{"id":4,"type":"sub","inputs":[{"name":"in","link":3}],"properties":{"proxyWidgets":[["1","control"],["-1","n"]]},"widgets_values":[null,18446744073709551615]},
	{"id":5,"type":"Unknown","inputs":[{"name":"a","link":4},{"name":"b","link":5}]},{"id":6,"type":"Draw","mode":2},{"id":7,"type":"Note"}],
	"links":[[1,1,0,2,1,"IMAGE"],[2,2,0,3,0,"*"],[3,3,0,4,0,"IMAGE"],[4,4,0,5,0,"IMAGE"],[5,6,0,5,1,"IMAGE"]],
	"definitions":{"subgraphs":[{"id":"sub","inputs":[{"name":"in"},{"name":"n"}],
	"nodes":[{"id":1,"type":"Draw","inputs":[{"name":"image","type":"IMAGE","link":1},{"name":"seed","link":2}],"widgets_values":[0,"fixed"]}],
	"links":[{"id":1,"origin_id":-10,"origin_slot":0},{"id":2,"origin_id":-10,"origin_slot":1},{"id":3,"origin_id":1,"origin_slot":0,"target_id":-20,"target_slot":0}]}]}}`

func classes() *workflow.ObjectInfo {
	return workflow.NewObjectInfo(workflow.ParseClass("Draw", []byte(`{"input":{"required":{"image":["IMAGE"],"seed":["INT"],
		"size":["COMFY_DYNAMICCOMBO_V3",{"options":[{"key":"same"},{"key":"by","inputs":{"required":{"times":["FLOAT"]}}}]}]}}}`)))
}

func TestPrompt(t *testing.T) {
	const want = `{"1":{"class_type":"Draw","inputs":{"seed":7,"size":"by","size.times":2.5}},` +
		`"4:1":{"class_type":"Draw","inputs":{"image":["1",0],"seed":18446744073709551615,"size":"same"}},"5":{"class_type":"Unknown","inputs":{"a":["4:1",0]}}}`
	nodes, err := saved.Prompt([]byte(sample), classes())
	if got, _ := json.Marshal(nodes); err != nil || string(got) != want {
		t.Errorf("got %s, %v", got, err)
	}
	for _, loop := range [][2]string{{"[2,2,0,3", "[2,3,0,3"}, {`"type":"Draw","inputs":[{"name":"image"`, `"type":"sub","inputs":[{"name":"image"`}} {
		if _, err := saved.Prompt([]byte(strings.Replace(sample, loop[0], loop[1], 1)), classes()); err == nil {
			t.Errorf("no loop is seen in %s", loop[1])
		}
	}
}

func TestIDsAndSlotsMayHaveADecimalPoint(t *testing.T) {
	scripted := strings.NewReplacer(`"id":4,`, `"id":4.0,`, "-10,", "-10.0,", `"origin_slot":1`, `"origin_slot":1.0`, `"link":3`, `"link":3e0`).Replace(sample)
	want, _ := saved.Prompt([]byte(sample), classes())
	if got, err := saved.Prompt([]byte(scripted), classes()); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}

func FuzzPrompt(f *testing.F) {
	f.Add([]byte(sample))
	info := classes()
	f.Fuzz(func(t *testing.T, raw []byte) {
		nodes, _ := saved.Prompt(raw, info)
		if _, err := json.Marshal(nodes); err != nil {
			t.Fatal(err)
		}
	})
}

// facts are all inputs that classes know. Wires name a class: pages give nodes in subgraphs new ids.
func facts(nodes map[string]saved.Node, info *workflow.ObjectInfo) (out []string) {
	for _, n := range nodes {
		class, _ := info.Class(n.Class)
		for name, raw := range n.Inputs {
			var v any
			_ = json.Unmarshal(raw, &v)
			if l := workflow.ParseLink(raw); l != nil {
				v = fmt.Sprint("<", nodes[l.Node].Class, l.Slot)
			}
			if _, known := class.Input(strings.Split(name, ".")[0]); known {
				out = append(out, fmt.Sprintf("%s.%s=%v", n.Class, name, v))
			}
		}
	}
	slices.Sort(out)
	return out
}
