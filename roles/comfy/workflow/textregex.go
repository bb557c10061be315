package workflow

import (
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
)

const (
	// maxRegexWork bounds the searches of one tracer. A search costs the size of its pattern times the
	// length of its text, for each match.
	maxRegexWork    = 4 << 20
	regexParseWork  = 20_000
	maxPatternBytes = 500
	allMatches      = 0
)

var (
	// sharedSyntax matches the patterns whose escapes and groups Go reads as Python does.
	sharedSyntax = regexp.MustCompile(`^(?:\(\?[ims]+\))?(?:[^\\(]|\\[[:punct:] nrtsSdDwWb]|\((?:\?:)?\(*(?:[^?\\(]|\\[[:punct:] nrtsSdDwWb]))*$`)
	// divergentSyntax matches counts, named classes and ranges that the two read differently.
	divergentSyntax = regexp.MustCompile(`\{,|[{,]0[0-9]|\[:|\\[sSdDwW]-[^\]]`)
	// wideRange matches a range that ends beyond ASCII. Go's parser folds its case one character at a time.
	wideRange   = regexp.MustCompile(`-[^\x00-\x7f]`)
	wordEscape  = regexp.MustCompile(`\\[dDwWb]`)
	spaceEscape = regexp.MustCompile(`\\[sS]`)
)

// matches are the results of a search.
type matches struct {
	text   string
	spans  [][]int // as regexp.FindAllStringSubmatchIndex returns them
	groups int
}

// group returns a group of one match, and false if the group took no part in it.
func (m matches) group(span []int, i int) (string, bool) {
	if i < 0 || i > m.groups || span[2*i] < 0 {
		return "", false
	}
	return m.text[span[2*i]:span[2*i+1]], true
}

// search finds up to count matches for one of the regular expression nodes. It reports false
// unless Python's re module is certain to find the same ones.
func (t *tracer) search(n *Node, count int) (matches, bool) {
	s, ok := t.operands(n, 4, "string", "regex_pattern")
	if !ok || len(s[1]) > maxPatternBytes || t.regexWork < regexParseWork {
		return matches{}, false
	}
	t.regexWork -= regexParseWork
	text, pattern := s[0], s[1]
	if !sharedSyntax.MatchString(pattern) || divergentSyntax.MatchString(pattern) || wideRange.MatchString(pattern) {
		return matches{}, false
	}
	for name, flag := range map[string]string{"case_insensitive": "(?i)", "multiline": "(?m)", "dotall": "(?s)"} {
		on, known := t.flag(n, name, name == "case_insensitive")
		if !known {
			return matches{}, false
		}
		if on {
			pattern = flag + pattern
		}
	}
	if !sameAlphabet(pattern, text) {
		return matches{}, false
	}
	tree, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return matches{}, false
	}
	shape := shapeOf(tree)
	cost := shape.size * (len(text) + 100)
	affordable := t.regexWork / cost
	if affordable == 0 || shape.repeatsEmpty || shape.matchesEmpty && count != 1 || shape.endsText && strings.HasSuffix(text, "\n") {
		return matches{}, false
	}
	compiled, err := regexp.Compile(pattern)
	if err != nil {
		return matches{}, false
	}
	limit := affordable
	if count != allMatches {
		limit = min(count, affordable)
	}
	spans := compiled.FindAllStringSubmatchIndex(text, limit)
	t.regexWork -= cost * min(len(spans)+1, limit)
	return matches{text, spans, compiled.NumSubexp()}, len(spans) < limit || limit == count
}

// sameAlphabet reports whether Go and Python classify the characters of a search alike. Go's \w, \d,
// \b and \s only know ASCII, and the two fold the case of a few letters differently.
func sameAlphabet(pattern, text string) bool {
	otherWord := func(r rune) bool {
		return r > unicode.MaxASCII && !unicode.In(r, unicode.P, unicode.S, unicode.Z, unicode.M)
	}
	otherSpace := func(r rune) bool { return isPythonSpace(r) && !strings.ContainsRune(" \t\n\f\r", r) }
	return !strings.ContainsAny(pattern+text, "\u0130\u0131\u017f\u212a\u0390\u1fd3\u03b0\u1fe3\ufb05\ufb06") &&
		(!wordEscape.MatchString(pattern) || !strings.ContainsFunc(text, otherWord)) &&
		(!spaceEscape.MatchString(pattern) || !strings.ContainsFunc(text, otherSpace))
}

