//go:build real

package e2e_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"image/color"
	"image/png"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// The canaries of a neighbour: a colour that no other picture here has, and a text.
const (
	canaryRGB  = 0x1a9c53
	canaryText = "the butler did it, in the pantry"
)

// fromFolder are the classes that read a folder of pictures: today's, and that of ComfyUI 0.3.
var fromFolder = []string{"LoadImageTextDataSetFromFolder", "LoadImageSetFromFolderNode"}

// classesOf are the classes that a ComfyUI has.
func classesOf(t *testing.T, c *e2e.Client) func(string) bool {
	t.Helper()
	var all map[string]json.RawMessage
	c.JSON(t, "GET", "/object_info", nil, &all)
	return func(class string) bool { return all[class] != nil }
}

// movedIn has a neighbour leave some of everything at a ComfyUI that it can keep, and returns
// what all that is called there, as somebody reads who can look at its disk.
func movedIn(t *testing.T, direct, bob *e2e.Client, has func(string) bool) (files, folders, datasets []string) {
	t.Helper()
	raw := picture(t, 64, func(int, int) color.Color {
		return color.RGBA{canaryRGB >> 16, canaryRGB >> 8 & 255, canaryRGB & 255, 255}
	})
	name := upload(t, bob, "private.png", raw)
	for file, content := range map[string][]byte{"a.png": raw, "a.txt": []byte(canaryText)} {
		uploadTo(t, bob, "faces", file, content)
	}
	must := func(what string, g e2e.Graph) {
		if got := attempted(t, bob, g); !strings.Contains(got, "success") {
			t.Fatalf("the neighbour's %s: %.600s", what, got)
		}
	}
	reader := fromFolder[slices.IndexFunc(fromFolder, has)]
	must("pictures", e2e.Graph{
		"1": {Class: "LoadImage", Inputs: map[string]any{"image": name}},
		"2": {Class: reader, Inputs: map[string]any{"folder": "faces", "resize_method": "None"}},
		"3": {Class: "PreviewImage", Inputs: map[string]any{"images": e2e.Link("2", 0)}},
		"4": {Class: "CreateVideo", Inputs: map[string]any{"images": e2e.Link("1", 0), "fps": 8}},
		"8": {Class: "PreviewImage", Inputs: map[string]any{"images": e2e.Link("1", 0)}},
		"9": {Class: "SaveVideo", Inputs: map[string]any{"video": e2e.Link("4", 0), "filename_prefix": "film", "format": "auto", "codec": "auto"}},
	})
	must("results as inputs", e2e.Graph{
		"1": {Class: "LoadVideo", Inputs: map[string]any{"file": "film_00001_.mp4 [output]"}},
		"2": {Class: "GetVideoComponents", Inputs: map[string]any{"video": e2e.Link("1", 0)}},
		"9": {Class: "PreviewImage", Inputs: map[string]any{"images": e2e.Link("2", 0)}},
	})
	hers := func(name string) bool { return !strings.Contains(name, bob.User) }
	folders = slices.DeleteFunc(choices(t, direct, reader, "folder"), hers)
	if len(folders) == 0 {
		t.Fatal("at the ComfyUI there is no folder of the neighbour")
	}
	if has("SaveTrainingDataset") { // since 0.4
		must("dataset", e2e.Graph{
			"1": {Class: "EmptyLatentImage", Inputs: map[string]any{"width": 64, "height": 64, "batch_size": 1}},
			"2": {Class: "LotusConditioning", Inputs: map[string]any{}},
			"9": {Class: "SaveTrainingDataset", Inputs: map[string]any{"latents": e2e.Link("1", 0), "conditioning": e2e.Link("2", 0), "folder_name": "secret", "shard_size": 1000}},
		})
		room, _, _ := strings.Cut(folders[0], "/in")
		if datasets = []string{room + "/saved/secret"}; !typed(t, direct, "LoadTrainingDataset", "folder_name") {
			datasets = slices.DeleteFunc(choices(t, direct, "LoadTrainingDataset", "folder_name"), hers)
		}
		if len(datasets) == 0 {
			t.Fatal("at the ComfyUI there is no dataset of the neighbour")
		}
	}
	sum := sha256.Sum256(raw)
	for _, f := range folders {
		files = append(files, f+"/"+hex.EncodeToString(sum[:8])+"-private.png", f+"/a.png")
	}
	return files, folders, datasets
}

