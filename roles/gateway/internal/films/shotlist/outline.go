package shotlist

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ahelme/comfyume/cluster"
)

// weights say how likely a marker is to begin a shot, rather than a group of shots or a note.
var weights = map[string]float64{shotMarker: 12, numberMarker: 3, timeMarker: 8, bracketMarker: 2, letterMarker: 2, bulletMarker: 2, slugMarker: 1.6, sceneMarker: 1.1, headingMarker: 0.9}

// Weights of the splits that have no marker.
const (
	shotTableWeight  = 16
	otherTableWeight = 2
	lineWeight       = 1.5
	labelWeight      = 0.8
	paragraphWeight  = 0.1
)

// block is a line that begins a shot, and the lines that belong to it.
type block []*line

// outlineSplits splits at each of the commonest markers, at a repeating label, at lines and at paragraphs.
func outlineSplits(lines []*line) (splits []split) {
	var markers []marker
	counts := map[marker]int{}
	for _, l := range lines {
		if l.kind != "" && !l.inTable {
			if counts[l.marker]++; counts[l.marker] == 1 {
				markers = append(markers, l.marker)
			}
		}
	}
	slices.SortStableFunc(markers, func(a, b marker) int { return counts[b] - counts[a] })
	for _, m := range markers[:min(len(markers), maxSplits)] {
		blocks := m.blocks(lines)
		if len(blocks) > 1 || len(blocks) == 1 && m.kind == shotMarker && slices.ContainsFunc(blocks[0], (*line).isField) {
			splits = append(splits, splitOf(fmt.Sprintf("%s, such as “%s”", m.kind, cluster.Clip(plain(blocks[0][0].raw), 30)), weights[m.kind], blocks))
		}
	}
	if at := slices.IndexFunc(lines, (*line).isField); at >= 0 && lines[at].repeats > 1 {
		label := lines[at].label
		splits = append(splits, splitOf("Each “"+label+"”", labelWeight, group(lines[at:], func(_ block, l *line) bool { return l.label != label })))
	}
	single := group(lines, block.isUnfinished)
	each := splitOf("Each line", 0, single)
	for _, b := range single {
		for _, l := range b {
			weight := 2 * paragraphWeight
			if l.kind == "" && l.repeats < 2 && !l.inTable {
				weight = lineWeight
			}
			each.score += weight * float64(len(l.text))
		}
	}
	return append(splits, each, splitOf("Each paragraph", paragraphWeight, group(lines, func(_ block, l *line) bool { return !l.detached })))
}

// isField reports whether the line has a label such as "Camera", rather than a shot's title.
func (l *line) isField() bool {
	return l.label != "" && (l.kind == "" || l.kind == bulletMarker) && roleOf(l.label) != unknown
}

// group divides the text between headings into blocks.
func group(lines []*line, continues func(block, *line) bool) (blocks []block) {
	open := false
	for _, l := range lines {
		switch last := len(blocks) - 1; {
		case l.level > 0 || l.text == "" || !open && listTitle.MatchString(l.text):
			open = open && l.kind == ""
		case open && continues(blocks[last], l):
			blocks[last] = append(blocks[last], l)
		default:
			blocks, open = append(blocks, block{l}), true
		}
	}
	return blocks
}

// isUnfinished reports whether the block ends with a colon, or in a sentence that wraps onto next.
func (b block) isUnfinished(next *line) bool {
	last := b[len(b)-1].text
	wraps := len(last) > maxName && !endsSentence(last) && !next.detached && startsLower(next.text) && !startsLower(b[0].text)
	return next.kind == "" && (wraps || strings.HasSuffix(last, ":"))
}

func startsLower(text string) bool {
	first, _ := utf8.DecodeRuneInString(text)
	return unicode.IsLower(first)
}

// contains reports whether a line can be part of a block that begins with this marker.
func (m marker) contains(l *line) bool {
	switch {
	case l.level > 0:
		return m.level > 0 && l.level > m.level
	case m.level > 0:
		return true
	case m.isItem() && l.isItem():
		return l.kind == bracketMarker || l.indent > m.indent || l.indent == m.indent && m.kind != bulletMarker
	case l.kind == headingMarker:
		return !l.detached
	}
	return l.kind != sceneMarker && l.kind != slugMarker
}

func (m marker) blocks(lines []*line) (blocks []block) {
	open := false
	for _, l := range lines {
		if l.marker == m && !l.inTable && (l.repeats < 2 || !l.isField()) {
			blocks, open = append(blocks, block{l}), true
		} else if open = open && m.contains(l); open {
			blocks[len(blocks)-1] = append(blocks[len(blocks)-1], l)
		}
	}
	if m.level == 0 && m.kind != slugMarker && len(blocks) > 1 {
		trimRemarks(blocks)
	}
	return blocks
}

