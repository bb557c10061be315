package gateway_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// namedValues is saved as newer frontends do. Its subgraphs hide a seed, and sizes that have the same value.
const namedValues = `{"version":0.4,"nodes":[
{"id":3,"type":"5a1f0c9e-0000-4000-8000-000000000001","outputs":[{"name":"IMAGE","type":"IMAGE","links":[3]}],"widgets_values":[21,4],"widgets_values_named":{"seed":21,"detail":4}},
{"id":9,"type":"SaveImage","inputs":[{"name":"images","type":"IMAGE","link":3}],"widgets_values":["shot"],"widgets_values_named":{"filename_prefix":"shot"}}],
"links":[[3,3,0,9,0,"IMAGE"]],
"definitions":{"subgraphs":[{"id":"5a1f0c9e-0000-4000-8000-000000000001","name":"Pass",
"inputs":[{"name":"seed","type":"INT","linkIds":[6]},{"name":"detail","type":"INT","linkIds":[7]}],"outputs":[{"name":"IMAGE","type":"IMAGE","linkIds":[5]}],"nodes":[
{"id":5,"type":"Paint","outputs":[{"name":"IMAGE","type":"IMAGE","links":[3]}],"widgets_values":[64,64,64],"widgets_values_named":{"width":64,"height":64,"zoom":64}},
{"id":6,"type":"Draw","inputs":[{"name":"image","type":"IMAGE","link":3},{"name":"seed","type":"INT","widget":{"name":"seed"},"link":6},{"name":"steps","type":"INT","widget":{"name":"steps"},"link":7}],
"outputs":[{"name":"IMAGE","type":"IMAGE","links":[4]}],"widgets_values":["a boat",21,"randomize",4],"widgets_values_named":{"prompt":"a boat","seed":21,"control_after_generate":"randomize","steps":4}},
{"id":7,"type":"Refine","inputs":[{"name":"image","type":"IMAGE","link":4}],"outputs":[{"name":"IMAGE","type":"IMAGE","links":[5]}],
"widgets_values":[12,"fixed",0.5],"widgets_values_named":{"noise_seed":12,"control_after_generate":"fixed","strength":0.5}}],
"links":[{"id":3,"origin_id":5,"origin_slot":0,"target_id":6,"target_slot":0,"type":"IMAGE"},{"id":4,"origin_id":6,"origin_slot":0,"target_id":7,"target_slot":0,"type":"IMAGE"},
{"id":5,"origin_id":7,"origin_slot":0,"target_id":-20,"target_slot":0,"type":"IMAGE"},
{"id":6,"origin_id":-10,"origin_slot":0,"target_id":6,"target_slot":1,"type":"INT"},{"id":7,"origin_id":-10,"origin_slot":1,"target_id":6,"target_slot":2,"type":"INT"}]}]}}`

// withKeysReordered applies reorder to every object of a JSON value.
func withKeysReordered(raw []byte, reorder func(rawjson.Object)) []byte {
	if object, err := rawjson.ParseObject(raw); err == nil && rawjson.Begins(raw) == '{' {
		for i := range object {
			object[i].Value = withKeysReordered(object[i].Value, reorder)
		}
		reorder(object)
		return object.Bytes()
	}
	if list, err := rawjson.ParseArray(raw); err == nil && rawjson.Begins(raw) == '[' {
		for i := range list {
			list[i] = withKeysReordered(list[i], reorder)
		}
		return rawjson.List(list)
	}
	return raw
}

func TestNothingDependsOnTheOrderOfAWorkflowsKeys(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	shuffle := func(o rawjson.Object) { random.Shuffle(len(o), func(i, j int) { o[i], o[j] = o[j], o[i] }) }
	sorted := func(o rawjson.Object) {
		slices.SortFunc(o, func(a, b rawjson.Field) int { return strings.Compare(a.Key, b.Key) })
	}
	var want deskForm
	for i, reorder := range []func(rawjson.Object){func(rawjson.Object) {}, sorted, slices.Reverse[rawjson.Object], shuffle, shuffle, shuffle} {
		w := openDeskWith(t, string(withKeysReordered([]byte(namedValues), reorder)))
		form := w.form("template=own")
		if i == 0 {
			want = form
		}
		if !slices.Equal(form.Fields, want.Fields) || !slices.Equal(form.Others, want.Others) {
			t.Errorf("order %d has the form %+v, want %+v", i, form, want)
		}
		first := w.create(200, `"template":"own","values":[{"node":"3:5","widget":"width","value":"128"}]`).Jobs[0]
		w.inputs(first)
		varied := w.create(200, `"new_seeds":true,"values":[{"node":"3:5","widget":"zoom","value":"2"}],"take":"`+w.finish(first).ID+`"`).Jobs[0]
		got := w.inputs(varied)
		if got["has workflow"] != "true" || got["3:6.seed"] == "21" || got["3:5.width"] != "128" || got["3:5.height"] != "64" || got["3:5.zoom"] != "2" {
			t.Errorf("order %d: the variation has %v", i, got)
		}
	}
}