// described is what a ComfyUI says of an input.
func described(t *testing.T, c *e2e.Client, class, input string) []json.RawMessage {
	t.Helper()
	var info map[string]struct {
		Input struct {
			Required map[string][]json.RawMessage
		}
	}
	c.JSON(t, "GET", "/object_info/"+class, nil, &info)
	return info[class].Input.Required[input]
}

// typed reports whether an input is written, not chosen: 0.12 lists no datasets.
func typed(t *testing.T, c *e2e.Client, class, input string) bool {
	t.Helper()
	spec := described(t, c, class, input)
	return len(spec) > 0 && string(spec[0]) == `"STRING"`
}

// choices are the options of an input.
func choices(t *testing.T, c *e2e.Client, class, input string) []string {
	t.Helper()
	spec := described(t, c, class, input)
	var config struct{ Options []string }
	if len(spec) == 2 && json.Unmarshal(spec[1], &config) == nil && config.Options != nil {
		return config.Options
	}
	var list []string
	if len(spec) == 0 || json.Unmarshal(spec[0], &list) != nil {
		t.Fatalf("%s.%s lists nothing: %s", class, input, spec)
	}
	return list
}

// conformOwnership has one user ask a real ComfyUI for the files of another, by
// every class that reads or writes files and all their inputs, with names that are
// right. Each is refused, or gives nothing of the other's.
func conformOwnership(t *testing.T, direct *e2e.Client, a *e2e.Agent) {
	ann, bob := a.Client("user001"), a.Client("user002")
	has := classesOf(t, direct)
	if !slices.ContainsFunc(fromFolder, has) {
		t.Fatalf("this ComfyUI has none of %q: what reads a folder of pictures there?", fromFolder)
	}
	e2e.Until(t, 2*time.Minute, "the ComfyUI's own description is known", func() bool { return slices.ContainsFunc(fromFolder, classesOf(t, ann)) })
	files, folders, datasets := movedIn(t, direct, bob, has)
	there := slices.Concat(files, folders, datasets, []string{"../temp", "gw-files"})
	named := []string{"private.png", "private.png [input]", "film_00001_.mp4 [output]", "faces", "secret", "../output", "..", "."}
	facts, err := os.ReadFile("../../../roles/gateway/testdata/comfyui-0.29-files.txt")
	if err != nil {
		t.Fatal(err)
	}
	facts = append(facts, fromFolder[1]+" folder COMBO -\n"...)
	classes, absent, tries, refused, nothing, leaks := map[string]bool{}, map[string]bool{}, 0, 0, 0, 0
	for line := range strings.Lines(string(facts)) {
		f := strings.Fields(line)
		if f[0] == "#" {
			continue
		}
		if !has(f[0]) { // its refusal would say nothing
			absent[f[0]] = true
			continue
		}
		classes[f[0]] = true
		targets := there
		if f[2] != "COMBO" || f[3] != "-" || slices.Contains([]string{"folder", "folder_name", "file", "latent"}, f[1]) { // not one that lists models
			targets = slices.Concat(there, named)
		}
		for _, target := range targets {
			value := any(target)
			if f[2] == "LOAD_3D" {
				value = map[string]any{"image": target, "mask": target, "normal": target, "recording": "", "camera_info": map[string]any{}}
			}
			for _, g := range reading(t, ann, f[0], f[1], value, has("ComfySwitchNode")) {
				tries++
				switch got := strings.ReplaceAll(attempted(t, ann, g), target, "(as she wrote it)"); {
				case got == "":
					refused++
				case strings.Contains(got, canaryText) || strings.Contains(got, "canary") || strings.Contains(got, bob.User) || strings.Contains(got, "gw-files"):
					leaks++
					t.Errorf("%s.%s with %q: %.300s", f[0], f[1], target, got)
				default:
					nothing++
				}
			}
		}
	}
	for _, class := range [][2]string{{"LoadImageDataSetFromFolder", "folder"}, {fromFolder[1], "folder"}, {"LoadVideoTextDataSetFromFolder", "folder"}, {"LoadTrainingDataset", "folder_name"}, {"LoadImage", "image"}, {"Load3D", "model_file"}} {
		if !has(class[0]) || typed(t, ann, class[0], class[1]) {
			continue
		}
		if list := fmt.Sprint(choices(t, ann, class[0], class[1])); strings.Contains(list, "faces") || strings.Contains(list, "secret") || strings.Contains(list, "gw-") || strings.Contains(list, "private") {
			leaks++
			t.Errorf("%s offers %s", class[0], list)
		}
	}
	if len(classes) < 40 {
		t.Errorf("only %d classes that read or write files were asked", len(classes))
	}
	fmt.Printf("isolation classes=%d absent=%d tries=%d refused=%d nothing=%d leaks=%d (comfyui live)\n", len(classes), len(absent), tries, refused, nothing, leaks)
}

