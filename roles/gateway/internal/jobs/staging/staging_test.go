package staging_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/staging"
)

const classes = `{
"LoadPath": {"input": {"required": {"video": ["STRING"], "directory": ["STRING"]}}, "python_module": "custom_nodes.p"},
"LoadText": {"input": {"required": {"root_dir": [["input", "output"]], "file": [["[none]"]]}}, "python_module": "custom_nodes.p"},
"SaveText": {"input": {"required": {"root_dir": [["input", "output"]], "file": ["STRING"], "append": [["append", "new only"]]}}, "python_module": "custom_nodes.p", "output_node": true},
"SaveFrames": {"input": {"required": {"filepath": ["STRING"], "output_folder": ["STRING"], "filename_prefix": ["STRING"]}}, "python_module": "custom_nodes.p", "output_node": true},
"FramesToVideo": {"input": {"required": {"frame_path": ["STRING"], "output_path": ["STRING"]}}, "python_module": "custom_nodes.p", "output_node": true},
"ContactSheet": {"input": {"required": {"folder": ["STRING"], "filename_prefix": ["STRING"]}}, "python_module": "custom_nodes.p", "output_node": true},
"Effect": {"input": {"required": {"source": ["STRING"], "notes": ["STRING", {"multiline": true}], "image": ["IMAGE"]}}, "python_module": "custom_nodes.p"},
"CLIPTextEncode": {"input": {"required": {"text": ["STRING"]}}, "python_module": "nodes"},
"StringConcatenate": {"input": {}, "python_module": "nodes"},
"RegexReplace": {"input": {}, "python_module": "nodes"},
"LoadTrainingDataset": {"input": {"required": {"folder_name": ["COMBO", {"options": []}]}}, "python_module": "nodes"}
}`

func file(path string, size, created int64) files.File {
	area, rest, _ := strings.Cut(path, "/")
	return files.File{Place: files.PlaceOf(files.Area(area), rest), Size: size, Created: created}
}

// choose selects for a graph whose output is node 1, and returns the sorted paths.
func choose(t *testing.T, nodes string, all []files.File) (named, inferred string, err error) {
	t.Helper()
	info, err := workflow.ParseObjectInfo([]byte(classes))
	if err != nil {
		t.Fatal(err)
	}
	graph, err := workflow.ParseGraph([]byte("{" + nodes + "}"))
	if err != nil {
		t.Fatal(err)
	}
	got, err := staging.Select(staging.Job{Graph: graph, Info: info, Outputs: []string{"1"}, Models: graph.Models(), Files: all})
	join := func(list []files.File) string {
		var paths []string
		for _, f := range list {
			paths = append(paths, string(f.Place.Area)+"/"+f.Place.Path())
		}
		slices.Sort(paths)
		return strings.Join(paths, " ")
	}
	return join(got.Named), join(got.Inferred), err
}

func node(id int, class, inputs string) string {
	return fmt.Sprintf(`"%d": {"class_type": %q, "inputs": {%s}}`, id, class, inputs)
}

