package workflow

import (
	"maps"
	"slices"
)

// Facts describe how one result was generated. A field is zero if the graph does not determine it.
// Prompt, steps, CFG and model are those of the first pass.
type Facts struct {
	Prompt       string   `json:"prompt,omitempty"`
	Enhanced     bool     `json:"enhanced,omitempty"`      // a language model rewrote Prompt before it was encoded
	OtherPrompts []string `json:"other_prompts,omitempty"` // of other encoders, regions or passes
	Negative     string   `json:"negative,omitempty"`
	Seeds        []string `json:"seeds,omitempty"` // distinct, the first pass's first
	Steps        int64    `json:"steps,omitempty"`
	CFG          string   `json:"cfg,omitempty"`
	Model        string   `json:"model,omitempty"`
	OtherModels  []string `json:"other_models,omitempty"` // LoRAs, encoders, VAEs and the models of other passes

	// AsTyped names those of "prompt", "other_prompts" and "negative" that hold the words typed into
	// text nodes, because the result of the nodes is not known.
	AsTyped []string `json:"as_typed,omitempty"`

	// Width, Height and Frames are what the graph requests. A model may round them: LTX-2 delivers
	// 1280 x 704 for 1280 x 720.
	Width  int64  `json:"width,omitempty"`
	Height int64  `json:"height,omitempty"`
	Frames int64  `json:"frames,omitempty"`
	FPS    string `json:"fps,omitempty"`

	// Settings holds further values by input name, such as sampler_name and denoise.
	Settings map[string]string `json:"settings,omitempty"`
}

const (
	maxListed  = 20 // entries in each list of Facts
	maxOutputs = 32 // output nodes that one call compares
)

// Facts follows the links upstream from the given output nodes, or from every node that feeds no
// other if none is given. Nodes that feed none of them are ignored, as is the unused branch of a
// switch. Of several outputs with generated media it returns the facts that all of them share.
func (g *Graph) Facts(outputs ...string) Facts {
	nodes := g.outputNodes(outputs)
	if len(nodes) > maxOutputs {
		return Facts{}
	}
	t := newTracer(g)
	var generated, plain []Facts
	for _, output := range nodes {
		if facts, hasPass := t.facts(output); hasPass {
			generated = append(generated, facts)
		} else {
			plain = append(plain, facts)
		}
	}
	if len(generated) == 0 {
		generated = plain
	}
	if len(generated) == 0 || t.exhausted() {
		return Facts{}
	}
	shared := generated[0]
	for _, other := range generated[1:] {
		shared = shared.intersect(other)
	}
	return shared
}

func (t *tracer) facts(output *Node) (f Facts, hasPass bool) {
	a := t.ancestry(output)
	passes := t.passes(a)
	main := t.mainPass(passes, a)
	certain := slices.DeleteFunc(slices.Clone(a.nodes), func(n *Node) bool { return !a.certain[n] })
	models := t.modelNames(certain)

	f.Settings = map[string]string{}
	for _, name := range []string{"sampler_name", "scheduler", "guidance", "denoise", "shift", "batch_size", "frame_rate"} {
		if value := t.unanimous(certain, name); value != "" {
			f.Settings[name] = value
		}
	}
	switch {
	case main == nil:
		f.Steps = constant{kindNumber, t.unanimous(certain, "steps")}.count()
		f.CFG = t.unanimous(certain, "cfg")
		if len(models) == 1 {
			f.Model = models[0]
		}
	case a.certain[main]:
		passes = append([]*Node{main}, passes...)
		t.describePasses(&f, slices.DeleteFunc(slices.Clone(passes), func(n *Node) bool { return !a.certain[n] }))
	}
	if main == nil || a.certain[main] {
		f.Seeds = t.seeds(append(passes, a.nodes...), a.certain)
	}
	f.OtherModels = slices.DeleteFunc(models, func(name string) bool { return name == f.Model })
	f.Width, f.Height, f.Frames = t.outputDimensions(output)
	f.FPS = t.frameRate(output)
	return f, main != nil
}

