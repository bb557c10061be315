package workflow_test

import (
	"fmt"
	"maps"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

func TestDeliveredSize(t *testing.T) {
	onePass := func(latent string) nodes { return nodes{"decode": `VAEDecode "samples":@pass1.0`, "latent": latent} }
	for name, c := range map[string]struct {
		change nodes
		want   string
		step   int // of size.height
	}{
		"two passes":   {nil, "1280 704 121", 64},
		"three passes": {nodes{"decode": `VAEDecode "samples":@again.0`, "again": `LTXVLatentUpsampler "samples":@pass2.0, "upscale_model":@upscaler.0`}, "2560 1408 121", 64},
		"halved by an expression": {nodes{
			"size": `PrimitiveInt "height":608`, "half": `ComfyMathExpression "expression":"a/2", "values.a":@size.0`,
			"latent": `EmptyLTXVLatentVideo "width":736, "height":@half.1, "length":126`,
		}, "1472 576 121", 64},
		"a resolution selector": {nodes{"measure": `ResolutionSelector "aspect_ratio":"16:9 (Widescreen)", "megapixels":0.4, "multiple":32`}, "1728 960 121", 0},
		"MiniMax rounds up":     {onePass(`MiniMaxH3ImageToVideo "width":864, "height":480, "length":120`), "864 480 124", 0},
		"an uncropped guide":    {nodes{"crop": `LTXVAddGuide "latent":@pass1.0`}, "1280 704 0", 64},
		"an unknown model":      {onePass(`NewModel "width":864, "height":480, "length":120`), "0 0 0", 0},
		"an unknown filter":     {nodes{"video": `CreateVideo "images":@filter.0`, "filter": `Filter "images":@decode.0`}, "0 0 0", 64},
		"an upscaled second file": {nodes{
			"parts": `GetVideoComponents "video":@video.0`, "larger": `ImageScaleBy "scale_by":2, "image":@parts.0`,
			"video2": `CreateVideo "fps":@parts.2, "images":@larger.0`, "save2": `SaveVideo "video":@video2.0`,
		}, "2560 1408 121", 64},
		"the size of a file":    {nodes{"size": `LoadImage "image":"a.png"`}, "0 0 121", 0},
		"played back and forth": {nodes{"save": `VHS_VideoCombine "images":@decode.0, "pingpong":true`}, "1280 704 0", 64},
	} {
		all := twoPassVideo()
		maps.Copy(all, c.change)
		g := all.graph(t, nil)
		s, step := g.DeliveredSize(), g.ProbeSize(nil).Step(workflow.InputID{Node: "size", Input: "height"})
		if got := fmt.Sprint(s.Width, s.Height, s.Frames); got != c.want || step != c.step {
			t.Errorf("%s: got %s with step %d, want %s with step %d", name, got, step, c.want, c.step)
		}
		if _, upscaled := c.change["parts"]; upscaled && s.FPS != 24 {
			t.Errorf("%s: got %v fps", name, s.FPS)
		}
		if e := g.EstimatedSize(); e.Width*e.Height*e.Frames == 0 {
			t.Errorf("%s: the estimate is %+v", name, e)
		}
	}
}
