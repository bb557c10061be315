package gateway_test

import (
	"encoding/json"
	"strings"
	"testing"
)

// realNodes describe themselves as in a ComfyUI 0.29.
const realNodes = `{
"VAELoader": {"input": {"required": {"vae_name": [["pixel_space"]]}}, "output": ["VAE"], "python_module": "nodes"},
"ImageScale": {"input": {"required": {"image": ["IMAGE"], "upscale_method": [["nearest-exact", "bilinear", "area"]], "width": ["INT", {"min": 0, "max": 16384}]}}, "output": ["IMAGE"], "python_module": "nodes"},
"PrimitiveInt": {"input": {"required": {"value": ["INT", {"min": -9223372036854775807, "max": 9223372036854775807}]}}, "output": ["INT"], "python_module": "comfy_extras.nodes_primitive"},
"ResizeImageMaskNode": {"input": {"required": {"input": ["IMAGE,MASK", {}], "resize_type": ["COMFY_DYNAMICCOMBO_V3", {"options": [{"key": "scale by multiplier", "inputs": {"required": {"multiplier": ["FLOAT", {"min": 0.01, "max": 8.0}]}}}]}]}}, "output": ["COMFY_MATCHTYPE_V3"], "python_module": "comfy_extras.nodes_post_processing"},
"BatchImagesNode": {"input": {"required": {"images": ["COMFY_AUTOGROW_V3", {"template": {"input": {"required": {"image": ["IMAGE", {}]}}, "prefix": "image", "min": 1, "max": 50}}]}}, "output": ["IMAGE"], "python_module": "comfy_extras.nodes_post_processing"},
"PreviewAny": {"input": {"required": {"source": ["*", {}]}}, "output": [], "output_node": true, "python_module": "comfy_extras.nodes_preview_any"},
"Painter": {"input": {"required": {"mask": ["STRING", {"image_upload": true}]}}, "output": ["IMAGE"], "python_module": "comfy_extras.nodes_painter"},`

// A workflow that cannot run took a place in the queue and failed at its turn. Now it is refused at once, with the node and
// ComfyUI's own reason.
func TestWhatCannotRunIsRefusedWhenItIsQueued(t *testing.T) {
	caps := abilities()
	caps.ObjectInfo = json.RawMessage(strings.Replace(nodes, "{", realNodes, 1))
	w := open(t, options{visited: true, caps: caps})
	w.upload(ann, "/upload/image", part{"image", "mine.png", "ann's"}).want(t, 200)
	w.upload(bob, "/upload/image", part{"image", "private.png", "bob's"}).want(t, 200)
	const picture, save = `"1":{"class_type":"EmptyImage","inputs":{"width":64,"color":255}},`, `,"9":{"class_type":"SaveImage","inputs":{"images":["2",0],"filename_prefix":"x"}}`
	batched := func(name string) string {
		return `"1":{"class_type":"LoadImage","inputs":{"image":"` + name + `"}},"2":{"class_type":"BatchImagesNode","inputs":{"images.image0":["1",0]}}` + save
	}
	for _, c := range []struct{ saw, prompt, node, typ, says string }{
		{"a model that no GPU has", `"1":{"class_type":"VAELoader","inputs":{"vae_name":"ae.safetensors"}},"3":{"class_type":"PreviewAny","inputs":{"source":["1",0]}}`, "1", "value_not_in_list", "vae_name: 'ae.safetensors' not in ['pixel_space']"},
		{"a choice that is none", picture + `"2":{"class_type":"ImageScale","inputs":{"image":["1",0],"upscale_method":"nope","width":10}}` + save, "2", "value_not_in_list", "'nope' not in"},
		{"a number out of range", picture + `"2":{"class_type":"ImageScale","inputs":{"image":["1",0],"upscale_method":"area","width":16385}}` + save, "2", "value_bigger_than_max", "Value 16385 bigger than max of 16384"},
		{"a number where a picture belongs", `"2":{"class_type":"PrimitiveInt","inputs":{"value":3}}` + save, "9", "return_type_mismatch", "received_type(INT) mismatch input_type(IMAGE)"},
		{"an output that a newer node no longer has", strings.Replace(picture+`"2":{"class_type":"ImageScale","inputs":{"image":["1",0],"upscale_method":"area","width":10}}`+save, `["2",0]`, `["2",1]`, 1), "9", "exception_during_validation", "no output 1"},
		{"a choice without the value that it asks for", picture + `"2":{"class_type":"ResizeImageMaskNode","inputs":{"input":["1",0],"resize_type":"scale by multiplier"}}` + save, "2", "required_input_missing", "multiplier"},
		{"a picture that is gone, in a batch", batched("nowhere.png"), "1", "custom_validation_failed", "Invalid image file: nowhere.png"},
		{"a neighbour's picture in a batch", batched("private.png"), "1", "custom_validation_failed", "Invalid image file"},
		{"a neighbour's picture by its name at the GPU, in a batch", batched("gw/e3ce8de04a926e54/0123456789abcdef-private.png"), "1", "custom_validation_failed", "Invalid image file"},
		{"a node that the workshop does not have", picture + `"2":{"class_type":"TheirNode","inputs":{"image":["1",0]},"_meta":{"title":"Their node"}}` + save, "", "missing_node_type", `"node_id":"2"`},
		{"a node that lost its class", picture + `"2":{"inputs":{"image":["1",0]},"_meta":{"title":""}}` + save, "", "missing_node_type", `"node_id":"2"`},
	} {
		a := w.post(ann, "/prompt", `{"prompt":{`+c.prompt+`}}`)
		p := a.problem(t)
		if a.status != 400 || !strings.Contains(a.body, c.says) {
			t.Errorf("%s: %d %s", c.saw, a.status, a.body)
		}
		if c.node == "" && p.Error.Type != c.typ || c.node != "" && !strings.Contains(string(p.NodeErrors[c.node]), `"`+c.typ+`"`) {
			t.Errorf("%s: no %s at node %q in %s", c.saw, c.typ, c.node, a.body)
		}
	}
	for saw, prompt := range map[string]string{
		"another way to write a file's name":  batched("./x/..//mine.png [input]"),
		"what was painted before is gone":     `"2":{"class_type":"Painter","inputs":{"mask":"painter/painter-694-1784648658071.png [temp]"}}` + save,
		"nothing was painted":                 `"2":{"class_type":"Painter","inputs":{"mask":""}}` + save,
		"an old picture's workflow has a NaN": strings.Replace(picture, `"inputs"`, `"is_changed":[NaN],"inputs"`, 1) + `"2":{"class_type":"ImageScale","inputs":{"image":["1",0],"upscale_method":"area","width":10}}` + save,
		"a title that is no UTF-8":            strings.Replace(picture, `"inputs"`, "\"_meta\":{\"title\":\"Gr\xf6sse\"},\"inputs\"", 1) + `"2":{"class_type":"ImageScale","inputs":{"image":["1",0],"upscale_method":"area","width":10}}` + save,
	} {
		if a := w.post(ann, "/prompt", `{"prompt":{`+prompt+`}}`); a.status != 200 {
			t.Errorf("%s: %d %s", saw, a.status, a.body)
		}
	}
	if q := w.get(ann, "/queue").body; !strings.Contains(q, "Größe") && !strings.Contains(q, "Grösse") {
		t.Errorf("the title is lost: %s", q)
	}
}
