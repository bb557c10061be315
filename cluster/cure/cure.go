// Package cure is what the product tells people to do: every piece of advice that a
// page, an error or the command line gives, with the commands in it. It promises that
// such a command works as it is printed: a test brings about what each is for and types
// it, and another finds advice that stands elsewhere. It refuses to know who says it,
// and when.
package cure

import (
	"fmt"
	"regexp"
	"strings"
)

// Cure is a piece of advice. What can be typed stands between backquotes, what can be
// pressed on a page between stars.
type Cure string

// Say is the advice for people, with its arguments.
func (c Cure) Say(args ...any) string {
	var out strings.Builder
	for i, part := range strings.Split(string(c), "`") {
		n := strings.Count(part, "%s")
		mine := args[:min(n, len(args))]
		args = args[len(mine):]
		if i%2 == 1 {
			mine = quoted(mine)
		}
		fmt.Fprintf(&out, strings.ReplaceAll(part, "*", ""), mine...)
	}
	return out.String()
}

// Commands are what can be typed, with the arguments of Say.
func (c Cure) Commands(args ...any) (out []string) {
	for i, part := range strings.Split(string(c), "`") {
		n := strings.Count(part, "%s")
		mine := args[:min(n, len(args))]
		args = args[len(mine):]
		if i%2 == 1 {
			out = append(out, fmt.Sprintf(part, quoted(mine)...))
		}
	}
	return out
}

// harmless is what a shell takes as it stands.
var harmless = regexp.MustCompile(`^[A-Za-z0-9_./:=@%+,-]+$`)

// quoted are words as a shell takes them for words: a name may come from a machine that
// is not ours, and somebody will type it.
func quoted(args []any) []any {
	out := make([]any, len(args))
	for i, a := range args {
		out[i] = Word(fmt.Sprint(a))
	}
	return out
}

// Word is a text as a shell reads it back as one word.
func Word(s string) string {
	if harmless.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
