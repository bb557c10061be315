package templates

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

var (
	promptName   = regexp.MustCompile(`^(positive |user |text )?prompt( text)?$|^(action|shot|scene)$`)
	promptPart   = regexp.MustCompile(`^(text|(text|string) [ab])$`)
	negativeName = regexp.MustCompile(`negative`)
	notPrompt    = regexp.MustCompile(`system|regex|^(delimiter|find)$`)
	formulaName  = regexp.MustCompile(`^(expression|f string)$`)
	lyricsName   = regexp.MustCompile(`lyrics`)

	// genericName matches the names that ComfyUI or a served form gives to any text.
	genericName = regexp.MustCompile(`(?i)^(|value|text|string|prompt( \d+)?|CLIP Text Encode \((Positive )?Prompt\))$`)
	mainName    = regexp.MustCompile(`(?i)^(positive |user |main )?prompt$`)
	shotName    = regexp.MustCompile(`(?i)\b(prompt|positive|action|shot|scene|describe|description)\b`)
	styleName   = regexp.MustCompile(`(?i)\b(style|look|trigger|prefix|suffix|template|lora|quality)s?\b`)
)

// maxSample is the length in characters above which a text is taken for instructions or data.
const maxSample = 2000

// How well a text suits a shot's description, the best first.
const (
	rankMain = iota
	rankShot
	rankUnnamed
	rankOther
	rankSample
	rankStyle
	rankLyrics
)

func promptRank(name string) int {
	switch {
	case styleName.MatchString(name):
		return rankStyle
	case mainName.MatchString(name):
		return rankMain
	case shotName.MatchString(name):
		return rankShot
	case name == "":
		return rankUnnamed
	}
	return rankOther
}

// assignPrompts finds the prompts, labels them and sorts them by rank.
func (g *formGraph) assignPrompts() {
	for i, f := range g.fields {
		switch {
		case f.Kind != KindText || g.named(f, notPrompt):
		case g.named(f, negativeName):
			g.fields[i].Role = RoleNegative
		case g.affects(f, func(facts workflow.Facts) any { return fmt.Sprint(facts.Prompt, facts.OtherPrompts) }):
			g.fields[i].Role = RolePrompt
		case g.affects(f, func(facts workflow.Facts) any { return facts.Negative }):
			g.fields[i].Role = RoleNegative
		}
	}
	// A prompt that is rewritten or chosen while the job runs isn't among the facts.
	for _, pattern := range []*regexp.Regexp{promptName, promptPart} {
		if slices.ContainsFunc(g.fields, func(f Field) bool { return f.Role == RolePrompt && promptRank(g.promptLabel(f)) != rankStyle }) {
			break
		}
		for i, f := range g.fields {
			if f.Kind == KindText && f.Role == "" && g.named(f, pattern) && !g.named(f, notPrompt) {
				g.fields[i].Role = RolePrompt
			}
		}
	}
	for i, f := range g.fields { // Paid services have too many names for a prompt to list them.
		if f.paid && f.Role == "" && (f.multiline || g.named(f, shotName)) && !g.named(f, notPrompt) {
			g.fields[i].Role = RolePrompt
		}
	}
	g.assignSamples()
	g.rankPrompts()
}

// assignSamples makes a prompt of every other description that shapes the result, so that no sample is sent unseen.
func (g *formGraph) assignSamples() {
	for i, f := range g.fields {
		if f.Role != "" || !f.multiline || f.inactive || strings.TrimSpace(f.Value) == "" || utf8.RuneCountInString(f.Value) > maxSample {
			continue
		}
		isPositive := slices.ContainsFunc(g.consumers[f.Targets[0].Node], func(t saved.Target) bool { return t.Input != "negative" })
		if isPositive && !g.named(f, notPrompt) && !g.named(f, formulaName) {
			g.fields[i].Role, g.fields[i].sample = RolePrompt, true
		}
	}
}

// rankPrompts labels and sorts the prompts. A sample only comes first if no other prompt describes the result.
func (g *formGraph) rankPrompts() {
	var unnamed, samples []*Field
	described := false
	for i := range g.fields {
		f := &g.fields[i]
		if f.Role != RolePrompt {
			continue
		}
		f.Label = g.promptLabel(*f)
		switch f.rank = promptRank(f.Label); {
		case f.rank != rankMain && g.named(*f, lyricsName):
			f.rank, f.Label = rankLyrics, cmp.Or(f.Label, "Lyrics")
		case f.sample:
			samples = append(samples, f)
		case f.rank == rankUnnamed:
			unnamed = append(unnamed, f)
		}
		described = described || !f.sample && !f.inactive && f.rank < rankSample
	}
	for _, f := range samples {
		if described {
			f.rank = max(f.rank, rankSample)
		}
	}
	for _, f := range unnamed { // The video's prompt precedes that of a still that it starts from, or of a refiner.
		if len(unnamed) > 1 && !g.affects(*f, g.mainPrompt) {
			f.rank = rankOther
		}
	}
	sortPrompts(g.fields)
}

// mainPrompt returns the prompt of an output's main pass, unless it is a still that is saved beside a video.
func (g *formGraph) mainPrompt(facts workflow.Facts) any {
	if facts.FPS == "" && g.saves(MakesVideo) {
		return nil
	}
	return facts.Prompt
}

// promptLabel returns the name that tells a text from the others, or "". A title outranks a generic label, which
// every copy of a template's node has.
func (g *formGraph) promptLabel(f Field) string {
	label, title := words(f.control.Label), strings.TrimSpace(f.control.Title)
	if slices.ContainsFunc(g.fields, func(other Field) bool {
		return other.Role == RolePrompt && other.Node == f.Node && other.Widget != f.Widget
	}) {
		title = ""
	}
	for _, name := range []string{label, title, words(f.Widget), f.innerTitle} {
		if !genericName.MatchString(name) {
			return name
		}
	}
	if label == "prompt" || shotName.MatchString(title+" "+f.innerTitle) {
		return "Prompt"
	}
	return ""
}

// sortPrompts orders the prompts by rank. The other fields keep their places.
func sortPrompts(fields []Field) {
	prompts := slices.DeleteFunc(slices.Clone(fields), func(f Field) bool { return f.Role != RolePrompt })
	slices.SortStableFunc(prompts, func(a, b Field) int { return a.rank - b.rank })
	for i := range fields {
		if fields[i].Role == RolePrompt {
			fields[i], prompts = prompts[0], prompts[1:]
		}
	}
}

// withPromptFirst adapts a workflow's own form to the Film page, which fills the first prompt. If the form only has
// a style, it gains the prompt.
func (f Form) withPromptFirst() Form {
	if f.Source != FormSaved {
		return f
	}
	isPrompt := func(f Field) bool { return f.Role == RolePrompt && f.rank < rankSample }
	if at := slices.IndexFunc(f.Others, isPrompt); at >= 0 && !slices.ContainsFunc(f.Fields, isPrompt) && slices.ContainsFunc(f.Fields, func(f Field) bool { return f.rank == rankStyle }) {
		f.Fields = append(f.Fields, f.Others[at])
		f.Others = slices.Delete(f.Others, at, at+1)
	}
	sortPrompts(f.Fields)
	return f
}
