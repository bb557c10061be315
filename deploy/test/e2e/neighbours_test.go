//go:build real

package e2e_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// outputKind is one way in which ComfyUI shows or saves something.
type outputKind struct {
	name   string
	source string // node 1
	class  string // node 9
	inputs map[string]any
	embeds bool // the prompt and the workflow stand in the file
	media  bool // ffprobe understands it
}

// sources of what is saved; each gives the same to everybody.
var sources = map[string]e2e.Node{
	"images": {Class: "EmptyImage", Inputs: map[string]any{"width": 64, "height": 64, "batch_size": 8, "color": 0x336699}},
	"mask":   {Class: "SolidMask", Inputs: map[string]any{"value": 0.5, "width": 64, "height": 64}},
	"audio":  {Class: "EmptyAudio", Inputs: map[string]any{"duration": 0.5, "sample_rate": 44100, "channels": 2}},
	"latent": {Class: "EmptyLatentImage", Inputs: map[string]any{"width": 64, "height": 64, "batch_size": 1}},
	"text":   {Class: "PrimitiveString", Inputs: map[string]any{"value": "ours"}},
	"svg":    {Class: "ComfyumeTestSVG", Inputs: map[string]any{"colour": "teal"}},
	"mesh":   {Class: "ComfyumeTestMesh", Inputs: map[string]any{"size": 1.0}},
}

// from1 is the input that comes from node 1, and what else a node wants.
func from1(input string, more ...any) map[string]any {
	m := map[string]any{input: e2e.Link("1", 0)}
	for i := 0; i+1 < len(more); i += 2 {
		m[more[i].(string)] = more[i+1]
	}
	return m
}

var outputKinds = []outputKind{
	{"png", "images", "SaveImage", from1("images", "filename_prefix", "shots/a"), true, true},
	{"preview", "images", "PreviewImage", from1("images"), true, true},
	{"mask", "mask", "MaskPreview", from1("mask"), false, true},
	{"webp", "images", "SaveAnimatedWEBP", from1("images", "filename_prefix", "a", "fps", 8, "lossless", false, "quality", 80, "method", "fastest"), true, false},
	{"apng", "images", "SaveAnimatedPNG", from1("images", "filename_prefix", "a", "fps", 8, "compress_level", 1), true, true},
	{"png16", "images", "SaveImageAdvanced", from1("images", "filename_prefix", "a", "format", "png", "format.bit_depth", "16-bit", "format.input_color_space", "sRGB"), true, true},
	{"exr", "images", "SaveImageAdvanced", from1("images", "filename_prefix", "a", "format", "exr", "format.bit_depth", "32-bit float", "format.input_color_space", "linear"), true, false},
	{"latent", "latent", "SaveLatent", from1("samples", "filename_prefix", "a"), true, false},
	{"flac", "audio", "SaveAudio", from1("audio", "filename_prefix", "a"), true, true},
	{"mp3", "audio", "SaveAudioMP3", from1("audio", "filename_prefix", "a", "quality", "128k"), true, true},
	{"opus", "audio", "SaveAudioOpus", from1("audio", "filename_prefix", "a", "quality", "128k"), true, true},
	{"sound", "audio", "PreviewAudio", from1("audio"), true, true},
	{"webm", "images", "SaveWEBM", from1("images", "filename_prefix", "a", "codec", "vp9", "fps", 8, "crf", 32), true, true},
	{"mp4", "images", "SaveVideo", map[string]any{"video": e2e.Link("3", 0), "filename_prefix": "video/a", "format": "auto", "codec": "auto"}, true, true},
	{"mp4, prefix from a node", "images", "SaveVideo", map[string]any{"video": e2e.Link("3", 0), "filename_prefix": e2e.Link("5", 0), "format": "auto", "codec": "auto"}, true, true},
	{"svg", "svg", "SaveSVGNode", from1("svg", "filename_prefix", "a"), true, false},
	{"glb", "mesh", "SaveGLB", from1("mesh", "filename_prefix", "a"), true, false},
	{"txt", "text", "SaveText", from1("text", "filename_prefix", "a", "format", "txt"), false, false},
	{"any", "text", "PreviewAny", from1("source"), false, false},
	{"compare", "images", "ImageCompare", map[string]any{"image_a": e2e.Link("1", 0), "image_b": e2e.Link("1", 0), "compare_view": map[string]any{"__value__": []any{}}}, false, true},
}

func (k outputKind) graph() e2e.Graph {
	g := e2e.Graph{"1": sources[k.source], "9": {Class: k.class, Inputs: k.inputs}}
	if k.class == "SaveVideo" {
		g["3"] = e2e.Node{Class: "CreateVideo", Inputs: from1("images", "fps", 8)}
		g["5"] = e2e.Node{Class: "PrimitiveString", Inputs: map[string]any{"value": "video/linked"}}
	}
	return g
}

