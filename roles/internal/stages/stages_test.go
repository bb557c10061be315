package stages_test

import (
	"encoding/json"
	"errors"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/internal/stages"
)

type node struct {
	Class  string            `json:"class_type"`
	Inputs map[string]any    `json:"inputs"`
	Meta   map[string]string `json:"_meta,omitempty"`
}

type graph map[string]node

func link(id string, slot int) []any { return []any{id, float64(slot)} }

// add takes the inputs' names and values in turn.
func (g graph) add(id, class string, inputs ...any) {
	g[id] = node{Class: class, Inputs: map[string]any{}}
	for pair := range slices.Chunk(inputs, 2) {
		g[id].Inputs[pair[0].(string)] = pair[1]
	}
}

// twoStages has the shape of LTX-2's image-to-video templates.
func twoStages() graph {
	g := graph{}
	g.add("load", "LoadImage", "image", "start.png")
	g.add("resize", "ResizeImagesByLongerEdge", "images", link("load", 0))
	g.add("text", "CLIPTextEncode", "text", `A "workshop_moved": sign`)
	g.add("empty", "EmptyLTXVLatentVideo")
	g.add("silence", "LTXVEmptyLatentAudio")
	g.add("pin1", "LTXVImgToVideoInplace", "image", link("resize", 0), "latent", link("empty", 0))
	g.add("join1", "LTXVConcatAVLatent", "video_latent", link("pin1", 0), "audio_latent", link("silence", 0))
	g.add("sigmas", "ManualSigmas", "sigmas", "1., 0.5, 0.0")
	g.add("first", "SamplerCustomAdvanced", "latent_image", link("join1", 0), "sigmas", link("sigmas", 0), "guider", link("text", 0))
	g.add("split", "LTXVSeparateAVLatent", "av_latent", link("first", 0))
	g.add("crop", "LTXVCropGuides", "latent", link("split", 0), "positive", link("text", 0))
	g.add("model", "LatentUpscaleModelLoader", "model_name", "spatial-x2.safetensors")
	g.add("up", "LTXVLatentUpsampler", "samples", link("crop", 2), "upscale_model", link("model", 0))
	g.add("pin2", "LTXVImgToVideoInplace", "image", link("resize", 0), "latent", link("up", 0))
	g.add("join2", "LTXVConcatAVLatent", "video_latent", link("pin2", 0), "audio_latent", link("split", 1))
	g.add("second", "SamplerCustomAdvanced", "latent_image", link("join2", 0), "guider", link("crop", 0))
	g.add("last", "LTXVSeparateAVLatent", "av_latent", link("second", 1))
	g.add("picture", "VAEDecode", "samples", link("last", 0))
	g.add("sound", "LTXVAudioVAEDecode", "samples", link("last", 1))
	g.add("video", "CreateVideo", "images", link("picture", 0), "audio", link("sound", 0))
	g.add("save", "SaveVideo", "video", link("video", 0), "filename_prefix", "video/shot")
	titled := g["pin2"]
	titled.Meta = map[string]string{"title": "Second pass"}
	g["pin2"] = titled
	return g
}

func parse(t *testing.T, raw []byte) (g graph) {
	t.Helper()
	if err := json.Unmarshal(raw, &g); err != nil {
		t.Fatal(err)
	}
	return g
}

// runs returns the nodes that ComfyUI would execute with its cache off.
func (g graph) runs() map[string]bool {
	ran := map[string]bool{}
	var visit func(string)
	visit = func(id string) {
		if ran[id] {
			return
		}
		ran[id] = true
		for _, value := range g[id].Inputs {
			if source, isLink := value.([]any); isLink {
				visit(source[0].(string))
			}
		}
	}
	for id, n := range g {
		if strings.HasPrefix(n.Class, "Save") || strings.HasPrefix(n.Class, "Preview") {
			visit(id)
		}
	}
	return ran
}

var latents = []string{"video/a.latent [output]", "video/b.latent [output]"}

