package saved_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
)

func TestWithValuesEntersValuesAsAPageDoes(t *testing.T) {
	info := exactClasses(t)
	for _, tt := range []struct{ widget, value, want string }{
		{"seed", "9007199254740991", `'seed':9007199254740991`},
		{"seed", "9007199254740993", `'seed':9007199254740992`},
		{"seed", "18446744073709551615", `'seed':18446744073709550000`},
		{"seed", "1e30", "must be at most 18446744073709551615"},
		{"seed", "-1", "must be at least 0"},
		{"seed", "1.5", "must be a whole number"},
		{"length", " 20 ", `'length':17`},
		{"length", "100", `'length':97`},
		{"cfg", "2.25", `'cfg':2.25`},
		{"cfg", "NaN", "must be a number"},
		{"bits", "10", `'bits':10`},
		{"tiled", "true", `'tiled':true`},
		{"tiled", "yes", "must be true or false"},
		{"steps", "1", "has no setting"},
	} {
		raw, err := saved.WithValues(single("Sample", `[7]`), info, []saved.Value{{Node: "1", Widget: tt.widget, Value: tt.value}})
		got := sent(raw, info)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, tt.want) {
			t.Errorf("%s = %q: got %s, want %s", tt.widget, tt.value, got, tt.want)
		}
	}
	if _, err := saved.WithValues(single("Resize", `["same"]`), info, []saved.Value{{Node: "1", Widget: "size", Value: "by"}}); err == nil {
		t.Error("a list that brings other widgets was changed")
	}
}

func TestWithValuesSettlesChoices(t *testing.T) {
	info, seen := exactClasses(t), map[string]bool{}
	for seed := range 40 {
		raw := flow(`{"id":1,"type":"Text","widgets_values":["{red|blue} \\{car\\}"]},{"id":2,"type":"Sample","widgets_values":[0]}`, "")
		raw, err := saved.WithValues(raw, info, []saved.Value{{Node: "2", Widget: "seed", Value: strconv.Itoa(seed)}})
		if err != nil || bytes.Contains(raw, []byte("|")) {
			t.Fatalf("got %s, %v", raw, err)
		}
		nodes, _ := saved.ExactPrompt(raw, info)
		seen[rawjson.Scalar(nodes["1"].Inputs["text"])] = true
	}
	if want := map[string]bool{"red {car}": true, "blue {car}": true}; !reflect.DeepEqual(seen, want) {
		t.Errorf("got %v", seen)
	}
}

// sharedIDs uses one subgraph twice, and another with the same inner id.
var sharedIDs = flow(`{"id":1,"type":"closed","properties":{"proxyWidgets":[["5","text"]]}},{"id":2,"type":"closed","properties":{"proxyWidgets":[["5","text"]]}},
	{"id":3,"type":"other","properties":{"proxyWidgets":[["5","text"]]}}`, "", withoutField, strings.Replace(withoutField, "closed", "other", 1))

func TestInnerNodesWithOneIDStayApart(t *testing.T) {
	info := exactClasses(t)
	controls, err := saved.Controls(sharedIDs, info)
	if err != nil || len(controls) != 2 || fmt.Sprint(controls[0].Node, controls[0].Targets, controls[1].Node, controls[1].Targets) != "5[{1:5 text} {2:5 text}]3:5[{3:5 text}]" {
		t.Fatalf("got %+v, %v", controls, err)
	}
	raw, _ := saved.Relabel(sharedIDs, []saved.Label{{Node: "3:5", Widget: "text", Text: "Second", Type: "STRING"}})
	if controls, err = saved.Controls(raw, info); err != nil || controls[0].Label != "" || controls[1].Label != "Second" {
		t.Errorf("got %+v, %v", controls, err)
	}
	raw, err = saved.WithValues(raw, info, []saved.Value{{Node: "5", Widget: "text", Value: "a"}, {Node: "3:5", Widget: "text", Value: "b"}})
	if got := sent(raw, info); err != nil || got != `{'1:5':{'text':'a'},'2:5':{'text':'a'},'3:5':{'text':'b'}}` {
		t.Errorf("got %s, %v", got, err)
	}
}

