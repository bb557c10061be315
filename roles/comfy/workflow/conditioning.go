package workflow

import (
	"slices"
	"strings"
)

// textInputs are the inputs in which text encoders take a prompt, the most descriptive first.
var textInputs = []string{
	"text", "prompt", "positive_prompt", "user_prompt", "t5xxl", "qwen25_7b", "llama", "mt5xl", "text_g", "text_l", "clip_g", "clip_l",
	"bert", "tags", "lyrics",
}

// generatorPromptInputs are the inputs in which a node that generates media by itself, such as an
// API node, takes its prompt.
var generatorPromptInputs = []string{"prompt", "prompt_text", "text_prompt", "positive_prompt", "storyboard_1_prompt"}

// generatorInput is like input, but also finds one that belongs to a dropdown's option, such as model.prompt.
func (t *tracer) generatorInput(n *Node, names ...string) *Input {
	if in := t.input(n, names...); in != nil || !t.spend(len(n.Inputs)) {
		return in
	}
	for i := range n.Inputs {
		if name := n.Inputs[i].Name; slices.Contains(names, name[strings.LastIndexByte(name, '.')+1:]) {
			return &n.Inputs[i]
		}
	}
	return nil
}

// promptText is one text that conditions a pass.
type promptText struct {
	text     string // "" if it is only known at run time
	enhanced bool   // a language model rewrites it before it is encoded
	typed    bool   // text holds the inputs of text nodes whose result is unknown
}

// promptTexts returns the positive or negative texts of a pass. It skips empty texts.
func (t *tracer) promptTexts(pass *Node, negative bool) []promptText {
	c := conditioningWalk{tracer: t, seen: map[conditioningVisit]bool{}}
	if !t.isSampler(pass) {
		if negative {
			c.addText(t.generatorInput(pass, "negative_prompt"))
		} else {
			c.addText(t.generatorInput(pass, generatorPromptInputs...))
		}
		return c.texts
	}
	guider := t.guider(pass)
	switch {
	case negative:
		c.follow(t.input(guider, "negative"), true)
	default:
		c.follow(t.input(guider, "positive", "conditioning", "cond1"), false)
	}
	if embeds := t.upstream(guider, "text_embeds"); embeds != nil { // one link for both texts
		if negative {
			c.addText(t.input(embeds, "negative_prompt"))
		} else {
			c.addText(t.input(embeds, "positive_prompt"))
		}
	}
	return c.texts
}

type conditioningVisit struct {
	node     *Node
	negative bool
}

// conditioningWalk collects the texts upstream of a conditioning input.
type conditioningWalk struct {
	*tracer
	seen  map[conditioningVisit]bool
	texts []promptText
}

func (c *conditioningWalk) follow(in *Input, negative bool) {
	n, slot := c.source(in)
	visit := conditioningVisit{n, negative}
	if n == nil || c.seen[visit] || n.ClassType == "ConditioningZeroOut" || !c.spend(len(n.Inputs)) {
		return
	}
	c.seen[visit] = true
	paired := c.input(n, "negative", "negative_prompt", "negative_A", "negative_NEW") != nil
	if switchClass.MatchString(n.ClassType) || paired && !c.slotMatches(n, slot, negative) {
		c.texts = append(c.texts, promptText{})
		return
	}
	side := "positive"
	if paired && negative {
		side = "negative"
	}
	for i := range n.Inputs {
		if in := &n.Inputs[i]; strings.HasPrefix(in.Name, side) || !paired && strings.HasPrefix(in.Name, "cond") {
			c.follow(in, negative)
		}
	}
	if side == "negative" {
		c.addText(c.input(n, "negative_prompt"))
		return
	}
	for _, name := range textInputs {
		c.addText(c.input(n, name))
	}
}

// slotMatches reports whether slot is the positive or the negative output of a node that passes on
// both. They are its first two outputs, or follow the model if the node passes that on too.
func (c *conditioningWalk) slotMatches(n *Node, slot int, negative bool) bool {
	positiveSlot := 0
	if c.linked(n, "model") {
		positiveSlot = 1
	}
	if negative {
		return slot == positiveSlot+1
	}
	return slot == positiveSlot || slot == 0
}

// addText records the text of an input, which may be nil.
func (c *conditioningWalk) addText(in *Input) {
	if in == nil {
		return
	}
	value, enhanced := c.constant(in), false
	if value.kind == kindUnknown {
		value, enhanced = c.constant(c.enhancerInput(in)), true
	}
	typed := value.kind == kindUnknown
	if typed {
		text := c.typedText(in)
		value, enhanced = textConstant(text, text != ""), c.enhancerInput(in) != nil
	}
	text := strings.TrimSpace(value.text)
	switch {
	case value.kind != kindString || IsModel(text) && !strings.Contains(text, "embedding:"):
		c.texts = append(c.texts, promptText{})
	case text != "":
		c.texts = append(c.texts, promptText{text, enhanced, typed})
	}
}

// enhancerInput returns the prompt as the user wrote it if in comes from LTX-2's prompt enhancer,
// otherwise nil. General text generators do not qualify: their input is an instruction.
func (t *tracer) enhancerInput(in *Input) *Input {
	n, _ := t.source(in)
	for n != nil && n.ClassType == "PreviewAny" {
		n = t.upstream(n, "source")
	}
	if n == nil || n.ClassType != "TextGenerateLTX2Prompt" {
		return nil
	}
	return t.input(n, "prompt")
}
