//go:build real

package e2e_test

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// checkPersonalWeights has a node use the network and then save weights, with something of the first user's upstream.
func (w *workspaceTest) checkPersonalWeights(t *testing.T, fixture *e2e.PackFixture) {
	if err := os.WriteFile(fixture.DownloadPath("base.pth"), weightstest.Noise(20, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	upload := func() e2e.Graph { return imageGraph("LoadImage", nodeInputs{"image": "plate.png"}) }
	privateLoRA := e2e.Graph{
		"checkpoint": graphNode("CheckpointLoaderSimple", nodeInputs{"ckpt_name": "tiny.safetensors"}),
		"model":      graphNode("LoraLoaderModelOnly", nodeInputs{"model": e2e.Link("checkpoint", 0), "lora_name": "actor.safetensors", "strength_model": 1}),
	}
	for i, c := range []struct {
		name, input, source string
		graph               e2e.Graph
		shared              bool
	}{
		{"an upload", "image", "image", upload(), false},
		{"an upload, through another node", "image", "inverted", withNode(upload(), "inverted", "ImageInvert", nodeInputs{"image": e2e.Link("image", 0)}), false},
		{"a prompt", "image", "image", samplingGraph("a secret street", 5), false},
		{"a private model", "model", "model", privateLoRA, false},
		{"only a shared model", "model", "checkpoint", samplingGraph("a secret street", 5), true},
	} {
		name := fmt.Sprintf("trained-%d.pth", i)
		before := fixture.Downloads("base.pth")
		for range 2 {
			inputs := nodeInputs{c.input: e2e.Link(c.source, 0), "number": i, "attempt": w.attempt()}
			if got := runSuccessfully(t, w.first.Client, probeGraph(c.graph, "TrainWeights", inputs)).text("show"); got != name {
				t.Errorf("with %s, the node returned %q", c.name, got)
			}
		}
		if n := fixture.Downloads("base.pth") - before; n != 1 {
			t.Errorf("with %s, the first user's two jobs downloaded %d times, want once", c.name, n)
		}
		listed := runSuccessfully(t, w.second.Client, probeGraph(e2e.Graph{}, "ListTrainedWeights", nodeInputs{"attempt": w.attempt()})).text("show")
		if !c.shared {
			w.audit.record(t, strings.Contains(listed, name), "the second user has weights made from "+c.name)
		} else if !strings.Contains(listed, name) {
			t.Errorf("weights from a node that received %s were not shared: %q", c.name, listed)
		}
	}
}

// checkQuickDownloads makes downloads that can finish within one tick of the file system's clock.
func (w *workspaceTest) checkQuickDownloads(t *testing.T, fixture *e2e.PackFixture) {
	if err := os.WriteFile(fixture.DownloadPath("base.pth"), weightstest.Noise(20, 1<<10), 0o600); err != nil {
		t.Fatal(err)
	}
	before := fixture.Downloads("base.pth")
	const files = 20
	for i := range files {
		for _, client := range []*e2e.Client{w.first.Client, w.second.Client} {
			runSuccessfully(t, client, probeGraph(e2e.Graph{}, "TrainWeights", nodeInputs{"number": 100 + i, "attempt": w.attempt()}))
		}
	}
	if n := fixture.Downloads("base.pth") - before; n != files {
		t.Errorf("two users needed %d downloads for the same %d files", n, files)
	}
}

// check3DPreview runs a core node that names its file in temp: with a bare string in ComfyUI 0.33, and like an image in 0.50.
func (w *workspaceTest) check3DPreview(t *testing.T) {
	mesh := []byte("# " + w.first.marker + "\nv 0 0 0\nv 1 0 0\nv 0 1 0\nf 1 2 3\n")
	uploadTo(t, w.first.Client, "3d", "triangle.obj", mesh)
	view := nodeInputs{"viewport_state": nodeInputs{}, "width": 64, "height": 64}
	graph := e2e.Graph{
		"load":    graphNode("Load3DAdvanced", mergeInputs(nodeInputs{"model_file": "3d/triangle.obj"}, view)),
		"preview": graphNode("Preview3DAdvanced", mergeInputs(nodeInputs{"model_3d": e2e.Link("load", 0)}, view)),
	}
	for range 2 {
		output, file := runSuccessfully(t, w.first.Client, graph).Outputs["preview"], e2e.Image{Type: "temp"}
		if bare, _ := output["result"].([]any); len(bare) > 0 {
			file.Filename = fmt.Sprint(bare[0])
		} else if items, _ := output["3d"].([]any); len(items) > 0 {
			item, _ := items[0].(map[string]any)
			file.Filename, file.Subfolder = fmt.Sprint(item["filename"]), fmt.Sprint(item["subfolder"])
		} else {
			t.Fatalf("the preview has no result: %v", output)
		}
		if got := viewFile(t, w.first.Client, file); !bytes.Equal(got, mesh) {
			t.Errorf("%s contains %q", file.Filename, got)
		}
		w.audit.record(t, viewFile(t, w.second.Client, file) != nil, "the second user can open the 3D preview")
	}
}
