package gateway_test

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/deploy/test/race"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/google/go-cmp/cmp"
)

// fileInput is an input of a class that reads or writes files.
type fileInput struct {
	class, input, typ string
	flags             []string
	reads             bool
}

// fileInputs are those of a real ComfyUI, as testdata/path_inputs.py wrote them.
func fileInputs(t *testing.T) (out []fileInput) {
	t.Helper()
	raw, err := os.ReadFile("testdata/comfyui-0.29-files.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(raw)) {
		if f := strings.Fields(line); f[0] != "#" {
			out = append(out, fileInput{f[0], f[1], f[2], strings.Split(f[3], ","), strings.Contains(f[4], "reads")})
		}
	}
	return out
}

// describe writes an object_info with these classes, which give anything.
func describe(inputs []fileInput) json.RawMessage {
	specs := map[string]map[string]any{}
	for _, f := range inputs {
		config := map[string]any{}
		for _, flag := range f.flags {
			if name, value, ok := strings.Cut(flag, "="); ok {
				config[name] = value
			} else if flag != "-" {
				config[flag] = true
			}
		}
		if f.typ == "COMBO" {
			config["options"] = []string{"of_somebody_else"}
		}
		if specs[f.class] == nil {
			specs[f.class] = map[string]any{}
		}
		specs[f.class][f.input] = []any{f.typ, config}
	}
	info := map[string]any{
		"Show":            map[string]any{"input": map[string]any{"required": map[string]any{"images": []any{"IMAGE"}}}, "output_node": true},
		"BatchImagesNode": map[string]any{"input": map[string]any{"required": map[string]any{"images": []any{"COMFY_AUTOGROW_V3", map[string]any{}}}}, "output": []string{"IMAGE"}},
	}
	for _, class := range []string{"PrimitiveString", "StringConcatenate", "EmptyImage"} {
		info[class] = map[string]any{"input": map[string]any{}, "output": []string{"STRING"}}
	}
	for class, input := range specs {
		info[class] = map[string]any{"input": map[string]any{"optional": input}, "output": []string{"*"}, "python_module": "nodes"}
	}
	raw, err := json.Marshal(info)
	if err != nil {
		panic(err)
	}
	return raw
}

