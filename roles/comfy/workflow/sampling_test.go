package workflow_test

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

func TestSamplingCountsStepsAndPasses(t *testing.T) {
	node := func(id, class, inputs string) string {
		return `"` + id + `":{"class_type":"` + class + `","inputs":{` + inputs + `}}`
	}
	const common = `"model":["model",0],"positive":["text",0],"sampler_name":"euler",`
	basic := func(inputs string) string { return node("last", "KSampler", common+inputs) }
	custom := func(id, guider, sigmas, more string) string {
		return node(id, "SamplerCustomAdvanced", `"sampler":["euler",0],"guider":["`+guider+`",0],"sigmas":`+sigmas+more)
	}
	shared := []string{
		node("model", "UNETLoader", `"unet_name":"a.safetensors"`), node("text", "CLIPTextEncode", ""), node("save", "SaveImage", `"images":["last",0]`),
		node("euler", "KSamplerSelect", `"sampler_name":"euler"`), node("twenty", "BasicScheduler", `"steps":20`),
		node("guided", "CFGGuider", common+`"cfg":4`), node("plain", "CFGGuider", common+`"cfg":1.0`),
		node("split", "SplitSigmas", `"sigmas":["twenty",0],"step":6`), node("unused", "KSampler", common+`"steps":50,"cfg":7`),
	}
	for name, c := range map[string]struct {
		nodes         []string
		steps, passes int64
	}{
		"guidance":       {[]string{basic(`"steps":20,"cfg":5`)}, 20, 40},
		"no guidance":    {[]string{basic(`"steps":4,"cfg":1`)}, 4, 4},
		"CFG++":          {[]string{node("last", "KSampler", strings.Replace(common, "euler", "euler_cfg_pp", 1)+`"steps":4,"cfg":1`)}, 4, 8},
		"second order":   {[]string{node("last", "KSampler", strings.Replace(common, "euler", "heun", 1)+`"steps":4,"cfg":1`)}, 4, 0},
		"unknown CFG":    {[]string{basic(`"steps":20,"cfg":["text",0]`)}, 20, 0},
		"unknown steps":  {[]string{basic(`"steps":["text",0],"cfg":1`)}, 0, 0},
		"end of a split": {[]string{custom("last", "plain", `["split",1]`, "")}, 14, 14},
		"both halves":    {[]string{custom("first", "guided", `["split",0]`, ""), custom("last", "plain", `["split",1]`, `,"latent_image":["first",0]`)}, 20, 26},
		"switch": {[]string{
			basic(`"steps":["switch",0],"cfg":1`), node("eight", "PrimitiveInt", `"value":8`),
			node("switch", "ComfySwitchNode", `"switch":true,"on_true":["eight",0],"on_false":30`),
		}, 8, 8},
		"manual second stage": {[]string{
			custom("first", "guided", `["twenty",0]`, ""), node("manual", "ManualSigmas", `"sigmas":"0.909375, 0.725, 0.421875, 0.0"`),
			custom("last", "plain", `["manual",0]`, `,"latent_image":["first",0]`),
		}, 23, 43},
		"one schedule, two samplers": {[]string{
			node("first", "KSamplerAdvanced", common+`"steps":20,"cfg":3.5,"start_at_step":0,"end_at_step":8`),
			node("last", "KSamplerAdvanced", common+`"steps":20,"cfg":1,"start_at_step":8,"end_at_step":10000,"latent_image":["first",0]`),
		}, 20, 28},
		"node pack's sampler": {[]string{node("first", "KSampler", common+`"steps":4,"cfg":1`), node("last", "FaceDetailer", common+`"image":["first",0]`)}, 0, 0},
		"loop":                {[]string{node("first", "KSampler", common+`"steps":4,"cfg":1`), node("last", "EndLoop", `"value":["first",0]`)}, 0, 0},
		"cycle":               {[]string{node("flip", "FlipSigmas", `"sigmas":["flip",0]`), custom("last", "plain", `["flip",0]`, "")}, 0, 0},
	} {
		g, err := workflow.ParseGraph([]byte("{" + strings.Join(append(c.nodes, shared...), ",") + "}"))
		if err != nil {
			t.Fatal(name, err)
		}
		if got := g.Sampling("save"); got.Steps != c.steps || got.Passes != c.passes || c.steps > 0 && strings.Join(got.Models, " ") != "a.safetensors" {
			t.Errorf("%s: got %+v, want %d steps and %d passes", name, got, c.steps, c.passes)
		}
	}
}
