package workflow_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// nodes maps an id to "Class inputs", where inputs are JSON members and @id.slot is a link.
type nodes map[string]string

// twoPassVideo has the shape of the LTX-2 templates: a pass at half size, then an upscale pass.
func twoPassVideo() nodes {
	return nodes{
		"a_encoder":  `LTXAVTextEncoderLoader "text_encoder":"gemma.safetensors"`,
		"a_noise2":   `RandomNoise "noise_seed":420`,
		"a_guider2":  `CFGGuider "cfg":1, "model":@lora.0, "positive":@crop.0, "negative":@crop.1`,
		"a_sigmas2":  `ManualSigmas "sigmas":"0.9, 0.7, 0.4, 0.0"`,
		"checkpoint": `CheckpointLoaderSimple "ckpt_name":"ltx.safetensors"`,
		"lora":       `LoraLoaderModelOnly "lora_name":"distilled.safetensors", "model":@checkpoint.0`,
		"text":       `PrimitiveStringMultiline "value":"a ferry at dawn"`,
		"positive":   `CLIPTextEncode "text":@text.0, "clip":@a_encoder.0`,
		"negative":   `CLIPTextEncode "text":"blurry", "clip":@a_encoder.0`,
		"pair":       `LTXVConditioning "positive":@positive.0, "negative":@negative.0`,
		"size":       `EmptyImage "width":1280, "height":720`,
		"half":       `ImageScaleBy "scale_by":0.5, "image":@size.0`,
		"measure":    `GetImageSize "image":@half.0`,
		"frames":     `PrimitiveInt "value":121`,
		"latent":     `EmptyLTXVLatentVideo "width":@measure.0, "height":@measure.1, "length":@frames.0`,
		"noise":      `RandomNoise "noise_seed":777`,
		"guider":     `CFGGuider "cfg":4.0, "model":@checkpoint.0, "positive":@pair.0, "negative":@pair.1`,
		"sigmas":     `LTXVScheduler "steps":20, "latent":@latent.0`,
		"pass1":      `SamplerCustomAdvanced "noise":@noise.0, "guider":@guider.0, "sigmas":@sigmas.0, "latent_image":@latent.0`,
		"crop":       `LTXVCropGuides "positive":@pair.0, "negative":@pair.1, "latent":@pass1.0`,
		"upscaler":   `LatentUpscaleModelLoader "model_name":"spatial-upscaler-x2-1.0.safetensors"`,
		"upscale":    `LTXVLatentUpsampler "samples":@crop.2, "upscale_model":@upscaler.0`,
		"pass2":      `SamplerCustomAdvanced "noise":@a_noise2.0, "guider":@a_guider2.0, "sigmas":@a_sigmas2.0, "latent_image":@upscale.0`,
		"decode":     `VAEDecode "samples":@pass2.0`,
		"video":      `CreateVideo "fps":24, "images":@decode.0`,
		"save":       `SaveVideo "video":@video.0`,
	}
}

func twoPassFacts() workflow.Facts {
	return workflow.Facts{
		Prompt: "a ferry at dawn", Negative: "blurry", Seeds: []string{"777", "420"}, Steps: 20, CFG: "4", Model: "ltx.safetensors",
		OtherModels: []string{"distilled.safetensors", "gemma.safetensors", "spatial-upscaler-x2-1.0.safetensors"},
		Width:       1280, Height: 720, Frames: 121, FPS: "24", Settings: map[string]string{},
	}
}

