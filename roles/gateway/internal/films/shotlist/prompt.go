package shotlist

import (
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/takes"
)

// addSentence appends text, after a full stop if there is no other punctuation.
func addSentence(before, text string) string {
	switch {
	case before == "", text == "", strings.HasSuffix(before, "："):
		return before + text
	case endsSentence(before), strings.HasSuffix(before, "|"):
		return before + " " + text
	}
	return before + ". " + text
}

// isUsable is false for a placeholder, such as "None".
func (f field) isUsable() bool {
	return f.hasText() || isNumber(f.text)
}

func (f field) withName() string {
	if f.text == "" || !hasName(f.name) {
		return f.text
	}
	return f.name + ": " + f.text
}

// text joins the fields with this name. The items of a list become sentences.
func (r record) text(name string) string {
	var parts []string
	for _, f := range r {
		if f.name == name && f.isUsable() {
			if last := len(parts) - 1; last >= 0 && !startsLower(f.text) && !endsSentence(parts[last]) {
				parts[last] += "."
			}
			parts = append(parts, f.text)
		}
	}
	return strings.Join(parts, " ")
}

func (r record) hasText(name string) bool {
	return slices.ContainsFunc(r, func(f field) bool { return f.name == name && f.hasText() })
}

// promptFields returns the names of the fields in the record's prompt, or nil if it isn't a shot. A record without
// the prompt's column falls back on its other text.
func (cs *columns) promptFields(r record) []string {
	names := namesOf(cs.prompt)
	if len(names) == 0 || len(r) == 0 || r.hasText(names[0]) {
		return names
	}
	var others []string
	isShot := cs.isOutline
	for _, c := range cs.all {
		if c.role > unknown && r.hasText(c.name) {
			isShot = isShot || slices.ContainsFunc(r[1:], field.hasValue) // A row with only its first cell is a section's title.
			if !slices.Contains(names, c.name) {
				others = append(others, c.name)
			}
		}
	}
	if !isShot {
		return nil
	}
	return append(others, names[1:]...)
}

// serial matches a word and a number at the start of a title, such as "Beat 2" or "SC01_SH020", in any language.
var serial = regexp.MustCompile(`^(\pL+) ?#?\d{1,3}(?:[._-]\pL*\d+)*\pL?` + markerEnd)

// serialWord returns the word that has a different number in many titles, or "".
func serialWord(records []record, title string) string {
	counts, seen := map[string]int{}, map[string]bool{}
	for _, r := range records {
		if m := serial.FindStringSubmatch(r.text(title)); m != nil && !seen[m[0]] {
			seen[m[0]] = true
			if counts[m[1]]++; counts[m[1]] > max(1, len(records)/3) {
				return m[1]
			}
		}
	}
	return ""
}

// bareTitle removes a title's number, but not its times.
func bareTitle(title string) string {
	if !timeRange.MatchString(title) {
		title, _ = withoutNumber(title)
	}
	return title
}

// withoutSerial returns the part of a title that belongs in the prompt.
func (cs *columns) withoutSerial(title string) string {
	if m := serial.FindStringSubmatch(title); m != nil && m[1] == cs.serialWord {
		title = title[len(m[0]):]
	}
	return bareTitle(title)
}

// shot records which lines it uses, and what it leaves out of them.
func (cs *columns) shot(r record, used usage) (shot Shot, ok bool) {
	names := cs.promptFields(r)
	var opening string // the title, with the rest of its line
	for _, name := range names {
		f := field{name: name, text: r.text(name)}
		switch {
		case name == cs.title, name == headingField:
			opening = addSentence(cs.withoutSerial(f.text), opening)
		case name == textField && slices.ContainsFunc(r, func(f field) bool { return f.name == name && f.first == r[0].first }):
			opening = addSentence(opening, f.text)
		case name == cs.prompt[0].name && (cs.prompt[0].role > title || !cs.isOutline), roleOf(name) == prompt:
			shot.Prompt = addSentence(shot.Prompt, f.text)
		default:
			shot.Prompt = addSentence(shot.Prompt, f.withName())
		}
	}
	shot.Prompt = addSentence(opening, shot.Prompt)
	if shot.Prompt == "" {
		return shot, false
	}
	if r.hasText(cs.title) && len(r.text(cs.title)) <= takes.MaxShotTitle {
		shot.Title = strings.Trim(bareTitle(r.text(cs.title)), separators)
		names = append(names, cs.title)
	} else if strings.HasPrefix(names[0], unnamedPrefix) {
		shot.Title, _ = cutLabel(shot.Prompt)
	}
	var unused []field
	for _, f := range r {
		if f.name == "" || slices.Contains(names, f.name) && (f.isUsable() || f.text == "") {
			f.markUsed(used)
		} else if f.hasValue() {
			unused = append(unused, f)
		}
	}
	for _, f := range unused {
		for i := f.first; i <= f.last; i++ {
			if rest, isUsed := used[i]; isUsed {
				used[i] = append(rest, f.withName())
				break
			}
		}
	}
	return shot, true
}
