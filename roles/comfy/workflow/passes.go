package workflow

import (
	"regexp"
	"slices"
	"strconv"
)

// isSampler reports whether n denoises a latent with a model that another node loads.
func (t *tracer) isSampler(n *Node) bool {
	if t.linked(n, "guider") {
		return t.linked(n, "sigmas")
	}
	return t.linked(n, "positive", "text_embeds") && t.input(n, "seed", "noise_seed") != nil
}

// guider returns the node that holds a pass's model, conditioning and CFG.
func (t *tracer) guider(pass *Node) *Node {
	if t.linked(pass, "guider") {
		return t.upstream(pass, "guider")
	}
	return pass
}

// passes lists the nodes that generate media, in execution order: samplers, and nodes that turn a
// prompt into media by themselves.
func (t *tracer) passes(a ancestry) []*Node {
	var out []*Node
	for _, n := range a.nodes {
		if t.isSampler(n) || n.ClassType == "SketchFirstStage" || a.media[n] && t.generatorInput(n, generatorPromptInputs...) != nil {
			out = append(out, n)
		}
	}
	return out
}

// mainPass returns the first pass of the generation, or nil without passes. It skips the passes that
// only prepare an input: the start image of a video, or a depth map that needs no prompt.
func (t *tracer) mainPass(passes []*Node, a ancestry) *Node {
	for _, pass := range passes {
		if a.video[pass] || t.isSampler(pass) && t.dimensions(pass, true).video {
			return pass
		}
	}
	for _, pass := range passes {
		if len(t.promptTexts(pass, false)) > 0 {
			return pass
		}
	}
	if len(passes) > 0 {
		return passes[0]
	}
	return nil
}

// model follows a pass's model through LoRAs and patches to its loader. It is "" for a merge.
func (t *tracer) model(pass *Node) string {
	n := t.upstream(t.guider(pass), "model")
	for t.linked(n, "model") {
		n = t.upstream(n, "model")
	}
	if name := t.constantAt(n, "ckpt_name", "unet_name", "model_name", "model").text; IsModel(name) {
		return SlashedName(name)
	}
	return ""
}

// sigmaNumber matches the numbers in the list of a Manual Sigmas node, as ComfyUI does.
var sigmaNumber = regexp.MustCompile(`[-+]?(?:\d*\.*\d+)`)

// maxSigmasText bounds the list of a Manual Sigmas node, in bytes.
const maxSigmasText = 16 << 10

// stepCount returns the number of steps in a pass's schedule, or 0.
func (t *tracer) stepCount(pass *Node) int64 {
	n := pass
	for t.linked(n, "sigmas") {
		if n != pass && !slices.Contains([]string{"SplitSigmas", "SetFirstSigma", "FlipSigmas"}, n.ClassType) {
			return 0
		}
		n = t.upstream(n, "sigmas")
	}
	if n != nil && n.ClassType == "ManualSigmas" {
		list := t.constantAt(n, "sigmas").text
		if len(list) > maxSigmasText {
			return 0
		}
		return int64(max(0, len(sigmaNumber.FindAllString(list, -1))-1))
	}
	return t.constantAt(n, "steps").count()
}

// seeds lists the distinct seeds of the nodes, in their order. It stops at the first seed that is
// only known at run time, so that a later seed is never taken for an earlier one.
func (t *tracer) seeds(nodes []*Node, certain map[*Node]bool) []string {
	var out []string
	for _, n := range nodes {
		holder := n
		if t.linked(n, "noise") {
			holder = t.upstream(n, "noise")
		}
		if holder == nil || switchClass.MatchString(holder.ClassType) && holder != n {
			return out
		}
		for i := range holder.Inputs {
			in := &holder.Inputs[i]
			if !IsSeed(in.Name) {
				continue
			}
			seed := t.constant(in).text
			if _, err := strconv.ParseUint(seed, 10, 64); err != nil || !certain[n] || len(out) == maxListed {
				return out
			}
			out = appendDistinct(out, seed)
		}
		if !t.spend(len(holder.Inputs) / 8) {
			return nil
		}
	}
	return out
}