func TestEachJobRunsOneStage(t *testing.T) {
	whole := rawjson.Encode(twoStages())
	draft, err := stages.Draft(comfy.PromptRequest{Prompt: whole, PartialExecutionTargets: []string{"save"}})
	if err != nil {
		t.Fatal(err)
	}
	g := parse(t, draft.Prompt)
	if len(draft.PartialExecutionTargets) != 3 || !stages.IsDraft(draft.Prompt) || stages.IsCut(whole) {
		t.Errorf("the draft has the targets %v", draft.PartialExecutionTargets)
	}
	for slot, id := range draft.PartialExecutionTargets[1:] {
		if in := g[id].Inputs; !reflect.DeepEqual(in["samples"], link("split", slot)) || !strings.HasPrefix(in["filename_prefix"].(string), "video/") {
			t.Errorf("%s has %v", id, in)
		}
	}
	if got := g["picture"].Inputs["samples"]; !reflect.DeepEqual(got, link("crop", 2)) {
		t.Errorf("the draft decodes %v, want the picture without its guide frames", got)
	}
	if restored := stages.WholeRequest(draft); !slices.Equal(restored.PartialExecutionTargets, []string{"save"}) {
		t.Errorf("the whole request has the targets %v", restored.PartialExecutionTargets)
	}

	full, _ := stages.Finish(whole, latents)
	joined, err := stages.Join(full, "frame.png")
	if err != nil || stages.IsDraft(joined) || stages.StartImage(whole) != "start.png" {
		t.Fatalf("joining failed: %v", err)
	}
	parsed, _ := workflow.ParseGraph(joined)
	if got := stages.Latents(parsed); !slices.Equal(got, latents) {
		t.Errorf("the full render loads %v", got)
	}
	again, _ := stages.WithoutLatents(joined)
	g = parse(t, again)
	imageOf := func(id string) any { return g[g[id].Inputs["image"].([]any)[0].(string)].Inputs["image"] }
	if !g.runs()["first"] || imageOf("pin2") != "frame.png" || !reflect.DeepEqual(g["pin1"], twoStages()["pin1"]) || g["load"].Inputs["image"] != "start.png" {
		t.Errorf("without latents, the joined prompt is %s", again)
	}
	if _, err := stages.Finish(whole, latents[:1]); !errors.Is(err, stages.ErrNoLatents) {
		t.Errorf("with one latent: %v", err)
	}
}