// graph builds the prompt. With a random source it shuffles the nodes and their inputs.
func (ns nodes) graph(t testing.TB, shuffle *rand.Rand) *workflow.Graph {
	t.Helper()
	var members []string
	for _, id := range slices.Sorted(maps.Keys(ns)) {
		class, list, _ := strings.Cut(ns[id], " ")
		inputs := strings.Split(strings.ReplaceAll(list, `, "`, "\n\""), "\n")
		for i, input := range inputs {
			if name, link, ok := strings.Cut(input, "@"); ok {
				from, slot, _ := strings.Cut(link, ".")
				inputs[i] = fmt.Sprintf("%s[%q,%s]", name, from, slot)
			}
		}
		if shuffle != nil {
			shuffle.Shuffle(len(inputs), func(i, j int) { inputs[i], inputs[j] = inputs[j], inputs[i] })
		}
		members = append(members, fmt.Sprintf(`%q:{"class_type":%q,"inputs":{%s}}`, id, class, strings.Join(inputs, ",")))
	}
	if shuffle != nil {
		shuffle.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	}
	g, err := workflow.ParseGraph([]byte("{" + strings.Join(members, ",") + "}"))
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func TestFactsFollowLinks(t *testing.T) {
	const startImage = `KSampler "seed":5, "steps":9, "cfg":2, "model":@lora.0, "positive":@still.0`
	for name, c := range map[string]struct {
		change nodes
		want   func(*workflow.Facts)
	}{
		"two passes": {nil, func(*workflow.Facts) {}},
		"nodes that feed nothing": {
			nodes{"0": `KSampler "seed":1, "steps":2, "positive":@00.0`, "00": `CLIPTextEncode "text":"unused"`},
			func(*workflow.Facts) {},
		},
		"a 64-bit seed": {
			nodes{"noise": `RandomNoise "noise_seed":@n.0`, "n": `PrimitiveInt "value":18446744073709551615`},
			func(f *workflow.Facts) { f.Seeds[0] = "18446744073709551615" },
		},
		"a first seed from an unknown node": {
			nodes{"noise": `RandomNoise "noise_seed":@n.0`, "n": `RandomNumber "value":5`},
			func(f *workflow.Facts) { f.Seeds = nil },
		},
		"a prompt from an unknown node": {
			nodes{"text": `Translate "text":"une barque"`},
			func(f *workflow.Facts) { f.Prompt = "" },
		},
		"a model name wired to the encoder": {
			nodes{"text": `PrimitiveString "value":"gemma.safetensors"`},
			func(f *workflow.Facts) { f.Prompt = "" },
		},
		"a joined prompt": {
			nodes{"text": `StringConcatenate "string_a":@r.0, "string_b":"rain", "delimiter":"; "`, "r": `StringReplace "string":"a X", "find":"X", "replace":"tram"`},
			func(f *workflow.Facts) { f.Prompt = "a tram; rain" },
		},
		"an enhanced prompt": {
			nodes{"text": `TextGenerateLTX2Prompt "prompt":"a tram", "sampling_mode.seed":3`},
			func(f *workflow.Facts) { f.Prompt, f.Enhanced, f.Seeds = "a tram", true, []string{"777", "420", "3"} },
		},
		"a switch": {
			nodes{"text": `ComfySwitchNode "switch":@b.0, "on_false":"off", "on_true":@llm.0`, "b": `PrimitiveBoolean "value":false`, "llm": `TextGenerate "seed":3`},
			func(f *workflow.Facts) { f.Prompt = "off" },
		},
		"a switch that chooses at run time": {
			nodes{"text": `ComfySwitchNode "switch":@b.0, "on_false":"off", "on_true":"on"`, "b": `IsDark "value":false`},
			func(f *workflow.Facts) { f.Prompt = "" },
		},
		"passes behind such a switch": {
			nodes{"decode": `VAEDecode "samples":@s.0`, "s": `ImpactSwitch "select":1, "input1":@pass2.0, "input2":@pass1.0`},
			func(f *workflow.Facts) { *f = workflow.Facts{FPS: "24", Settings: f.Settings} },
		},
		"crossed conditioning": {
			nodes{"guider": `CFGGuider "cfg":4, "model":@checkpoint.0, "positive":@pair.1, "negative":@pair.0`},
			func(f *workflow.Facts) { f.Prompt, f.Negative, f.OtherPrompts = "", "", []string{"a ferry at dawn"} },
		},
		"a zeroed negative": {
			nodes{"negative": `ConditioningZeroOut "conditioning":@positive.0`},
			func(f *workflow.Facts) { f.Negative = "" },
		},
		"a fixed schedule": {
			nodes{"sigmas": `ManualSigmas "sigmas":"1., 0.99, 0.5, 0.25, 0.0"`},
			func(f *workflow.Facts) { f.Steps = 4 },
		},
		"frames from a duration": {
			nodes{"latent": `EmptyLTXVLatentVideo "width":640, "height":360, "length":@m.1`, "m": `ComfyMathExpression "expression":"floor(a * b + 1)", "values.a":2.5, "values.b":24`},
			func(f *workflow.Facts) { f.Frames = 61 },
		},
		"the size of an upload": {
			nodes{"size": `LoadImage "image":"a.png"`},
			func(f *workflow.Facts) { f.Width, f.Height = 0, 0 },
		},
		"an unknown node after decoding": {
			nodes{"video": `CreateVideo "fps":24, "images":@rife.0`, "rife": `Interpolate "images":@decode.0, "width":64, "height":64`},
			func(f *workflow.Facts) { f.Width, f.Height, f.Frames = 0, 0, 0 },
		},
		"an encoder that also makes the latent": {
			nodes{"latent": `TextEncodeMageFlowEdit "prompt":"a ferry at dawn", "width":640, "height":360`},
			func(f *workflow.Facts) { f.Frames = 0 },
		},
		"a generated start image": {
			nodes{
				"latent": `LTXVImgToVideo "width":640, "height":360, "length":121, "image":@image.0`,
				"image":  `VAEDecode "samples":@start.0`, "start": startImage, "still": `CLIPTextEncode "text":"a still"`,
			},
			func(f *workflow.Facts) { f.Seeds, f.OtherPrompts = []string{"777", "5", "420"}, []string{"a still"} },
		},
	} {
		graph, want := twoPassVideo(), twoPassFacts()
		maps.Copy(graph, c.change)
		c.want(&want)
		got := graph.graph(t, nil).Facts("save")
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestEachOutputHasItsOwnFacts(t *testing.T) {
	graph := nodes{"text": `CLIPTextEncode "text":"a ferry"`, "peek": `PreviewAny "source":"x"`}
	for _, side := range []string{"1", "2"} {
		graph["model"+side] = `UNETLoader "unet_name":"` + side + `.safetensors"`
		graph["pass"+side] = `KSampler "seed":` + side + `, "steps":20, "model":@model` + side + `.0, "positive":@text.0`
		graph["save"+side] = `SaveImage "images":@pass` + side + `.0`
	}
	g := graph.graph(t, nil)
	for outputs, want := range map[string]string{"save1": "a ferry 1 20 1.safetensors", "save2 peek": "a ferry 2 20 2.safetensors", "save1 save2": "a ferry  20 "} {
		f := g.Facts(strings.Fields(outputs)...)
		if got := fmt.Sprintf("%s %s %d %s", f.Prompt, f.Seed(), f.Steps, f.Model); got != want {
			t.Errorf("Facts(%s) = %q, want %q", outputs, got, want)
		}
	}
}

func TestAPaidNodesPromptIsFoundUnderAnyDropdown(t *testing.T) {
	for inputs, want := range map[string]string{
		`"prompt":"waves", "negative_prompt":"blur"`:                                                  "waves/blur",
		`"model":"v3", "model.prompt":"waves", "model.negative_prompt":"blur"`:                        "waves/blur",
		`"multi_shot":"disabled", "multi_shot.negative_prompt":"blur", "multi_shot.prompt":"waves"`:   "waves/blur",
		`"multi_shot":"1 storyboard", "multi_shot.storyboard_1_prompt":"waves", "style.noprompt":"x"`: "waves/",
	} {
		f := nodes{"paid": "KlingVideoNode " + inputs, "save": `SaveVideo "video":@paid.0`}.graph(t, nil).Facts("save")
		if got := f.Prompt + "/" + f.Negative; got != want {
			t.Errorf("%s: got %q, want %q", inputs, got, want)
		}
	}
}

func TestMathExpressionsFollowPython(t *testing.T) {
	for expression, want := range map[string]int64{
		"a * 16 + 1": 81, "(a + 2) // 2": 3, "9 + -a // 2": 6, "1 // 0.1": 9, "round(a / 2)": 2, "max(16, a, 3)": 16, "a / 2": 2,
		"a ** 2": 0, "a / 0": 0, "a // 0": 0, "b": 0, "a /* 2 */": 0, "sqrt(a)": 0, "a if a else 1": 0, "(": 0,
	} {
		graph := twoPassVideo()
		graph["sigmas"] = `LTXVScheduler "steps":@m.1`
		graph["m"] = `ComfyMathExpression "values.a":5, "expression":` + strconv.Quote(expression)
		if got := graph.graph(t, nil).Facts("save").Steps; got != want {
			t.Errorf("%s = %d, want %d", expression, got, want)
		}
	}
}

// Facts do not depend on the order of the document, on unused nodes, or on switches along the way.
func TestFactsSurviveRearranging(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 25))
		graph := twoPassVideo()
		ids := slices.Sorted(maps.Keys(graph))
		for i := range 8 {
			decoy, id := fmt.Sprint("decoy", i), ids[r.IntN(len(ids))]
			graph[decoy] = fmt.Sprintf(`KSampler "seed":%d, "steps":3, "text":"decoy", "positive":@%s.0`, i, id)
			before, after, linked := strings.Cut(graph[id], "@")
			if !linked {
				continue
			}
			link, rest, _ := strings.Cut(after, ",")
			on := r.IntN(2) == 0
			graph[fmt.Sprint("switch", i)] = fmt.Sprintf(`ComfySwitchNode "switch":%t, "on_%t":@%s, "on_%t":@%s.0`, on, on, link, !on, decoy)
			graph[id] = strings.TrimSuffix(fmt.Sprintf("%s@switch%d.0,%s", before, i, rest), ",")
		}
		if diff := cmp.Diff(twoPassFacts(), graph.graph(t, r).Facts("save")); diff != "" {
			t.Fatalf("seed %d (-want +got):\n%s", seed, diff)
		}
	}
}

