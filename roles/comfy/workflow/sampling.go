package workflow

import (
	"regexp"
	"slices"
	"strings"
)

// Sampling is the denoising work of one run of a graph, over all its samplers.
type Sampling struct {
	Steps int64 // 0 if unknown
	// Passes counts model evaluations: two for each step with classifier-free guidance, and
	// otherwise one. It is 0 if unknown.
	Passes int64
	Models []string // the distinct model files that the samplers use; nil if any is unknown
}

// samplingWidgets names the leading widgets of the built-in nodes that Sampling reads, in the order
// in which a workflow saves their values.
var samplingWidgets = map[string]string{
	"KSampler":         "seed steps cfg sampler_name",
	"KSamplerAdvanced": "add_noise noise_seed steps cfg sampler_name scheduler start_at_step end_at_step",
	"SamplerCustom":    "add_noise noise_seed cfg", "SamplerCustomAdvanced": "", "KSamplerSelect": "sampler_name",

	"BasicGuider": "", "CFGGuider": "cfg", "DualModelGuider": "cfg", "LTXVDualCFGGuider": "video_cfg audio_cfg",

	"BasicScheduler": "scheduler steps", "BetaSamplingScheduler": "steps", "ExponentialScheduler": "steps", "Flux2Scheduler": "steps",
	"Ideogram4Scheduler": "steps", "KarrasScheduler": "steps", "LTXVScheduler": "steps", "SDTurboScheduler": "steps",
	"ManualSigmas": "sigmas", "SplitSigmas": "step",

	"PrimitiveInt": "value", "PrimitiveFloat": "value", "PrimitiveBoolean": "value", "PrimitiveString": "value",
	"ComfySwitchNode": "switch", "ComfySoftSwitchNode": "switch", "ComfyMathExpression": "expression",

	"CheckpointLoaderSimple": "ckpt_name", "ImageOnlyCheckpointLoader": "ckpt_name", "UNETLoader": "unet_name",
	"LoraLoader": "lora_name", "LoraLoaderModelOnly": "lora_name",
}

// SamplingClasses returns partial node definitions, which suffice to convert a saved workflow for
// Sampling before any ComfyUI has connected. They also name the files of LoRA loaders.
func SamplingClasses() *ObjectInfo {
	var classes []*Class
	for name, widgets := range samplingWidgets {
		c := &Class{Name: name}
		for widget := range strings.FieldsSeq(widgets) { // Values are matched by position, so their types don't matter.
			c.Inputs = append(c.Inputs, InputSpec{Name: widget, Key: widget, Section: Required, Type: "INT"})
		}
		classes = append(classes, c)
	}
	return NewObjectInfo(classes...)
}

var (
	loopClass = regexp.MustCompile(`(?i)loop`)
	// passChangingClass matches model patches that add or skip evaluations.
	passChangingClass = regexp.MustCompile(`(?i)CFGOverride|(Easy|Lazy|Tea|Mag)Cache|SkipLayer|AttentionGuidance|ContextWindows|Tiled ?Diffusion`)
	// multiPassSampler matches the samplers that evaluate the model several times in a step.
	multiPassSampler = regexp.MustCompile(`heun|dpm_|dpmpp_sde|_[2-9]s|seeds_|pece`)
)

// Sampling adds up the samplers that feed the given output nodes. It skips the unused branch of a
// switch, and reports nothing for a graph with a loop, a node pack's sampler or a step count that is
// only known at run time.
func (g *Graph) Sampling(outputs ...string) (s Sampling) {
	t, roots := newTracer(g), g.outputNodes(outputs)
	if len(roots) > maxOutputs {
		return Sampling{}
	}
	var samplers []*Node
	passesKnown := true
	for _, root := range roots {
		a := t.ancestry(root)
		for _, n := range a.nodes {
			samples := t.linked(n, "guider") || t.linked(n, "model") && t.linked(n, "positive", "text_embeds") && !passesModelOn(n)
			if _, known := samplingWidgets[n.ClassType]; loopClass.MatchString(n.ClassType) || samples && (!known || !a.certain[n]) {
				return Sampling{}
			}
			passesKnown = passesKnown && !passChangingClass.MatchString(n.ClassType)
			if samples && !slices.Contains(samplers, n) && t.spend(len(samplers)) {
				samplers = append(samplers, n)
			}
		}
	}
	for _, n := range samplers {
		steps, ok := t.samplerSteps(n)
		if !ok {
			return Sampling{}
		}
		perStep := t.passesPerStep(n)
		passesKnown = passesKnown && perStep > 0
		s.Steps, s.Passes, s.Models = s.Steps+steps, s.Passes+steps*perStep, append(s.Models, t.model(n))
	}
	if t.exhausted() || s.Steps == 0 {
		return Sampling{}
	}
	if !passesKnown {
		s.Passes = 0
	}
	slices.Sort(s.Models)
	if s.Models = slices.Compact(s.Models); s.Models[0] == "" {
		s.Models = nil
	}
	return s
}

