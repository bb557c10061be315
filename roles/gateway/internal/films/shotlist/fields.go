package shotlist

import (
	"cmp"
	"slices"
	"strings"
)

// separators come between a title and the text after it.
const separators = " -–—:：|·"

// recordsOf divides each block into fields. A label names a field only if most blocks have it, or if it
// marks a negative prompt or a number such as a duration.
func recordsOf(blocks []block) (records []record) {
	counts, fields, rare := map[string]int{}, map[string]bool{}, textField
	for _, b := range blocks {
		seen := map[string]bool{"": true}
		for _, l := range b {
			label, value := b.labelOf(l)
			if seen[label] {
				continue
			}
			seen[label] = true
			counts[label]++
			if 2*counts[label] > len(blocks) || isNegativePrompt(label) || roleOf(label) == counter && isNumber(value) {
				fields[label] = true
				if roleOf(label) == prompt {
					rare = extraField // Unlabelled text isn't added to a ready-made prompt.
				}
			}
		}
	}
	for _, b := range blocks {
		records = append(records, b.record(fields, rare))
	}
	return records
}

// isNegativePrompt reports whether the label's text would ask for the opposite in a prompt, unlike "Negative space".
func isNegativePrompt(label string) bool {
	_, rest, _ := strings.Cut(label, " ")
	return roleOf(label) == negative && (rest == "" || roleOf(rest) == prompt)
}

// labelOf returns the name that one of the block's lines could give to a field, and the field's text.
func (b block) labelOf(l *line) (label, value string) {
	if l.inTable {
		if cells := pipeCells(l.raw); len(cells) == 2 {
			return strings.TrimSuffix(cells[0], ":"), cells[1]
		}
	}
	switch {
	case l == b[0] && (l.value == "" && !l.isField() || roleOf(l.label) == unknown || len(b) == 1 && roleOf(l.label) < title && !isNegativePrompt(l.label)):
	case l != b[0] && l.kind == timeMarker:
	case l.fenced && !b[0].fenced && roleOf(l.label) != prompt && !isNegativePrompt(l.label):
	case l.repeats > 0:
		return l.label, l.value
	case l != b[0] && (l.level > 0 || l.bold == l.text) && isColumnName(l.text):
		return l.text, ""
	}
	return "", l.text
}

// record names each line after its field, or the field that it continues. Lines with other labels stay whole, and are
// named rare.
func (b block) record(fields map[string]bool, rare string) (r record) {
	head, body := b[0], b
	add := func(l *line, name, text string) { r = append(r, field{name, text, l.index, l.index}) }
	add(head, timingField, timeRange.FindString(head.prefix))
	if label, _ := b.labelOf(head); !fields[label] {
		title, text, duration := b.heading()
		add(head, timingField, duration)
		add(head, headingField, title)
		add(head, textField, text)
		add(head, "", "")
		body = b[1:]
	}
	r = slices.DeleteFunc(r, func(f field) bool { return f.name != "" && f.text == "" })
	name, start, awaitsValue := textField, head, false // of the current field
	for i, l := range body {
		label, value := b.labelOf(l)
		text, isCode := l.text, l.fenced && !head.fenced
		switch {
		case text == "", tableRule.MatchString(text), label != "" && i+1 < len(body) && tableRule.MatchString(body[i+1].text):
			continue
		case l.inTable && label != "":
			text = label + ": " + value
		case l.kind != numberMarker && l.kind != letterMarker || bareNumber.MatchString(l.prefix):
			text = l.prefix + text
		}
		isNested := start != head && l.isItem() && (start.isItem() && l.indent > start.indent || !start.isItem() && awaitsValue)
		wraps := startsLower(text) && (len(start.text) > maxName || roleOf(name) == negative) || i > 0 && strings.HasSuffix(body[i-1].text, ",")
		switch {
		case isNested && (!fields[label] || roleOf(name) <= note):
		case fields[label]:
			name, text, start, awaitsValue = label, value, l, value == ""
		case awaitsValue && (isCode || !l.isItem() && (r[len(r)-1].text == "" || !l.detached && label == "")):
		case isCode:
			name = codeField
		case l.kind == "" && l.label == "" && !l.detached && name != codeField && (roleOf(name) > title || wraps):
		case l.label != "":
			name, start, awaitsValue = rare, l, false
		default:
			name, start, awaitsValue = textField, l, false
		}
		add(l, name, text)
		if role := roleOf(name); fields[label] && role > negative && role <= detail {
			r = append(r[:len(r)-1], r[len(r)-1].divide()...)
		}
	}
	return r
}

// divide separates the fields of a line such as "Duration: 5s | Camera: Pan".
func (f field) divide() (fields []field) {
	for i, text := range strings.Split(f.text, " | ") {
		if label, value := cutLabel(text); i > 0 && label != "" {
			f.name, text = label, value
		}
		f.text = text
		fields = append(fields, f)
	}
	return fields
}

// heading divides the block's first line into a title with its separator, the text after it, and a duration.
func (b block) heading() (title, text, duration string) {
	head := b[0]
	text, bold := head.text, head.bold
	for _, at := range timing.FindAllStringIndex(text, -1) {
		before, after := text[:at[0]], text[at[1]:]
		if head.kind != "" && (before == "" || !startsLower(strings.TrimLeft(after, ", "))) { // It isn't inside a sentence.
			bold, duration = strings.Replace(bold, text[at[0]:at[1]], "", 1), strings.Trim(text[at[0]:at[1]], separators+"()[]（）")
			text = strings.TrimLeft(before+after, separators)
			break
		}
	}
	label, value := cutLabel(text)
	bold = strings.Trim(bold, separators)
	rest, isBold := strings.CutPrefix(text, bold)
	switch {
	case head.kind == bracketMarker, head.kind == slugMarker:
		value = text
	case len(b) > 1 && (head.level > 0 || rest == "" || b[1].raw[0] == '>' || strings.HasSuffix(text, ":")):
		value = ""
	case bold != "" && isBold && !startsLower(strings.TrimSpace(rest)) && !strings.HasPrefix(rest, ","):
		value = cmp.Or(strings.TrimLeft(rest, separators+"."), text)
	case len(b) > 1 && label == "" && isName(text) && !startsLower(b[1].text):
		value = ""
	}
	return strings.TrimSpace(strings.TrimSuffix(text, value)), value, duration
}