// reading are graphs that show all that a class gives for a value: directly, and, where
// there are switches, with a name that is put together while the graph runs.
func reading(t *testing.T, c *e2e.Client, class, input string, value any, switches bool) (out []e2e.Graph) {
	t.Helper()
	var info map[string]struct {
		Input struct {
			Required, Optional map[string][]json.RawMessage
		}
		Output []any
	}
	c.JSON(t, "GET", "/object_info/"+class, nil, &info)
	inputs, specs := map[string]any{}, maps.Clone(info[class].Input.Required)
	maps.Copy(specs, info[class].Input.Optional)
	for name, spec := range specs { // what a page would send
		var config struct {
			Default any
			Options []any
		}
		var list []any
		if len(spec) > 1 {
			_ = json.Unmarshal(spec[1], &config)
		}
		if json.Unmarshal(spec[0], &list) == nil && config.Default == nil {
			config.Options = list
		}
		if config.Default == nil && len(config.Options) > 0 {
			config.Default = config.Options[0]
		}
		if config.Default != nil {
			inputs[name] = config.Default
		}
	}
	make := func(value any) e2e.Graph {
		all := map[string]any{}
		for k, v := range inputs {
			all[k] = v
		}
		all[input] = value
		g := e2e.Graph{"1": {Class: class, Inputs: all}}
		for i, typ := range info[class].Output {
			show := e2e.Node{Class: "PreviewAny", Inputs: map[string]any{"source": e2e.Link("1", i)}}
			if typ == "IMAGE" {
				show = e2e.Node{Class: "PreviewImage", Inputs: map[string]any{"images": e2e.Link("1", i)}}
			}
			g[fmt.Sprint(90+i)] = show
		}
		return g
	}
	out = append(out, make(value))
	if text, ok := value.(string); ok && switches {
		g := make(e2e.Link("s", 0))
		g["c"] = e2e.Node{Class: "StringConcatenate", Inputs: map[string]any{"string_a": text[:1], "string_b": text[1:], "delimiter": ""}}
		g["s"] = e2e.Node{Class: "ComfySwitchNode", Inputs: map[string]any{"switch": true, "on_true": e2e.Link("c", 0), "on_false": e2e.Link("c", 0)}}
		out = append(out, g)
	}
	return out
}

// attempted runs a graph and writes what came of it as a text, "" if it was refused.
func attempted(t *testing.T, c *e2e.Client, g e2e.Graph) string {
	t.Helper()
	code, _, raw, err := c.Do("POST", "/prompt", map[string]any{"prompt": g})
	if err != nil {
		t.Fatal(err)
	}
	if code != 200 {
		return ""
	}
	var accepted struct {
		PromptID string `json:"prompt_id"`
	}
	if err := json.Unmarshal(raw, &accepted); err != nil {
		t.Fatal(err)
	}
	var history map[string]struct {
		Outputs map[string]map[string]json.RawMessage
		Status  json.RawMessage
	}
	e2e.Until(t, 2*time.Minute, "a job of the curious one ends", func() bool {
		c.JSON(t, "GET", "/history/"+accepted.PromptID, nil, &history)
		return len(history) > 0
	})
	e := history[accepted.PromptID]
	out := string(e.Status)
	for _, lists := range e.Outputs {
		for _, list := range lists {
			out += string(list)
			var items []e2e.Image
			if json.Unmarshal(list, &items) != nil {
				continue
			}
			for _, i := range items {
				_, _, file, err := c.Do("GET", i.Path(), nil)
				if err != nil {
					t.Fatal(err)
				}
				out += string(file) + seen(file)
			}
		}
	}
	return out
}

// seen says "canary" of a picture that has the neighbour's colour in it.
func seen(file []byte) string {
	img, err := png.Decode(bytes.NewReader(file))
	if err != nil {
		return ""
	}
	for y := img.Bounds().Min.Y; y < img.Bounds().Max.Y; y += 3 {
		for x := img.Bounds().Min.X; x < img.Bounds().Max.X; x += 3 {
			r, g, b, _ := img.At(x, y).RGBA()
			if off := func(have uint32, want int) bool { return max(int(have>>8)-want, want-int(have>>8)) > 12 }; !off(r, canaryRGB>>16) && !off(g, canaryRGB>>8&255) && !off(b, canaryRGB&255) {
				return "canary"
			}
		}
	}
	return ""
}
