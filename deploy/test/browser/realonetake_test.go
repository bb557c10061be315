//go:build real

package browser_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/comfy/saved"
)

// TestRealOneTakeAtTrueSize plays the story at the templates' own size, which shrunken ones don't round in the same way.
func TestRealOneTakeAtTrueSize(t *testing.T) {
	c := &realClass{classFixture: newClassFixture(t)}
	c.addFilmTemplates(t)
	script, args := filepath.Join(tinyTemplates, "write_templates.py"), []string{"--true-size", c.templates, c.modelHub}
	runTool(t, c.python, slices.Concat([]string{script}, args, slices.DeleteFunc([]string{os.Getenv("COMFYUME_TEMPLATES")}, func(dir string) bool { return dir == "" }))...)
	runTool(t, c.python, slices.Concat([]string{script}, args, []string{"--official", officialTemplate + ".json"})...)
	c.startAgent(t)
	templates := realFilmTemplates
	templates.frames = 9
	s := newOneTakeStory(newFilmStory(t, &c.story, templates))
	s.frameOnly = true // The resizes that it measures only apply to a start image.
	s.play(t, s.page, s.steps()...)

	continued := s.versions[s.chosen[1]]
	prompts := map[string]map[string]saved.Node{"draft": s.promptOf(t, continued[0]), "full": s.promptOf(t, continued[1])}
	if width, height := s.sizeOf(t, continued[1]); width != 1280 || height != 704 {
		t.Errorf("the full render is %d x %d", width, height)
	}
	c.exported = unpack(t, s.fetch(t, "/workshop/takes/home.zip"), c.home)
	c.exported = slices.DeleteFunc(c.exported, func(name string) bool { return strings.HasPrefix(name, "Rendered cuts") })
	var opened json.RawMessage
	second := s.versions[s.chosen[0]][2]
	s.api.JSON(t, "GET", "/workshop/takes/"+second.ID+"/workflow", nil, &opened)
	// Without its (as rendered) workflow, this version is reproduced from the one that opens in ComfyUI.
	name := c.exported[slices.IndexFunc(c.exported, func(name string) bool { return strings.HasSuffix(name, second.File.Filename) })]
	asOpened := strings.TrimSuffix(name, ".mp4") + " as opened"
	lay(t, filepath.Join(c.home, "user/default/workflows/Takes", asOpened+".json"), opened)
	lay(t, filepath.Join(c.home, "../Takes", asOpened+".mp4"), download(t, s.api, second.File))
	c.exported = append(c.exported, asOpened+".mp4")

	for name, size := range map[string]image.Point{"draft": {640, 352}, "full": {1280, 704}} {
		across, down := zoomOfTestCard(t, c.api, prompts[name], size)
		fmt.Printf("one_take join=%s zoom_across=%.2f%% zoom_down=%.2f%%\n", name, 100*across, 100*down)
		if max(math.Abs(across), math.Abs(down)) >= 0.003 {
			t.Errorf("the continued %s zooms in by %.2f%% and %.2f%%", name, 100*across, 100*down)
		}
	}
	s.page.Goto("about:blank")
	s.board.Goto("about:blank")
	c.rerunInPlainComfyUI(t, nil)
	fmt.Printf("one_take exported=%d identical_in_plain_comfyui=%d\n", len(c.exported), c.identical)
}

// zoomOfTestCard sends a card of a frame's size through a prompt's resizes, and then through the crop with which the model's
// node fits it to the video. It returns the largest growth of the distance between the card's lines.
func zoomOfTestCard(t *testing.T, api *e2e.Client, prompt map[string]saved.Node, size image.Point) (across, down float64) {
	card := image.NewRGBA(image.Rectangle{Max: size})
	isLine := func(at, side int) uint8 {
		if min(math.Abs(float64(at-side/8)), math.Abs(float64(at-7*side/8))) < 3 {
			return 255
		}
		return 0
	}
	for y := range size.Y {
		for x := range size.X {
			card.SetRGBA(x, y, color.RGBA{R: isLine(x, size.X), G: isLine(y, size.Y), A: 255})
		}
	}
	var content bytes.Buffer
	if err := png.Encode(&content, card); err != nil {
		t.Fatal(err)
	}
	name, graph := fmt.Sprintf("card-%d.png", size.X), map[string]any{}
	upload(t, api, nil, name, content.Bytes())
	var include func(id string)
	include = func(id string) {
		n := prompt[id]
		if graph[id] = n; n.Class == "LoadImage" {
			n.Inputs["image"] = json.RawMessage(fmt.Sprintf("%q", name))
		}
		for _, raw := range n.Inputs {
			var link []any
			if json.Unmarshal(raw, &link) == nil {
				include(link[0].(string))
			}
		}
	}
	for id, n := range prompt {
		var link []any
		if n.Class != "LTXVImgToVideoInplace" || json.Unmarshal(n.Inputs["image"], &link) != nil {
			continue
		}
		include(link[0].(string))
		graph["fit "+id] = e2e.Node{Class: "ImageScale", Inputs: map[string]any{"image": link, "upscale_method": "bilinear", "width": size.X, "height": size.Y, "crop": "center"}}
		graph["save "+id] = e2e.Node{Class: "SaveImage", Inputs: map[string]any{"images": e2e.Link("fit "+id, 0), "filename_prefix": "card"}}
	}
	var queued struct {
		ID string `json:"prompt_id"`
	}
	api.JSON(t, "POST", "/prompt", map[string]any{"prompt": graph}, &queued)
	var history map[string]struct {
		Outputs map[string]struct{ Images []e2e.Image }
	}
	e2e.Until(t, classTimeout, "the cards are saved", func() bool {
		api.JSON(t, "GET", "/history/"+queued.ID, nil, &history)
		return len(history) > 0
	})
	if outputs := history[queued.ID].Outputs; len(outputs) != 2 {
		t.Fatalf("want a card for each stage: %v", outputs)
	}
	for _, output := range history[queued.ID].Outputs {
		result, err := png.Decode(bytes.NewReader(download(t, api, output.Images[0])))
		if err != nil {
			t.Fatal(err)
		}
		x, y := lineDistances(result)
		wantX, wantY := lineDistances(card)
		across, down = max(across, math.Abs(x/wantX-1)), max(down, math.Abs(y/wantY-1))
	}
	return across, down
}

// lineDistances returns the distance between the centres of a card's two red columns, and that between its green rows.
func lineDistances(card image.Image) (across, down float64) {
	size := card.Bounds().Size()
	distance := func(side int, level func(at int) uint32) float64 {
		var sum, weight [2]float64
		for at := range side {
			half, w := 2*at/side, max(0, float64(level(at))-0x4000) // Compression adds faint noise.
			sum[half], weight[half] = sum[half]+w*float64(at), weight[half]+w
		}
		return sum[1]/weight[1] - sum[0]/weight[0]
	}
	across = distance(size.X, func(x int) uint32 { r, _, _, _ := card.At(x, size.Y/2).RGBA(); return r })
	down = distance(size.Y, func(y int) uint32 { _, g, _, _ := card.At(size.X/2, y).RGBA(); return g })
	return across, down
}