// spellings are ways to write the path of a file or folder that is a neighbour's at
// a ComfyUI.
func spellings(path string) []string {
	return []string{
		path, path + " [input]", path + " [output]", "./" + path, "x/../" + path, "//" + strings.ReplaceAll(path, "/", "//"), strings.ReplaceAll(path, "/", `\`), strings.ToUpper(path),
		"/srv/ComfyUI/input/" + path, `C:\ComfyUI\input\` + strings.ReplaceAll(path, "/", `\`), "file:///srv/ComfyUI/input/" + path, "../input/" + path,
		strings.ReplaceAll(path, "-", "%2D"), strings.ReplaceAll(path, "/", "%2f"), strings.Replace(path, "g", `\u0067`, 1), strings.Replace(path, "fi", "ﬁ", 1), strings.Replace(path, "-", "-\u200d", 1),
		"mine.png," + path, path + "|mine.png", "mine.png\n" + path, path + "/*", path + " ", `["` + path + `"]`,
	}
}

// ways are graphs in which a value comes to an input of a node whose result is saved.
func ways(class, input string, value any) []string {
	write := func(v any) string {
		raw, err := json.Marshal(v)
		if err != nil {
			panic(err)
		}
		return string(raw)
	}
	type node = map[string]any
	link := func(id string) []any { return []any{id, 0} }
	make := func(v any, more node) string {
		g := node{"1": node{"class_type": class, "inputs": node{input: v}}, "9": node{"class_type": "Show", "inputs": node{"images": link("1")}}}
		for id, n := range more {
			g[id] = n
		}
		return write(g)
	}
	return []string{
		make(value, nil),
		make(node{"__value__": value}, nil),
		make(node{"__value__": []any{"x", value}}, nil),
		make(value, node{"3": node{"class_type": "BatchImagesNode", "inputs": node{"images.image0": link("1")}}, "9": node{"class_type": "Show", "inputs": node{"images": link("3")}}}),
		// A server runs what is linked to an input that its class does not have, unchecked.
		make(value, node{"3": node{"class_type": "EmptyImage", "inputs": node{"whatever": link("1")}}, "9": node{"class_type": "Show", "inputs": node{"images": link("3")}}}),
		make(link("p"), node{"p": node{"class_type": "PrimitiveString", "inputs": node{"value": value}}}),
		make(link("p"), node{"p": node{"class_type": "PrimitiveString", "inputs": node{"value": link("q")}}, "q": node{"class_type": "PrimitiveString", "inputs": node{"value": value}}}),
		// It does not count that another output is good.
		make(value, node{"8": node{"class_type": "Show", "inputs": node{"images": link("7")}}, "7": node{"class_type": "EmptyImage", "inputs": node{}}}),
	}
}

// For every class of a real ComfyUI that reads or writes files, and each of its
// inputs: a neighbour's file or folder is refused before it has a place in the
// queue, however it is spelled and whatever way it takes.
func TestNoClassReachesANeighboursFiles(t *testing.T) {
	race.SkipSlow(t)
	inputs := fileInputs(t)
	caps := abilities()
	caps.ObjectInfo = describe(inputs)
	w := open(t, options{visited: true, caps: caps})
	w.upload(bob, "/upload/image", part{"image", "private.png", "bob's"}).want(t, 200)
	w.upload(ann, "/upload/image", part{"image", "mine.png", "ann's"}).want(t, 200)
	classes, tries, leaks := map[string]bool{}, 0, 0
	ask := func(f fileInput, value any, through []string) {
		for _, g := range through {
			tries++
			if a := w.post(ann, "/prompt", `{"prompt":`+g+`}`); a.status != 400 || !strings.Contains(a.body, `"node_errors":{"`) {
				if leaks++; leaks < 20 {
					t.Errorf("%s.%s takes %q: %d %.300s\n%s", f.class, f.input, value, a.status, a.body, g)
				}
			}
		}
	}
	for _, f := range inputs {
		classes[f.class] = true
		foreign := spellings("gw-files/3f9a0c1b2d4e5f60718293a4-user002/in/1e912eb9f4797d36-private.png")
		foreign = append(foreign, "gw/e3ce8de04a926e54/1e912eb9f4797d36-private.png", "gw/e3ce8de04a926e54")
		if f.reads && (f.typ == "WEBCAM" || len(f.flags[0]) > 1) {
			foreign = append(foreign, "private.png", "private.png [input]", "ComfyUI_temp_abcde_00001_.png [temp]", "../temp/ComfyUI_temp_abcde_00001_.png")
		}
		if f.input == "folder" {
			foreign = append(foreign, "gw-files", ".", "..", "", "/", "../temp", "../output", "x/../../temp", "/srv/ComfyUI/temp", "mine.png")
		}
		if f.class == "Painter" { // what was painted and is gone is an empty canvas: see workflow.Settle
			foreign = slices.DeleteFunc(foreign, func(v string) bool { return strings.HasSuffix(v, "[temp]") })
		}
		for i, value := range foreign {
			through := ways(f.class, f.input, value)
			if value == "private.png" {
				through = through[:len(through)-1] // there the other output is made, as ComfyUI does with a missing file
			} else if i > 0 { // the spelling does not depend on the way
				through = through[:1]
			}
			if f.typ == "LOAD_3D" {
				through = ways(f.class, f.input, map[string]any{"image": value, "mask": "", "camera_info": map[string]any{"fov": 35}})[:1]
			}
			ask(f, value, through)
		}
		if f.reads && (f.input == "folder" || f.typ == "WEBCAM" || len(f.flags[0]) > 1) { // put together while it runs
			ask(f, "a computed name", []string{`{"1":{"class_type":"` + f.class + `","inputs":{"` + f.input + `":["c",0]}},"c":{"class_type":"StringConcatenate","inputs":{"string_a":"..","string_b":"/temp"}},"9":{"class_type":"Show","inputs":{"images":["1",0]}}}`})
		}
	}
	fmt.Printf("isolation classes=%d inputs=%d tries=%d leaks=%d\n", len(classes), len(inputs), tries, leaks)
}

