package stages_test

import (
	"reflect"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/internal/stages"
)

const added = "workshop_continue_"

var leadIn = stages.LeadIn{File: "draft.mov", Frames: 25, FPS: 24, Sound: true}

// timedStages is twoStages with a length. Without an image, its setters are bypassed, as in LTX-2.3's text-to-video.
func timedStages(image bool) graph {
	g := twoStages()
	g.add("empty", "EmptyLTXVLatentVideo", "width", 64.0, "height", 64.0, "length", 49.0)
	g.add("silence", "LTXVEmptyLatentAudio", "frames_number", 49.0, "frame_rate", 24.0, "audio_vae", link("model", 0))
	g.add("model", "LatentUpscaleModelLoader", "model_name", "ltx-2-spatial-upscaler-x2-1.0.safetensors")
	g["second"].Inputs["sigmas"] = link("sigmas", 0)
	g.add("off", "PrimitiveBoolean", "value", !image)
	g["up"].Inputs["vae"], g["video"].Inputs["fps"] = link("model", 0), 24.0
	g["pin1"].Inputs["bypass"], g["pin2"].Inputs["bypass"] = link("off", 0), link("off", 0)
	return g
}

func withStart(t *testing.T, g graph, start stages.Start) comfy.PromptRequest {
	t.Helper()
	req, err := stages.WithStart(comfy.PromptRequest{Prompt: rawjson.Encode(g), ExtraData: []byte(`{"extra_pnginfo":{"workflow":{"id":"a"}}}`)}, start)
	if err != nil {
		t.Fatal(err)
	}
	return req
}

func TestStartKeepsTheLengthAndCanBeUndone(t *testing.T) {
	for name, tc := range map[string]struct {
		image bool
		lead  stages.LeadIn
	}{
		"image to video": {true, leadIn},
		"text to video":  {false, leadIn},
		"short, silent":  {false, stages.LeadIn{File: "draft.mov", Frames: 9, FPS: 24}},
		"only the frame": {false, stages.LeadIn{}},
	} {
		t.Run(name, func(t *testing.T) {
			own, start := timedStages(tc.image), stages.Start{Image: "start.png", LeadIn: tc.lead}
			req := withStart(t, own, start)
			g, _ := workflow.ParseGraph(req.Prompt)
			ran := parse(t, req.Prompt).runs()
			if frames := g.DeliveredSize().Frames; frames != 49 || ran["pin1"] || ran["pin2"] || ran[added+"sound1"] != tc.lead.Sound {
				t.Errorf("it delivers %d frames and runs %v", frames, ran)
			}
			if comfy.Workflow(req.ExtraData) != nil || comfy.Canvas(req.ExtraData) == nil {
				t.Errorf("the canvas workflow isn't set aside in %s", req.ExtraData)
			}
			draft, err := stages.Draft(req)
			if err != nil {
				t.Fatal(err)
			}
			back, got := stages.WithoutStart(stages.WholeRequest(draft))
			if got != start || !reflect.DeepEqual(parse(t, back.Prompt), own) || comfy.Workflow(back.ExtraData) == nil {
				t.Errorf("undoing gives %+v and %s", got, back.Prompt)
			}
			if _, err := stages.WithStart(req, start); err == nil {
				t.Error("it got a second start")
			}
		})
	}
}

func TestJoinReplacesTheSecondStagesLeadIn(t *testing.T) {
	whole := withStart(t, timedStages(true), stages.Start{Image: "start.png", LeadIn: leadIn}).Prompt
	full, err := stages.Finish(whole, latents)
	if err != nil {
		t.Fatal(err)
	}
	if ran := parse(t, full).runs(); ran["first"] || !ran[added+"sound2"] || !ran[added+"picture2"] {
		t.Errorf("the full render runs %v", ran)
	}
	joined, err := stages.Join(full, "full.mov")
	if err != nil {
		t.Fatal(err)
	}
	if g := parse(t, joined); g.runs()[added+"clip"] || g["workshop_start_image"].Inputs["file"] != "full.mov" || !g.runs()["workshop_start_image_held"] {
		t.Errorf("the joined render runs %v", g.runs())
	}
	again, err := stages.WithoutLatents(joined)
	if ran := parse(t, again).runs(); err != nil || !ran["first"] || !ran[added+"clip"] || !ran["workshop_start_image"] {
		t.Errorf("without latents, it runs %v (%v)", ran, err)
	}
	if !reflect.DeepEqual(parse(t, stages.Whole(joined)), parse(t, whole)) {
		t.Errorf("undoing the join gives %s", stages.Whole(joined))
	}
}

func TestOnlyPlainLTXStagesContinue(t *testing.T) {
	for name, change := range map[string]func(graph){
		"a guide": func(g graph) {
			g.add("guide", "LTXVAddGuide", "latent", link("empty", 0))
			g["pin1"].Inputs["latent"], g["crop"].Inputs["positive"] = link("guide", 2), link("guide", 0)
		},
		"supplied sound":    func(g graph) { g.add("silence", "LTXVAudioVAEEncode") },
		"a supplied voice":  func(g graph) { g.add("text", "LTXVReferenceAudio") },
		"a processed image": func(g graph) { g.add("resize", "ImageInvert", "image", link("load", 0)) },
	} {
		g := timedStages(true)
		change(g)
		if _, ok := stages.CanContinue(rawjson.Encode(g)); ok {
			t.Errorf("a workflow with %s can continue", name)
		}
	}
}