// conformNeighbours wants every kind of result to be its owner's, also when
// somebody else has just had the same made: the workflow in it, and the names.
func conformNeighbours(t *testing.T, a *e2e.Agent) {
	people := []string{"user001", "user002"}
	ran, leaks := 0, 0
	for _, k := range outputKinds {
		g := k.graph()
		for id, n := range g {
			if code, _, raw, err := a.Client(people[0]).Do("GET", "/object_info/"+n.Class, nil); err != nil || code != 200 || len(raw) < 10 {
				t.Logf("not run: %s, this ComfyUI has no %s (node %s)", k.name, n.Class, id)
				g = nil
				break
			}
		}
		if g == nil {
			continue
		}
		ran++
		for _, me := range people {
			found := ownFiles(t, a.Client(me), g, me)
			if len(found) == 0 && k.embeds {
				t.Errorf("%s: %s got no file", k.name, me)
			}
			for _, f := range found {
				for _, other := range people {
					if other != me && bytes.Contains(f, []byte(canary(other))) {
						leaks++
						t.Errorf("%s: the file of %s holds the workflow of %s", k.name, me, other)
					}
				}
				if k.embeds && !bytes.Contains(f, []byte(canary(me))) {
					t.Errorf("%s: the file of %s does not hold their own workflow", k.name, me)
				}
				if i := bytes.Index(f, []byte("gw-files")); i >= 0 && k.embeds {
					leaks++
					t.Errorf("%s: a name of the worker is in the file of %s: %q", k.name, me, f[max(0, i-60):min(len(f), i+60)])
				}
				if k.media {
					playable(t, k.name, f)
				}
			}
		}
	}
	fmt.Printf("isolation kinds=%d people=%d leaks=%d\n", ran, len(people), leaks)
}

func canary(user string) string { return "SECRET-NOTE-OF-" + strings.ToUpper(user) }

// ownFiles runs a graph with a workflow in which somebody's note stands, and
// fetches all that came of it.
func ownFiles(t *testing.T, c *e2e.Client, g e2e.Graph, me string) (out [][]byte) {
	t.Helper()
	client := "neighbours-" + me
	ws := c.Socket(t, client)
	var accepted struct {
		PromptID string `json:"prompt_id"`
	}
	workflow := map[string]any{"nodes": []any{map[string]any{"id": 1, "type": "Note", "widgets_values": []string{canary(me)}}}}
	c.JSON(t, "POST", "/prompt", map[string]any{"prompt": g, "client_id": client, "extra_data": map[string]any{"extra_pnginfo": map[string]any{"workflow": workflow}}}, &accepted)
	ws.UntilEnd(t, accepted.PromptID, 2*time.Minute)
	var history map[string]struct {
		Outputs map[string]map[string]json.RawMessage `json:"outputs"`
		Status  struct {
			Str string `json:"status_str"`
		} `json:"status"`
	}
	c.JSON(t, "GET", "/history/"+accepted.PromptID, nil, &history)
	e := history[accepted.PromptID]
	if e.Status.Str != "success" {
		t.Errorf("%v ended with %s", g["9"], e.Status.Str)
	}
	for _, output := range e.Outputs {
		for key, raw := range output {
			var items []e2e.Image
			if key == "animated" || json.Unmarshal(raw, &items) != nil { // a flag, a text or a number
				continue
			}
			for _, i := range items {
				code, _, file, err := c.Do("GET", i.Path(), nil)
				if err != nil || code != 200 {
					t.Errorf("fetching %v of %s: %d, %v", i, raw, code, err)
				}
				out = append(out, file)
			}
		}
	}
	return out
}

// playable wants a file to be read without a complaint; ffprobe checks sums.
func playable(t *testing.T, name string, file []byte) {
	t.Helper()
	ffprobe, err := exec.LookPath("ffprobe")
	if err != nil {
		t.Log("not checked: ffprobe is not installed")
		return
	}
	cmd := exec.Command(ffprobe, "-v", "warning", "-err_detect", "crccheck", "-show_entries", "format=duration,format_name", "-")
	cmd.Stdin = bytes.NewReader(file)
	out, err := cmd.CombinedOutput()
	lines := slices.DeleteFunc(strings.Split(string(out), "\n"), func(l string) bool {
		// ComfyUI's own mp3 files get the last one, too.
		return l == "" || strings.HasPrefix(l, "[FORMAT]") || strings.HasPrefix(l, "[/FORMAT]") || strings.HasPrefix(l, "format_name=") || strings.HasPrefix(l, "duration=") ||
			strings.Contains(l, "invalid concatenated file detected")
	})
	if err != nil || len(lines) > 0 {
		t.Errorf("%s: ffprobe says %v %s", name, err, strings.Join(lines, "\n"))
	}
}