// everyControl has each kind of control, and each way of storing a subgraph's fields.
var everyControl = flow(`{"id":1,"type":"Sample","widgets_values":[7,"randomize",9],"widgets_values_named":{"seed":7}},{"id":2,"type":"Load","widgets_values":["a.png","image"]},
	{"id":3,"type":"PrimitiveNode","widgets_values":["p"]},{"id":4,"type":"Plain","inputs":[{"name":"text","link":1}],"widgets_values":["q"]},
	{"id":6,"type":"field"},{"id":7,"type":"field","properties":{"proxyWidgets":[["5","text"]]}},
	{"id":8,"type":"field","properties":{"proxyWidgets":[["5","control_after_generate"],["-1","text"]]},"widgets_values":[null,"r"]},
	{"id":9,"type":"field","properties":{"proxyWidgetErrorQuarantine":[{"originalEntry":["-1","text"],"hostValue":"s"}]},"widgets_values":["t"]},
	{"id":10,"type":"closed","properties":{"proxyWidgets":[["5","text"]]}},{"id":11,"type":"Resize","widgets_values":["by",2]}`, `[1,3,0,4,0]`, withField, withoutField)

func TestWithValuesChangesItsTargetsAndNothingElse(t *testing.T) {
	info, random := exactClasses(t), rand.New(rand.NewPCG(1, 2))
	raw, _ := saved.Repair(everyControl)
	for range 100 {
		controls, _ := saved.Controls(raw, info)
		want, err := saved.ExactPrompt(raw, info)
		if err != nil || len(controls) != 14 {
			t.Fatalf("%d controls, %v in %s", len(controls), err, raw)
		}
		var values []saved.Value
		for range random.IntN(6) {
			c := controls[random.IntN(len(controls))]
			value := map[string]any{
				"seed": random.Int64N(1 << 53), "length": 1 + 8*random.IntN(12), "cfg": float64(random.IntN(99)) / 8, "size.times": random.IntN(9),
				"bits": 8 + 2*random.IntN(2), "tiled": random.IntN(2) == 0, "size": "by",
			}[c.Widget]
			if value == nil {
				value = randomText(random)
			}
			values = append(values, saved.Value{Node: c.Node, Widget: c.Widget, Value: fmt.Sprint(value)})
			for _, target := range c.Targets {
				want[target.Node].Inputs[target.Input] = rawjson.Encode(value)
			}
		}
		if raw, err = saved.WithValues(raw, info, values); err != nil {
			t.Fatal(values, err)
		}
		if got, err := saved.ExactPrompt(raw, info); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("with %q\ngot  %s, %v\nwant %s", values, rawjson.Encode(got), err, rawjson.Encode(want))
		}
		if again, err := saved.WithValues(raw, info, values); err != nil || sent(again, info) != sent(raw, info) {
			t.Fatalf("setting %q again gives %s, %v", values, again, err)
		}
	}
}

func randomText(random *rand.Rand) (text string) {
	parts := []string{"{", "}", "|", `\`, "/", "*", `"`, "\n", "é", "雨", "a", " ", "fixed", "[1,0]", "<"}
	for range random.IntN(12) {
		text += parts[random.IntN(len(parts))]
	}
	return text
}

func TestSettledTextHasOneResult(t *testing.T) {
	info, random, refused := exactClasses(t), rand.New(rand.NewPCG(3, 4)), 0
	for range 1000 {
		text := randomText(random)
		raw, err := saved.WithValues(single("Text", `[""]`), info, []saved.Value{{Node: "1", Widget: "text", Value: text}})
		if err != nil {
			refused++
			continue
		}
		for spaces := range 4 { // other bytes give other choices
			if other := append(bytes.Repeat([]byte(" "), spaces), raw...); sent(other, info) != sent(raw, info) {
				t.Fatalf("%q is saved with choices: %s", text, raw)
			}
		}
	}
	if refused > 30 {
		t.Errorf("%d texts were refused", refused)
	}
}

func FuzzWithValues(f *testing.F) {
	f.Add(everyControl, "{a|b}")
	f.Add(sharedIDs, "1")
	info := exactClasses(f)
	f.Fuzz(func(t *testing.T, raw []byte, text string) {
		controls, _ := saved.Controls(raw, info)
		for _, c := range controls {
			if changed, err := saved.WithValues(raw, info, []saved.Value{{Node: c.Node, Widget: c.Widget, Value: text}}); err == nil && rawjson.Check(changed) != nil {
				t.Fatalf("invalid JSON: %s", changed)
			}
		}
		if nodes, err := saved.ExactPrompt(raw, info); err == nil && rawjson.IsNull(rawjson.Encode(nodes)) {
			t.Fatal("the prompt can't be encoded")
		}
	})
}
