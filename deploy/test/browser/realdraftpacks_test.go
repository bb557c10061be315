//go:build real

package browser_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// TestRealDraftsWithPackNodes drafts and finishes workflows that end in the LTXVideo pack's decoders and Video Combine.
func TestRealDraftsWithPackNodes(t *testing.T) {
	clones := e2e.RequirePacks(t)
	c := &realClass{classFixture: newClassFixture(t)}
	c.addFilmTemplates(t)
	c.addVideoPacks(t, clones)
	c.startAgent(t)
	c.api = c.agent.Client("user001")
	f := &filmStory{story: &c.story, seen: map[string]bool{}}
	run := func(request map[string]any) filmTake {
		f.api.JSON(t, "POST", "/workshop/new", request, nil)
		return f.newTakes(t, 1)[0]
	}
	stock := run(map[string]any{"template": distilledTemplate + ".json"})
	var history map[string]struct{ Prompt []json.RawMessage }
	f.api.JSON(t, "GET", "/history/"+stock.Job, nil, &history)
	for decoder, inputs := range map[string]map[string]any{
		"LTXVTiledVAEDecode":               {"horizontal_tiles": 2, "vertical_tiles": 1, "overlap": 1},
		"LTXVSpatioTemporalTiledVAEDecode": {"spatial_tiles": 1, "spatial_overlap": 1, "temporal_tile_length": 3, "temporal_overlap": 1},
	} {
		var graph e2e.Graph
		if err := json.Unmarshal(history[stock.Job].Prompt[2], &graph); err != nil {
			t.Fatal(err)
		}
		usePackNodes(graph, decoder, inputs)
		queueInShot(t, f.api, 1, graph)
		whole := f.newTakes(t, 1)[0]
		draft := run(map[string]any{"take": whole.ID, "draft": true})
		full := run(map[string]any{"take": draft.ID, "in_full": true, "as_version": true})
		again := run(map[string]any{"take": draft.ID, "in_full": true, "as_version": true, "new_seeds": true})
		streams := func(take filmTake) string { return decodedStreams(t, writeTemp(t, download(t, f.api, take.File))) }
		var listed struct {
			InUse string `json:"in_use"`
		}
		f.api.JSON(t, "GET", "/workshop/takes/"+draft.ID, nil, &listed)
		small, _ := f.sizeOf(t, draft)
		large, _ := f.sizeOf(t, full)
		if got := streams(full); got != streams(whole) || got == streams(again) || !strings.Contains(got, ",a,") || large != 2*small || listed.InUse != again.ID {
			t.Errorf("%s: the draft is %d wide, %s is in use, and the full render is %d wide with\n%sbut the whole job has\n%s", decoder, small, listed.InUse, large, got, streams(whole))
		}
		fmt.Printf("stages decoder=%s saver=VHS_VideoCombine draft_width=%d full_width=%d equals_uncut=%t\n", decoder, small, large, !t.Failed())
	}
}

// addVideoPacks installs VideoHelperSuite with its libraries, and LTXVideo's decoders without the rest of that pack,
// which doesn't import in this ComfyUI.
func (f *classFixture) addVideoPacks(t *testing.T, clones string) {
	suite, decoders := filepath.Join(f.comfyUI, "custom_nodes/ComfyUI-VideoHelperSuite"), f.folder(t, "ComfyUI/custom_nodes/ComfyUI-LTXVideo")
	runTool(t, "cp", "-R", filepath.Join(clones, filepath.Base(suite)), suite)
	pins := regexp.MustCompile(`(?m)^(opencv-python-headless|imageio-ffmpeg)==\S+`).FindAllString(fileText(t, "../e2e/testdata/packs/libraries.txt"), -1)
	install := []string{"-m", "pip", "--python", f.python, "install", "--quiet", "--no-deps", "--only-binary=:all:", "--target", filepath.Join(suite, "libraries")}
	runTool(t, "python3", slices.Concat(install, pins)...)
	start := filepath.Join(suite, "__init__.py")
	lay(t, start, []byte("import os, sys\nsys.path.append(os.path.join(os.path.dirname(__file__), 'libraries'))\n"+fileText(t, start)))
	for _, name := range []string{"nodes_registry.py", "tiled_vae_decode.py"} {
		runTool(t, "cp", filepath.Join(clones, filepath.Base(decoders), name), decoders)
	}
	lay(t, filepath.Join(decoders, "__init__.py"), []byte("from . import tiled_vae_decode\nfrom .nodes_registry import NODE_CLASS_MAPPINGS\n"))
	runTool(t, "chmod", "-R", "a+rX", suite, decoders)
}

// usePackNodes replaces a prompt's video decoder, and its Create Video and Save Video nodes.
func usePackNodes(graph e2e.Graph, decoder string, inputs map[string]any) {
	for id, n := range graph {
		switch n.Class {
		case "VAEDecode", "VAEDecodeTiled":
			inputs["vae"], inputs["latents"], inputs["last_frame_fix"] = n.Inputs["vae"], n.Inputs["samples"], false
			inputs["working_device"], inputs["working_dtype"] = "auto", "auto"
			graph[id] = e2e.Node{Class: decoder, Inputs: maps.Clone(inputs)}
		case "CreateVideo":
			graph[id] = e2e.Node{Class: "VHS_VideoCombine", Inputs: map[string]any{
				"images": n.Inputs["images"], "audio": n.Inputs["audio"], "frame_rate": 24, "loop_count": 0, "filename_prefix": "combined",
				"format": "video/h264-mp4", "pingpong": false, "save_output": true,
			}}
		case "SaveVideo":
			delete(graph, id)
		}
	}
}
