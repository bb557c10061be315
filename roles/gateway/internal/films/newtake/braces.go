package newtake

import (
	"regexp"
	"strings"
)

// dynamicPrompt matches a choice such as {red|blue}, which ComfyUI's page makes at random.
var dynamicPrompt = regexp.MustCompile(`\{[^}]*\|[^}]*\}`)

// braceEscaper keeps every brace of a text that has already been expanded.
var braceEscaper = strings.NewReplacer("{", `\{`, "}", `\}`)

// escapeTyped escapes the braces that ComfyUI's page would drop from a dynamic prompt, such as those of JSON.
// Choices and existing escapes stay as they are.
func escapeTyped(text string) string {
	var open []int
	escape, isChoice := map[int]bool{}, map[int]bool{} // by the position of a brace
	for i := 0; i < len(text); i++ {
		switch c, last := text[i], len(open)-1; {
		case c == '\\':
			i++
		case c == '{':
			open, escape[i] = append(open, i), true
		case c == '|' && last >= 0:
			isChoice[open[last]] = true
		case c == '}' && last >= 0:
			literal := !isChoice[open[last]]
			escape[open[last]], escape[i], open = literal, literal, open[:last]
		case c == '}':
			escape[i] = true
		}
	}
	var out strings.Builder
	for i := range len(text) {
		if escape[i] {
			out.WriteByte('\\')
		}
		out.WriteByte(text[i])
	}
	return out.String()
}