// Links that lead anywhere, including in circles, never yield a value that the graph does not hold.
func TestFactsOfRandomlyRewiredGraphs(t *testing.T) {
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 25))
		graph := twoPassVideo()
		graph["switch"] = `ComfySwitchNode "switch":true, "on_true":@switch.0`
		graph["preview"] = `PreviewAny "source":@preview.0`
		g := graph.graph(t, nil)
		for range 1 + r.IntN(12) {
			n := g.Nodes[r.IntN(len(g.Nodes))]
			link := fmt.Sprintf(`[%q,%d]`, g.Nodes[r.IntN(len(g.Nodes))].ID, r.IntN(4)-1)
			if err := g.SetInput(n.ID, n.Inputs[r.IntN(len(n.Inputs))].Name, json.RawMessage(link)); err != nil {
				t.Fatal(err)
			}
		}
		f := g.Facts("save")
		for _, text := range f.Prompts() {
			if text != "a ferry at dawn" && text != "blurry" {
				t.Fatalf("seed %d: prompt %q", seed, text)
			}
		}
		if !g.Usage("save").Nodes["save"] || f.Model != "" && !workflow.IsModel(f.Model) || f.Width < 0 {
			t.Fatalf("seed %d: %+v", seed, f)
		}
	}
}

// largeGraph adds a chain of n nodes to the video. Each is made from link, with the previous id for P.
func largeGraph(n int, first, link string) nodes {
	graph := twoPassVideo()
	graph["chain0"] = first
	for i := 1; i <= n; i++ {
		graph[fmt.Sprint("chain", i)] = strings.ReplaceAll(link, "@P", fmt.Sprint("@chain", i-1))
	}
	return graph
}