// A name that is nobody's to say is found wherever it stands.
func TestForeignNamesAreFoundAnywhere(t *testing.T) {
	w := open(t, options{visited: true})
	const there = "gw-files/3f9a-user002/in/x.png"
	for name, body := range map[string]string{
		"title":           `{"prompt":{"1":{"class_type":"EmptyImage","inputs":{"width":64,"color":7},"_meta":{"title":"` + there + `"}},"9":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"x"}}}}`,
		"key":             `{"prompt":{"1":{"class_type":"EmptyImage","inputs":{"width":64,"color":7,"more":{"` + there + `":1}}},"9":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"x"}}}}`,
		"name of input":   `{"prompt":{"1":{"class_type":"EmptyImage","inputs":{"width":64,"color":7,"` + there + `":1}},"9":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"x"}}}}`,
		"workflow":        `{"prompt":` + graph("x") + `,"extra_data":{"extra_pnginfo":{"workflow":{"nodes":[{"widgets_values":["` + there + `"]}]}}}}`,
		"outside":         `{"prompt":{"1":{"class_type":"EmptyImage","inputs":{"width":64,"color":7},"is_changed":["` + there + `"]},"9":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"x"}}}}`,
		"unused node":     `{"prompt":{"1":{"class_type":"EmptyImage","inputs":{"width":64,"color":7}},"2":{"class_type":"LoadImage","inputs":{"image":"` + there + `"}},"9":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"x"}}}}`,
		"escaped in JSON": `{"prompt":{"1":{"class_type":"EmptyImage","inputs":{"width":64,"color":7,"more":"gw\u002dfiles/3f9a"}},"9":{"class_type":"SaveImage","inputs":{"images":["1",0],"filename_prefix":"x"}}}}`,
	} {
		if p := w.post(ann, "/prompt", body).want(t, 400).problem(t); strings.Contains(string(p.NodeErrors["1"]), "user002") && !strings.Contains(body, "user002") {
			t.Errorf("%s: %+v", name, p)
		}
	}
	if a := w.post(ann, "/prompt", `{"prompt":`+graph("a cat .. 5 GW/h, the input/output ratio")+`}`); a.status != 200 {
		t.Errorf("a plain text: %d %s", a.status, a.body)
	}
}