// trimRemarks ends each block after as many paragraphs as most have, which leaves out remarks between and after shots.
func trimRemarks(blocks []block) {
	starts, counts := make([][]int, len(blocks)), make([]int, len(blocks))
	for i, b := range blocks {
		for n, l := range b {
			if n > 0 && l.detached && l.kind == "" && l.repeats < 2 {
				starts[i] = append(starts[i], n)
				counts[i]++
			}
		}
	}
	slices.Sort(counts)
	usual := counts[(len(counts)-1)/2]
	for i, b := range blocks {
		if len(starts[i]) > usual && (b[0].isItem() || i == len(blocks)-1) {
			blocks[i] = b[:starts[i][usual]]
		}
	}
}

func splitOf(name string, weight float64, blocks []block) split {
	s := split{name: name}
	for _, b := range blocks {
		s.records, s.score = append(s.records, b.record()), s.score+weight*b.score()
	}
	return s
}

// score is the length of the block's text. It counts for more if it is shaped like one shot, and for less if it
// looks like several, or like one field.
func (b block) score() float64 {
	size, repeated, labels := 0.0, 0, map[string]bool{}
	for _, l := range b {
		size += float64(len(l.text) + 1)
		if labels[l.label] {
			repeated++
		} else if l.repeats > 1 {
			labels[l.label] = true
		}
	}
	switch {
	case 2*repeated > len(labels) || b[0].kind == bulletMarker && b[0].repeats > 1 && len(labels) == 1:
		return size / 3
	case len(labels) > 1 || len(b) == 2 && b[1].kind == "":
		return size * 2
	}
	return size
}

// record names each line after its label, or after the label that it continues.
func (b block) record() record {
	head, body := b[0], b[1:]
	var r record
	var remarks []int // the unlabelled fields outside code blocks
	hasCode := false
	add := func(l *line, name, text string) {
		if name == textField && l.fenced {
			hasCode = true
		} else if name == textField && l != head {
			remarks = append(remarks, len(r))
		}
		r = append(r, field{name, text, l.index, l.index})
	}
	if head.isField() && head.repeats > 1 {
		body = b
	} else if title, text := b.heading(); title+text == "" {
		add(head, "", "")
	} else {
		add(head, titleField, title)
		add(head, textField, text)
		r = slices.DeleteFunc(r, func(f field) bool { return f.text == "" })
	}
	name, awaitsValue, labelIsItem := textField, false, false
	for _, l := range body {
		text := l.text
		switch cells := pipeCells(l.raw); {
		case text == "" || tableRule.MatchString(text):
			continue
		case l.inTable && len(cells) == 2:
			name, text = strings.TrimSuffix(cells[0], ":"), cells[1]
		case awaitsValue && l.kind == bulletMarker && !labelIsItem && roleOf(name) <= note:
			add(l, name, text)
			continue
		case l.label != "" && (l.repeats > 1 || l.isField() || l.bold != ""):
			name, text = l.label, l.value
		case l.level > 0 || l.bold == text && roleOf(text) != unknown:
			name, text = text, ""
		case awaitsValue && (!l.detached || r[len(r)-1].text == ""), startsLower(text) && l.kind == "", l.indent > head.indent+1:
			add(l, name, text)
			continue
		default:
			name = textField
		}
		add(l, name, text)
		awaitsValue, labelIsItem = text == "", l.isItem()
	}
	if hasCode { // A chat assistant puts the prompt in a code block, and explains it outside.
		for _, i := range remarks {
			r[i].name = remarkField
		}
	}
	return r
}

// heading divides the block's first line into a title and the start of the prompt.
func (b block) heading() (title, text string) {
	const separators = " -–—:|·"
	head := b[0]
	if text = head.text; head.kind != "" {
		text = strings.Trim(timing.ReplaceAllString(text, ""), separators)
	}
	bold := strings.Trim(timing.ReplaceAllString(head.bold, ""), separators)
	rest, isBold := strings.CutPrefix(text, bold)
	switch {
	case framing.MatchString(cmp.Or(bold, text)), head.kind == bracketMarker, head.kind == slugMarker:
		return "", text
	case len(b) > 1 && (head.level > 0 || rest == "" || b[1].raw[0] == '>' || strings.HasSuffix(head.text, ":")):
		return strings.TrimSuffix(text, ":"), ""
	case bold != "" && isBold && rest != "" && !startsLower(strings.TrimSpace(rest)):
		return bold, strings.TrimLeft(rest, separators)
	case len(b) > 1 && head.label == "" && isName(text) && !startsLower(b[1].text):
		return text, ""
	}
	return cutLabel(text)
}