func TestFactsOfHostileGraphsAreBounded(t *testing.T) {
	doubling := largeGraph(9000, `PrimitiveString "value":"ha"`, `StringConcatenate "string_a":@P.0, "string_b":@P.0, "delimiter":""`)
	doubling["text"] = `PrimitiveString "value":@chain9000.0`
	if f := doubling.graph(t, nil).Facts("save"); f.Prompt != "" || f.Seed() != "777" {
		t.Errorf("a prompt that doubles 9000 times: %d bytes, seed %q", len(f.Prompt), f.Seed())
	}

	overlong := twoPassVideo()
	overlong["pair"] = strings.Repeat("x", 1<<10) + overlong["pair"]
	if g := overlong.graph(t, nil); g.Facts("save").Seed() != "" || len(g.Usage("save").Nodes) != len(overlong) {
		t.Error("a graph with an overlong class name was traced")
	}

	diamonds := largeGraph(9000, `CLIPTextEncode "text":"deep"`, `ConditioningCombine "conditioning_1":@P.0, "conditioning_2":@P.0`)
	diamonds["positive"] = `ConditioningSetArea "conditioning":@chain9000.0`
	if f := diamonds.graph(t, nil).Facts("save"); f.Prompt != "deep" && f.Prompt != "" {
		t.Errorf("2^9000 paths to one prompt: %q", f.Prompt)
	}

	passes := largeGraph(9000, `EmptyLatentImage "width":64`, `KSampler "seed":1, "positive":@P.0, "model":@P.0, "latent_image":@P.0`)
	passes["save"] = `SaveImage "images":@chain9000.0`
	if f := passes.graph(t, nil).Facts("save"); f.Prompt != "" || f.Model != "" {
		t.Errorf("9000 passes that each lead through all the others: %+v", f)
	}
}

func BenchmarkFacts(b *testing.B) {
	g := twoPassVideo().graph(b, nil)
	for b.Loop() {
		g.Facts("save")
	}
}
