package saved

import (
	"crypto/sha256"
	"math/rand/v2"
	"regexp"
	"strings"
)

// In a text box whose definition has dynamicPrompts, a page removes comments and replaces each {a|b} with one of
// its options before it sends the text. It leaves text that arrives over a link or from a subgraph field unchanged.

var (
	promptComment = regexp.MustCompile(`(?s:/\*.*?\*/)|//[^\n\r\x{2028}\x{2029}]*`)
	escapedBrace  = regexp.MustCompile(`\\([{}|])`)
)

// maxChoiceDepth bounds the nesting of braces.
const maxChoiceDepth = 20

// promptExpander expands dynamic prompts.
type promptExpander struct {
	random  *rand.Rand
	chose   bool // it has picked one of several options
	tooDeep bool
}

// newExpander returns an expander whose choices depend only on the workflow.
func newExpander(raw []byte) *promptExpander {
	return &promptExpander{random: rand.New(rand.NewChaCha8(sha256.Sum256(raw)))}
}

func (e *promptExpander) expand(text string, depth int) string {
	if depth > maxChoiceDepth {
		e.tooDeep = true
		return text
	}
	text = promptComment.ReplaceAllString(text, "")
	if trailing := len(text) - len(strings.TrimRight(text, `\`)); trailing%2 == 1 {
		text += "undefined" // the page reads past the end
	}
	var out strings.Builder
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\\':
			out.WriteString(text[i : i+2])
			i++
		case '{':
			options, length := splitOptions(text[i+1:])
			e.chose = e.chose || len(options) > 1
			out.WriteString(e.expand(options[e.random.IntN(len(options))], depth+1))
			i += length
		default:
			out.WriteByte(text[i])
		}
	}
	return escapedBrace.ReplaceAllString(out.String(), "$1")
}

// splitOptions reads the options that follow an opening brace. length includes the closing brace, if there is one.
func splitOptions(text string) (options []string, length int) {
	start, depth := 0, 0
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '{':
			depth++
		case c == '}' && depth == 0:
			return append(options, text[start:i]), i + 1
		case c == '}':
			depth--
		case c == '|' && depth == 0:
			options, start = append(options, text[start:i]), i+1
		}
	}
	return append(options, text[start:]), len(text)
}

// settle returns a text without choices that expands to one of the results of text. ok is false if there is none.
func (e *promptExpander) settle(text string) (settled string, ok bool) {
	e.chose = false
	result := e.expand(text, 0)
	if !e.chose {
		return text, true
	}
	e.chose = false
	settled = strings.NewReplacer("{", `\{`, "}", `\}`).Replace(result)
	return settled, e.expand(settled, 0) == result && !e.chose
}