func TestSelect(t *testing.T) {
	const (
		sequence = "input/seq/f0001.exr input/seq/f0002.exr"
		uploads  = "input/clip.mp4 " + sequence + " input/seq/notes.txt input/seq2/a.png"
		results  = "output/shot/f0001.exr output/log.txt output/loras/me.safetensors output/datasets/faces/metadata.json"
	)
	var all []files.File
	for path := range strings.FieldsSeq(uploads + " " + results) {
		all = append(all, file(path, 1, 1))
	}
	for _, c := range []struct{ name, nodes, named, inferred string }{
		{"file", node(1, "LoadPath", `"video": "\"input\\clip.mp4\""`), "input/clip.mp4", ""},
		{"folder", node(1, "LoadPath", `"directory": "input/seq/"`), sequence + " input/seq/notes.txt", ""},
		{"all uploads", node(1, "LoadPath", `"directory": "input"`), uploads, ""},
		{"frame pattern", node(1, "LoadPath", `"video": "seq/f%04d.exr"`), sequence, ""},
		{"recursive glob", node(1, "LoadPath", `"video": "input/**/*.png"`), "input/seq2/a.png", ""},
		{"earlier results", node(1, "LoadPath", `"video": "/proc/self/cwd/output/shot/f####.exr"`), "output/shot/f0001.exr", ""},
		{"nested value", node(1, "Effect", `"layers": {"a": [{"src": "./clip.mp4"}]}`), "input/clip.mp4", ""},
		{"JSON in a string", node(1, "Effect", `"notes": "{\"clips\": [\"input/clip.mp4\"]}"`), "input/clip.mp4", ""},
		{"one path per line", node(1, "Effect", `"notes": "clip.mp4\r\nseq2/a.png"`), "input/clip.mp4 input/seq2/a.png", ""},
		{"root choice", node(1, "LoadText", `"root_dir": "output", "file": "log.txt"`), "output/log.txt", ""},
		{"root choice without a file", node(1, "LoadText", `"root_dir": "output", "file": "[none]"`), "", ""},
		{"append", node(1, "SaveText", `"root_dir": "output", "file": "log.txt", "append": "append"`), "output/log.txt", ""},
		{"new only", node(1, "SaveText", `"root_dir": "output", "file": "log.txt", "append": "new only"`), "", ""},
		{"saver", node(1, "SaveFrames", `"filepath": "output/shot/f%04d.exr", "output_folder": "output", "filename_prefix": "seq"`), "", ""},
		{"saver with a computed path", node(1, "SaveFrames", `"filepath": ["2", 0]`) + "," + node(2, "RegexReplace", `"string": "output"`), "", ""},
		{"converter reads uploads", node(1, "FramesToVideo", `"frame_path": "seq2", "output_path": "output/shot"`), "input/seq2/a.png", ""},
		{"converter reads results", node(1, "FramesToVideo", `"frame_path": "output/shot", "output_path": "output"`), "output/shot/f0001.exr", ""},
		{"output node with an uploaded folder", node(1, "ContactSheet", `"folder": "input/seq2"`), "input/seq2/a.png", ""},
		{"output node that may write to its folder", node(1, "ContactSheet", `"folder": "output/shot"`), "", ""},
		{"prompt word", node(1, "CLIPTextEncode", `"text": "seq"`), "", ""},
		{"multiline word", node(1, "Effect", `"notes": "seq"`), "", ""},
		{"word in an unknown input", node(1, "Effect", `"source": "seq2"`), "", "input/seq2/a.png"},
		{"area in an unknown input", node(1, "Effect", `"source": "output"`), "", ""},
		{"path in an unknown input", node(1, "Effect", `"source": "input/seq2"`), "input/seq2/a.png", ""},
		{"unconnected loader", node(1, "Effect", "") + "," + node(2, "LoadPath", `"directory": "input/"`), "", ""},
		{"wired image", node(1, "Effect", `"image": ["2", 0]`) + "," + node(2, "Effect", ""), "", ""},
		{"constant path", node(1, "LoadPath", `"video": ["2", 0]`) + "," + node(2, "StringConcatenate", `"string_a": "clip", "delimiter": ".", "string_b": "mp4"`), "input/clip.mp4", ""},
		{"computed path", node(1, "LoadPath", `"video": ["2", 0]`) + "," + node(2, "RegexReplace", `"string": "output/shot/f"`), "", uploads + " output/shot/f0001.exr"},
		{"saved model", node(1, "Effect", `"lora_1": {"on": true, "lora": "me.safetensors"}`), "output/loras/me.safetensors", ""},
		{"saved model switched off", node(1, "Effect", `"lora_1": {"lora": "me.safetensors", "on": false}`), "", ""},
		{"saved dataset", node(1, "LoadTrainingDataset", `"folder_name": "faces"`), "output/datasets/faces/metadata.json", ""},
	} {
		named, inferred, err := choose(t, c.nodes, all)
		if err != nil || named != c.named || inferred != c.inferred {
			t.Errorf("%s: got %q and inferred %q (%v), want %q and %q", c.name, named, inferred, err, c.named, c.inferred)
		}
	}
}

func TestComputedPathPrefersMatchingThenNewestUploads(t *testing.T) {
	const part = staging.MaxInferredBytes * 2 / 5
	all := []files.File{
		file("input/old_beach.mp4", part, 1), file("input/older.mp4", part, 2), file("input/new.mp4", part, 3),
		file("input/seq/1.exr", part, 4), file("input/seq/2.exr", part, 5), file("input/small.png", 1, 0),
	}
	_, got, err := choose(t, node(1, "LoadPath", `"video": ["2", 0]`)+","+node(2, "RegexReplace", `"string": "beach"`), all)
	if want := "input/new.mp4 input/old_beach.mp4 input/small.png"; got != want || err != nil {
		t.Errorf("got %q (%v), want %q", got, err, want)
	}
}

func TestOversizedFoldersAreRefused(t *testing.T) {
	all := []files.File{file("input/a.png", 1, 1), file("output/huge.mov", staging.MaxInferredBytes+1, 1)}
	for i := range staging.MaxFiles + 1 {
		all = append(all, file(fmt.Sprintf("input/seq/%d.png", i), 1, 1))
	}
	for _, name := range []string{"seq", "seq/%d.png", "output"} {
		if _, _, err := choose(t, node(1, "LoadPath", fmt.Sprintf(`"directory": %q`, name)), all); cluster.CodeOf(err) != cluster.TooLarge {
			t.Errorf("%s: got %v, want a size error", name, err)
		}
	}
	for name, want := range map[string]string{"input": "input/a.png", "output/huge.mov": "output/huge.mov"} {
		if got, _, err := choose(t, node(1, "LoadPath", fmt.Sprintf(`"directory": %q`, name)), all); got != want || err != nil {
			t.Errorf("%s: got %q (%v), want %q", name, got, err, want)
		}
	}
}
