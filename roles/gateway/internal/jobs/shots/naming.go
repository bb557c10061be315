package shots

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ahelme/comfyume/cluster"
)

const (
	titleWords  = 6  // of a prompt, in a title
	titleBytes  = 90 // for scripts without spaces
	punctuation = `.,;:!?。、，；：！？`
)

// FirstWords turns the beginning of a prompt into a title. It ends at the first clause of three words or
// more, and never with a word such as "the".
func FirstWords(prompt string) string {
	var words []string
	for word := range strings.FieldsSeq(cluster.Clip(prompt, 1000)) {
		if words = append(words, word); len(words) == titleWords || len(words) >= 3 && strings.TrimRight(word, punctuation) != word {
			break
		}
	}
	minor := []string{"a", "an", "and", "as", "at", "by", "for", "from", "in", "into", "is", "of", "on", "the", "through", "to", "with"}
	for len(words) > 1 && slices.Contains(minor, strings.ToLower(words[len(words)-1])) {
		words = words[:len(words)-1]
	}
	title := cluster.Plain(strings.TrimRight(strings.Join(words, " "), punctuation), titleBytes)
	if first, size := utf8.DecodeRuneInString(title); size > 0 {
		return string(unicode.ToUpper(first)) + title[size:]
	}
	return ""
}

// DistinctTitle is FirstWords, unless another prompt would get the same title. It then begins where the prompt
// differs from the most similar one: at that clause, or at that word if the clause is long.
func DistinctTitle(prompt string, others []string) string {
	title, shared := FirstWords(prompt), 0
	for _, other := range others {
		if other != prompt && FirstWords(other) == title {
			shared = max(shared, commonPrefix(prompt, other))
		}
	}
	start := afterLast(prompt[:shared], punctuation)
	if rest := strings.TrimLeft(prompt[shared:], " "+punctuation); rest == "" {
		return title // It is the beginning of another prompt.
	} else if shared > 0 && strings.ContainsAny(prompt[shared:len(prompt)-len(rest)], punctuation) {
		return FirstWords(rest)
	}
	if len(strings.Fields(prompt[start:shared])) >= titleWords-1 {
		start = afterLast(prompt[:shared], " \n")
	}
	return FirstWords(prompt[start:])
}

// commonPrefix returns the length in bytes of the characters with which both texts begin.
func commonPrefix(a, b string) int {
	for i, r := range a {
		if !strings.HasPrefix(b[min(i, len(b)):], string(r)) {
			return i
		}
	}
	return len(a)
}

// afterLast returns the position after the last of these characters in text, or 0.
func afterLast(text, characters string) int {
	return len(strings.TrimRightFunc(text, func(r rune) bool { return !strings.ContainsRune(characters, r) }))
}