func TestDoubtfulWorkflowsAreDeclined(t *testing.T) {
	for want, change := range map[string]func(graph){
		"more than once":    func(g graph) { g.add("up2", "LTXVLatentUpsampler", "samples", link("last", 0)) },
		"exactly one video": func(g graph) { g.add("still", "SaveImage", "images", link("picture", 0)) },
		"processed further": func(g graph) { g.add("video", "FrameInterpolate", "images", link("picture", 0)) },
		"adds to the picture": func(g graph) {
			g.add("pin2", "LTXVAddGuide", "latent", link("up", 0))
		},
		"change the length": func(g graph) { g["model"].Inputs["model_name"] = "temporal-x2.safetensors" },
		"sound is supplied": func(g graph) { g.add("silence", "SetLatentNoiseMask") },
		"leaves noise":      func(g graph) { g["sigmas"].Inputs["sigmas"] = "1.0, 0.40" },
		"feeds other nodes": func(g graph) { g.add("peek", "PreviewAny", "source", link("first", 1)) },
		"aren't cropped":    func(g graph) { g.add("pin1", "LTXVAddGuide", "latent", link("empty", 0)) },
		"its own start image": func(g graph) {
			g.add("draw", "KSampler", "latent_image", link("empty", 0))
			g.add("load", "VAEDecode", "samples", link("draw", 0))
		},
	} {
		g := twoStages()
		change(g)
		if _, err := stages.Draft(comfy.PromptRequest{Prompt: rawjson.Encode(g)}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestPackDecodersAndVideoCombineHaveDrafts(t *testing.T) {
	for _, c := range []struct {
		decoder, format string
		saves, accepted bool
	}{
		{"LTXVTiledVAEDecode", "video/h264-mp4", true, true},
		{"LTXVSpatioTemporalTiledVAEDecode", "video/ProRes", true, true},
		{"VAEDecode", "video/h264-mp4", false, false},
		{"VAEDecode", "image/gif", true, false},
	} {
		g := twoStages()
		delete(g, "video")
		g.add("picture", c.decoder, "latents", link("last", 0))
		g.add("save", "VHS_VideoCombine", "images", link("picture", 0), "audio", link("sound", 0), "format", c.format, "save_output", c.saves)
		if _, err := stages.Draft(comfy.PromptRequest{Prompt: rawjson.Encode(g)}); (err == nil) != c.accepted {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestSecondSeedOutlastsTheCut(t *testing.T) {
	g := twoStages()
	g.add("noise", "RandomNoise", "noise_seed", 1.0)
	g["first"].Inputs["noise"], g["second"].Inputs["noise"] = link("noise", 0), link("noise", 0)
	if own := stages.SecondStageNodes(rawjson.Encode(g)); own["noise"] || own["first"] || !own["second"] {
		t.Errorf("the second stage has %v to itself", own)
	}
	reseeded, _ := stages.AddSecondSeed(rawjson.Encode(g), []byte("7"))
	full, err := stages.Finish(reseeded, latents)
	g = parse(t, stages.Whole(full))
	seedOf := func(id string) any { return g[g[id].Inputs["noise"].([]any)[0].(string)].Inputs["noise_seed"] }
	if err != nil || seedOf("first") != 1.0 || seedOf("second") != 7.0 {
		t.Errorf("the whole prompt is %s (%v)", stages.Whole(full), err)
	}
}

func TestAnEditedStartImageIsNotReplaced(t *testing.T) {
	g := twoStages()
	g.add("resize", "ImageFlip", "image", link("load", 0))
	if _, err := stages.Join(rawjson.Encode(g), "frame.png"); err == nil || stages.StartImage(rawjson.Encode(g)) != "" {
		t.Error("a join would skip the flip")
	}
}

// TestRewiredWorkflows checks that whatever is accepted runs one sampler in each job, and that every cut can be undone.
func TestRewiredWorkflows(t *testing.T) {
	accepted := 0
	for seed := range uint64(500) {
		random, g := rand.New(rand.NewPCG(seed, 0)), twoStages()
		g.add("peek", "PreviewAny", "source", link("text", 0))
		ids := slices.Sorted(maps.Keys(g))
		for range random.IntN(3) {
			n := g[ids[random.IntN(len(ids))]]
			names := append(slices.Sorted(maps.Keys(n.Inputs)), "extra")
			n.Inputs[names[random.IntN(len(names))]] = link(ids[random.IntN(len(ids))], random.IntN(2))
		}
		whole := rawjson.Encode(g)
		draft, err := stages.Draft(comfy.PromptRequest{Prompt: whole})
		if err != nil {
			continue
		}
		accepted++
		full, err := stages.Finish(whole, latents)
		if first, second := parse(t, draft.Prompt).runs(), parse(t, full).runs(); err != nil || !first["first"] || first["second"] || second["first"] || !second["second"] {
			t.Errorf("seed %d: the draft runs %v, and the full render %v (%v)", seed, first, second, err)
		}
		cuts := [][]byte{draft.Prompt, full}
		if joined, err := stages.Join(full, "frame.png"); err == nil {
			cuts = append(cuts, joined)
		}
		for _, cut := range cuts {
			if !reflect.DeepEqual(parse(t, stages.Whole(cut)), g) {
				t.Errorf("seed %d: %s is restored as %s", seed, whole, stages.Whole(cut))
			}
		}
	}
	if accepted < 170 {
		t.Errorf("only %d workflows were accepted", accepted)
	}
}
