package workflow

import (
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

const (
	maxTypedBytes  = 1 << 20 // that one tracer reads as typed text
	maxTypedInputs = 100     // that are visited for one prompt
)

// wordInputs lists the inputs of ComfyUI's text nodes whose words can reach the output. A name that
// ends in a dot is a prefix. Patterns, modes and a language model's instructions are not listed.
var wordInputs = map[string][]string{
	"StringFormat": {"f_string", "values."}, "StringConcatenate": {"string_a", "string_b"},
	"StringReplace": {"string", "replace"}, "RegexReplace": {"string", "replace"}, "RegexExtract": {"string"},
	"StringTrim": {"string"}, "StringSubstring": {"string"}, "CaseConverter": {"string"}, "JsonExtractString": {"json_string"},
	"PreviewAny": {"source"}, "SaveText": {"text"}, "CustomCombo": {"choice"}, "TextGenerateLTX2Prompt": {"prompt"},

	// The dataset nodes output lists, so their result is never one known text.
	"TextToLowercase": {"texts"}, "TextToUppercase": {"texts"}, "TruncateText": {"texts"}, "StripWhitespace": {"texts"},
	"AddTextPrefix": {"prefix", "texts"}, "AddTextSuffix": {"texts", "suffix"}, "ReplaceText": {"texts", "replace"}, "MergeTextLists": {"texts"},
}

// typedText returns the texts that were typed into the text nodes that feed in, one on each line.
func (t *tracer) typedText(in *Input) string {
	var texts []string
	seen := map[*Input]bool{}
	var visit func(in *Input)
	visit = func(in *Input) {
		if seen[in] || len(seen) == maxTypedInputs {
			return
		}
		seen[in] = true
		if in.Link != nil {
			for _, next := range t.wordSources(in.Link) {
				visit(next)
			}
		} else if len(in.Raw) <= t.typedBytes {
			t.typedBytes -= len(in.Raw)
			text, _ := rawjson.Text(in.Raw)
			if text = strings.TrimSpace(text); text != "" {
				texts = appendDistinct(texts, text)
			}
		}
	}
	visit(in)
	return strings.Join(texts, "\n")
}

// wordSources returns the inputs whose words can reach a node's text output.
func (t *tracer) wordSources(output *Link) []*Input {
	n, ok := t.graph.Node(output.Node)
	if !ok || output.Slot != 0 || !t.spend(1+len(n.Inputs)/8) {
		return nil
	}
	if in := t.forwarded(n); in != nil {
		return []*Input{in}
	}
	var sources []*Input
	for _, name := range wordInputs[n.ClassType] {
		first := len(sources)
		for i := range n.Inputs {
			if in := &n.Inputs[i]; in.Name == name || strings.HasSuffix(name, ".") && strings.HasPrefix(in.Name, name) {
				sources = append(sources, in)
			}
		}
		slices.SortFunc(sources[first:], func(a, b *Input) int { return strings.Compare(a.Name, b.Name) })
	}
	return sources
}