// describePasses fills in the facts of the main pass, which comes first, and the prompts of all.
func (t *tracer) describePasses(f *Facts, passes []*Node) {
	main := passes[0]
	f.Steps, f.Model = t.stepCount(main), t.model(main)
	f.CFG = t.constantAt(t.guider(main), "cfg", "cfg_conds").decimal()
	if texts := t.promptTexts(main, false); len(texts) > 0 {
		f.Prompt, f.Enhanced = texts[0].text, texts[0].enhanced
		f.markTyped("prompt", texts[0])
	}
	if texts := t.promptTexts(main, true); len(texts) > 0 && texts[0].text != f.Prompt {
		f.Negative = texts[0].text
		f.markTyped("negative", texts[0])
	}
	for _, pass := range passes[:min(len(passes), maxListed)] {
		for _, p := range t.promptTexts(pass, false) {
			if p.text != "" && p.text != f.Prompt {
				f.OtherPrompts = appendDistinct(f.OtherPrompts, p.text)
				f.markTyped("other_prompts", p)
			}
		}
	}
	for name, holder := range map[string]string{"sampler_name": "sampler", "scheduler": "sigmas", "denoise": "sigmas"} {
		value := t.constantAt(main, name)
		if value.kind == kindUnknown {
			value = t.constantAt(t.upstream(main, holder), name)
		}
		delete(f.Settings, name) // a value that only another pass has would be mistaken for this one's
		if text := settingText(value); text != "" {
			f.Settings[name] = text
		}
	}
}

func (f *Facts) markTyped(field string, p promptText) {
	if p.typed {
		f.AsTyped = appendDistinct(f.AsTyped, field)
	}
}

// frameRate returns the rate at which an output node saves a video.
func (t *tracer) frameRate(output *Node) string {
	if video := t.upstream(output, "video"); video != nil && video.ClassType == "CreateVideo" {
		return t.constantAt(video, "fps").decimal()
	}
	return t.constantAt(output, "fps", "frame_rate").decimal()
}

// unanimous returns the value that all the nodes with an input of this name have for it, or "".
func (t *tracer) unanimous(nodes []*Node, name string) string {
	agreed := ""
	for _, n := range nodes {
		in := t.input(n, name)
		if in == nil {
			continue
		}
		value := settingText(t.constant(in))
		if value == "" || agreed != "" && value != agreed {
			return ""
		}
		agreed = value
	}
	return agreed
}

func settingText(c constant) string {
	if c.kind == kindString && len(c.text) <= 100 {
		return c.text
	}
	return c.decimal()
}

// modelNames lists the model files that the nodes load, sorted.
func (t *tracer) modelNames(nodes []*Node) []string {
	var loaders []*Node
	for _, n := range nodes {
		if t.spend(len(n.Inputs)/8) && t.input(n, "text") == nil {
			loaders = append(loaders, n)
		}
	}
	return t.loadedModels(loaders)
}

func appendDistinct(list []string, s string) []string {
	if len(list) == maxListed || slices.Contains(list, s) {
		return list
	}
	return append(list, s)
}

// intersect keeps the facts that f and other agree on.
func (f Facts) intersect(other Facts) Facts {
	maps.DeleteFunc(f.Settings, func(name, value string) bool { return other.Settings[name] != value })
	if f.Width != other.Width || f.Height != other.Height {
		f.Width, f.Height = 0, 0
	}
	f.Prompt = ifEqual(f.Prompt, other.Prompt)
	f.Enhanced = f.Prompt != "" && f.Enhanced && other.Enhanced
	f.OtherPrompts = commonPrefix(f.OtherPrompts, other.OtherPrompts)
	f.Negative = ifEqual(f.Negative, other.Negative)
	for _, field := range other.AsTyped {
		f.AsTyped = appendDistinct(f.AsTyped, field)
	}
	shared := map[string]bool{"prompt": f.Prompt != "", "negative": f.Negative != "", "other_prompts": len(f.OtherPrompts) > 0}
	f.AsTyped = slices.DeleteFunc(f.AsTyped, func(field string) bool { return !shared[field] })
	f.Seeds = commonPrefix(f.Seeds, other.Seeds)
	f.Steps = ifEqual(f.Steps, other.Steps)
	f.CFG = ifEqual(f.CFG, other.CFG)
	f.Model = ifEqual(f.Model, other.Model)
	f.OtherModels = slices.DeleteFunc(f.OtherModels, func(name string) bool { return !slices.Contains(other.OtherModels, name) })
	f.Frames = ifEqual(f.Frames, other.Frames)
	f.FPS = ifEqual(f.FPS, other.FPS)
	return f
}

func ifEqual[T comparable](a, b T) T {
	if a != b {
		var zero T
		return zero
	}
	return a
}

func commonPrefix(a, b []string) []string {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return a[:n]
}