// passesModelOn reports whether a node that takes a model and conditioning only prepares them for a sampler.
func passesModelOn(n *Node) bool {
	return strings.HasSuffix(n.ClassType, "Guider") || strings.HasSuffix(n.ClassType, "ToVideo")
}

// samplerSteps returns the number of steps that a sampler runs, which may be part of a schedule.
func (t *tracer) samplerSteps(n *Node) (steps int64, ok bool) {
	if t.linked(n, "sigmas") {
		return t.scheduleSteps(t.input(n, "sigmas"))
	}
	steps = t.constantAt(n, "steps").count()
	if n.ClassType != "KSamplerAdvanced" || steps == 0 {
		return steps, steps > 0
	}
	start, hasStart := t.stepIndex(n, "start_at_step")
	end, hasEnd := t.stepIndex(n, "end_at_step")
	return max(0, min(steps, end)-start), hasStart && hasEnd
}

func (t *tracer) stepIndex(n *Node, input string) (int64, bool) {
	c := t.constantAt(n, input)
	return c.count(), c.count() > 0 || c.decimal() == "0"
}

// scheduleSteps returns the number of steps in the sigmas that feed an input.
func (t *tracer) scheduleSteps(in *Input) (steps int64, ok bool) {
	n, slot := t.source(in)
	if n == nil || !t.spend(100) { // which also bounds the depth in a cycle
		return 0, false
	}
	switch _, known := samplingWidgets[n.ClassType]; {
	case n.ClassType == "SetFirstSigma" || n.ClassType == "FlipSigmas":
		return t.scheduleSteps(t.input(n, "sigmas"))
	case n.ClassType == "SplitSigmas":
		all, ok := t.scheduleSteps(t.input(n, "sigmas"))
		at, hasIndex := t.stepIndex(n, "step")
		if steps = min(at, all); slot == 1 {
			steps = all - steps
		}
		return steps, ok && hasIndex
	case n.ClassType == "ManualSigmas":
		if list := t.constantAt(n, "sigmas").text; len(list) <= maxSigmasText {
			steps = int64(len(sigmaNumber.FindAllString(list, -1)) - 1)
		}
	case known && strings.HasSuffix(n.ClassType, "Scheduler"):
		steps = t.constantAt(n, "steps").count()
	}
	return steps, steps > 0
}

// passesPerStep returns how often a sampler evaluates its model in one step, or 0 if that is unknown.
func (t *tracer) passesPerStep(n *Node) int64 {
	method := t.constantAt(n, "sampler_name").text
	if from := t.upstream(n, "sampler"); from != nil {
		if method = t.constantAt(from, "sampler_name").text; slices.Contains([]string{"SamplerEulerAncestral", "SamplerLCM", "SamplerER_SDE"}, from.ClassType) {
			method = from.ClassType
		}
	}
	guider := t.guider(n)
	if guider == nil || method == "" || multiPassSampler.MatchString(method) {
		return 0
	}
	if guider.ClassType == "BasicGuider" {
		return 1
	}
	widgets := strings.Fields(samplingWidgets[guider.ClassType])
	passes := int64(0)
	for _, name := range slices.DeleteFunc(widgets, func(name string) bool { return !strings.HasSuffix(name, "cfg") }) {
		switch scale, ok := t.constantAt(guider, name).number(); {
		case !ok:
			return 0
		case scale != 1 || strings.Contains(method, "cfg_pp"): // ComfyUI otherwise skips the negative prompt.
			passes = 2
		default:
			passes = max(passes, 1)
		}
	}
	return passes
}
