package systemd

import (
	"regexp"
	"strings"
)

// Directive is one KEY=value setting of a unit file.
type Directive struct{ Key, Value string }

// Directives returns a unit's settings in order, with continued lines joined.
func Directives(text string) (out []Directive) {
	pending := ""
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "#") || strings.HasPrefix(line, ";") {
			continue
		}
		if backslashes := len(line) - len(strings.TrimRight(line, `\`)); backslashes%2 == 1 {
			pending += line[:len(line)-1] + " "
			continue
		}
		if key, value, ok := strings.Cut(pending+line, "="); ok {
			out = append(out, Directive{strings.TrimSpace(key), strings.TrimSpace(value)})
		}
		pending = ""
	}
	return out
}

// Words splits a command line as systemd does, removing quotes and escapes. It expands no
// variables or specifiers.
func Words(line string) (words []string) {
	var word strings.Builder
	var quote byte
	inWord := false
	for i := 0; i < len(line); i++ {
		c := line[i]
		switch {
		case quote == 0 && (c == ' ' || c == '\t'):
			if inWord {
				words = append(words, word.String())
			}
			word.Reset()
			inWord = false
			continue
		case c == '\\' && i+1 < len(line):
			i++
			word.WriteByte(unescape(line[i]))
		case (c == '%' || c == '$') && i+1 < len(line) && line[i+1] == c:
			i++
			word.WriteByte(c)
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
		case quote != 0 && c == quote:
			quote = 0
		default:
			word.WriteByte(c)
		}
		inWord = true
	}
	if inWord {
		words = append(words, word.String())
	}
	return words
}

func unescape(c byte) byte {
	if i := strings.IndexByte("nrts", c); i >= 0 {
		return "\n\r\t "[i]
	}
	return c
}

// QuoteWord is the inverse of Words for one word.
func QuoteWord(word string) string {
	return `"` + strings.NewReplacer("%", "%%", "$", "$$", `\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`, "\t", `\t`).Replace(word) + `"`
}

// Variable is one assignment in an environment file. Start and End are its byte offsets in the
// file, including the line break.
type Variable struct {
	Key, Value string
	Start, End int
}

var assignment = regexp.MustCompile(`^[ \t]*([A-Za-z_][A-Za-z0-9_]*)[ \t]*=`)

// Variables parses an EnvironmentFile by systemd's rules, which differ from those of --env-file:
// nothing is expanded, and # starts a comment only at the beginning of a line.
func Variables(text string) (out []Variable) {
	for at := 0; at < len(text); {
		match := assignment.FindStringSubmatch(text[at:])
		if match == nil {
			line, _, _ := strings.Cut(text[at:], "\n")
			at += len(line) + 1
			continue
		}
		value, n := readValue(text[at+len(match[0]):])
		end := at + len(match[0]) + n
		out = append(out, Variable{Key: match[1], Value: value, Start: at, End: end})
		at = end
	}
	return out
}

// readValue returns the value at the start of text, and how many bytes it and its line break take.
func readValue(text string) (value string, n int) {
	var out []byte
	var quote byte
	bare := false // After an unquoted character, quotes are ordinary characters.
	keep := 0     // the length of out without trailing spaces
	for ; n < len(text); n++ {
		c := text[n]
		switch {
		case quote == 0 && c == '\n':
			return string(out[:keep]), n + 1
		case quote == 0 && (c == ' ' || c == '\t' || c == '\r'):
			if bare {
				out = append(out, c)
			}
			continue
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && !bare && (c == '"' || c == '\''):
			quote = c
		case c == '\\' && quote != '\'' && n+1 < len(text):
			n++
			if quote == '"' && !strings.ContainsRune("\"\\`$\n", rune(text[n])) {
				out = append(out, c)
			}
			if text[n] != '\n' {
				out = append(out, text[n])
			}
			bare = quote == 0
		default:
			out = append(out, c)
			bare = quote == 0
		}
		keep = len(out)
	}
	return string(out[:keep]), n
}

// QuoteValue is the inverse of Variables for one value.
func QuoteValue(value string) string {
	if !strings.Contains(value, "'") {
		return "'" + value + "'"
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "$", `\$`, "`", "\\`").Replace(value) + `"`
}
