package workflow

import (
	"maps"
	"slices"
	"strconv"
)

// Seed returns the seed of the first pass, or "". It is a string because seeds have 64 bits.
func (f Facts) Seed() string {
	if len(f.Seeds) == 0 {
		return ""
	}
	return f.Seeds[0]
}

// PromptAsTyped reports whether Prompt holds typed words instead of the text that they became.
func (f Facts) PromptAsTyped() bool { return slices.Contains(f.AsTyped, "prompt") }

// Prompts lists every known text: the prompt, the other prompts, then the negative prompt.
func (f Facts) Prompts() []string {
	all := slices.Concat([]string{f.Prompt}, f.OtherPrompts, []string{f.Negative})
	return slices.DeleteFunc(all, func(text string) bool { return text == "" })
}

// AllSettings returns Settings together with the numeric facts, by their usual input names.
func (f Facts) AllSettings() map[string]string {
	out := map[string]string{"cfg": f.CFG, "fps": f.FPS}
	for name, n := range map[string]int64{"steps": f.Steps, "width": f.Width, "height": f.Height, "length": f.Frames} {
		if n > 0 {
			out[name] = strconv.FormatInt(n, 10)
		}
	}
	maps.Copy(out, f.Settings)
	maps.DeleteFunc(out, func(_, value string) bool { return value == "" })
	return out
}

// Seed is shorthand for g.Facts().Seed().
func (g *Graph) Seed() string { return g.Facts().Seed() }

// Steps is shorthand for g.Facts().Steps.
func (g *Graph) Steps() int64 { return g.Facts().Steps }

// MainModel is shorthand for g.Facts().Model.
func (g *Graph) MainModel() string { return g.Facts().Model }

// Prompts is shorthand for g.Facts().Prompts().
func (g *Graph) Prompts() []string { return g.Facts().Prompts() }

// Settings is shorthand for g.Facts().AllSettings().
func (g *Graph) Settings() map[string]string { return g.Facts().AllSettings() }