// What people save at a GPU for later jobs is offered to them alone, by the name
// that they gave it, and takes the job to where it lies.
func TestWhatPeopleSavedIsTheirs(t *testing.T) {
	caps := abilities()
	caps.ObjectInfo = json.RawMessage(strings.Replace(nodes, "{", `{
		"LoadTrainingDataset": {"input": {"required": {"folder_name": ["COMBO", {"options": ["common", "gw/e3ce8de04a926e54/old", "gw-files/3f9a-user002/saved/new"]}]}}, "output": ["LATENT"], "name": "LoadTrainingDataset", "search_aliases": [], "python_module": "comfy_extras.nodes_dataset", "category": "x", "output_node": true},
		"LoraLoader": {"input": {"required": {"lora_name": [["shared.safetensors"]]}}, "output": ["MODEL"], "name": "LoraLoader", "python_module": "nodes", "category": "x", "output_node": true},`, 1))
	caps.Models["loras"] = []string{"shared.safetensors", "gw-files/3f9a-user002/saved/theirs.safetensors"} // an older machine leaves it in
	caps.Saved = inventory.Saved{}
	for _, s := range [][3]string{
		{"user001", "LoadTrainingDataset.folder_name", "myset"},
		{"user002", "LoadTrainingDataset.folder_name", "secret"},
		{"user001", "LoraLoader.lora_name", "shared.safetensors"},
		{"user001", "LoraLoader.lora_name", "mine_00001_.safetensors"},
		{"user001", "models/loras", "mine_00001_.safetensors"},
	} {
		caps.Saved.Add(s[0], s[1], s[2])
	}
	w := open(t, options{visited: true, caps: caps})
	for target, want := range map[string][2]string{
		"/object_info/LoadTrainingDataset": {`["common","myset"]`, `["common","secret"]`},
		"/object_info/LoraLoader":          {`["shared.safetensors","mine_00001_.safetensors"]`, `["shared.safetensors"]`},
		"/models/loras":                    {`["shared.safetensors","mine_00001_.safetensors"]`, `["shared.safetensors"]`},
	} {
		if a, b := w.get(ann, target).body, w.get(bob, target).body; !strings.Contains(a, want[0]) || !strings.Contains(b, want[1]) {
			t.Errorf("%s: ann has %s, bob %s", target, a, b)
		}
	}
	w.post(ann, "/prompt", `{"prompt_id":"p","prompt":{"1":{"class_type":"LoadTrainingDataset","inputs":{"folder_name":"myset"}},"2":{"class_type":"LoraLoader","inputs":{"lora_name":"mine_00001_.safetensors"}},"3":{"class_type":"LoraLoader","inputs":{"lora_name":"shared.safetensors"}}}}`).want(t, 200)
	// Workflows of an earlier release name a dataset by the folder in which it lay.
	w.post(ann, "/prompt", `{"prompt":{"1":{"class_type":"LoadTrainingDataset","inputs":{"folder_name":"gw/c23162ffc1a535af/myset"}}}}`).want(t, 200)
	w.post(bob, "/prompt", `{"prompt":{"1":{"class_type":"LoadTrainingDataset","inputs":{"folder_name":"myset"}}}}`).want(t, 400)
	if d := cmp.Diff([]string{"shared.safetensors", "user001/mine_00001_.safetensors", "user001/myset"}, w.job(ann, "p").Models); d != "" {
		t.Error(d)
	}
}

// Results are chosen by the name that the page lists, and by their plain one.
func TestResultsAsInputs(t *testing.T) {
	caps := abilities()
	caps.ObjectInfo = json.RawMessage(strings.Replace(nodes, "{", `{"LoadImageOutput": {"input": {"required": {"image": ["COMBO", {"image_upload": true, "image_folder": "output", "remote": {"route": "/internal/files/output"}}]}}, "output": ["IMAGE"], "name": "LoadImageOutput", "python_module": "nodes", "category": "x", "output_node": true},`, 1))
	w := open(t, options{visited: true, caps: caps})
	w.upload(ann, "/upload/image", part{"image", "x_00001_.png", "x"}, part{"type", "", "output"}).want(t, 200)
	if list := w.get(ann, "/internal/files/output").body; !strings.Contains(list, `"x_00001_.png [output]"`) {
		t.Errorf("listed: %s", list)
	}
	for i, name := range []string{"x_00001_.png", "x_00001_.png [output]"} {
		id := fmt.Sprint("p", i)
		w.post(ann, "/prompt", `{"prompt_id":"`+id+`","prompt":{"1":{"class_type":"LoadImageOutput","inputs":{"image":"`+name+`"}}}}`).want(t, 200)
		if in := w.job(ann, id).Inputs; len(in) != 1 || !slices.ContainsFunc(in, func(i jobs.Input) bool { return i.Name == "x_00001_.png" }) {
			t.Errorf("%s brings %+v along", name, in)
		}
		w.post(bob, "/prompt", `{"prompt":{"1":{"class_type":"LoadImageOutput","inputs":{"image":"`+name+`"}}}}`).want(t, 400)
	}
}