// patternShape describes what a pattern costs, and where the two engines could disagree about it.
type patternShape struct {
	size         int
	matchesEmpty bool // the engines continue differently after an empty match
	repeatsEmpty bool // and end such a loop differently
	endsText     bool // Python's $ also matches before a final newline
}

func shapeOf(re *syntax.Regexp) patternShape {
	shape := patternShape{size: 2 + len(re.Rune), endsText: re.Op == syntax.OpEndText}
	var empty []bool
	for _, sub := range re.Sub {
		inner := shapeOf(sub)
		shape.size += inner.size * max(1, re.Min, re.Max)
		shape.repeatsEmpty = shape.repeatsEmpty || inner.repeatsEmpty
		shape.endsText = shape.endsText || inner.endsText
		empty = append(empty, inner.matchesEmpty)
	}
	switch re.Op {
	case syntax.OpLiteral, syntax.OpCharClass, syntax.OpAnyChar, syntax.OpAnyCharNotNL:
	case syntax.OpAlternate:
		shape.matchesEmpty = slices.Contains(empty, true)
	case syntax.OpStar, syntax.OpQuest, syntax.OpPlus, syntax.OpRepeat:
		shape.matchesEmpty = re.Op != syntax.OpPlus && re.Min == 0
		shape.repeatsEmpty = shape.repeatsEmpty || empty[0]
	default: // sequences, groups and anchors
		shape.matchesEmpty = !slices.Contains(empty, false)
	}
	return shape
}

// regexExtract computes an Extract Text node.
func (t *tracer) regexExtract(n *Node) (string, bool) {
	mode := t.constantAt(n, "mode").short()
	count, group, ok := allMatches, 0, true
	if mode == "First Match" || mode == "First Group" {
		count = 1
	} else if mode != "All Matches" && mode != "All Groups" {
		return "", false
	}
	if mode == "First Group" || mode == "All Groups" {
		group, ok = t.integer(n, "group_index")
	}
	m, found := t.search(n, count)
	switch {
	case !ok || !found || mode == "All Matches" && m.groups > 0: // ComfyUI's releases disagree about the last
		return "", false
	case group > m.groups || mode == "All Groups" && m.groups == 0:
		return "", true
	}
	parts := make([]string, len(m.spans))
	for i, span := range m.spans {
		if parts[i], ok = m.group(span, group); !ok {
			return "", false
		}
	}
	return strings.Join(parts, "\n"), true
}

var (
	// sharedReplacement matches the replacements whose only escapes are \n, \\ and \1 to \9.
	sharedReplacement = regexp.MustCompile(`^(?:[^\\]|\\[n\\]|(?:\\[1-9])+(?:$|[^\\0-9]|\\[n\\]))*$`)
	replacementPart   = regexp.MustCompile(`\\.|[^\\]+`)
)

// regexReplace computes a Replace Text (Regex) node.
func (t *tracer) regexReplace(n *Node) (string, bool) {
	count, known := allMatches, true
	if t.input(n, "count") != nil {
		count, known = t.integer(n, "count")
	}
	s, ok := t.operands(n, caseCost, "replace")
	if !ok || !known || count < 0 || !sharedReplacement.MatchString(s[0]) {
		return "", false
	}
	m, ok := t.search(n, count)
	if !ok {
		return "", false
	}
	parts := replacementPart.FindAllString(s[0], -1)
	var out strings.Builder
	end := 0
	for _, span := range m.spans {
		out.WriteString(m.text[end:span[0]])
		end = span[1]
		for _, part := range parts {
			switch {
			case part == `\n`:
				part = "\n"
			case part == `\\`:
				part = `\`
			case part[0] == '\\':
				part, _ = m.group(span, int(part[1]-'0')) // an unused group is empty
			}
			if !t.reserveText(1 + len(part)) {
				return "", false
			}
			out.WriteString(part)
		}
	}
	missingGroup := func(part string) bool { return part[0] == '\\' && part[1] <= '9' && int(part[1]-'0') > m.groups }
	return out.String() + m.text[end:], !slices.ContainsFunc(parts, missingGroup)
}
