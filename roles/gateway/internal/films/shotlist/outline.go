package shotlist

import (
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
		blocks, weight := group(lines[at:], func(_ block, l *line) bool { return l.label != label }), labelWeight
		if !isRegular(blocks) && !slices.ContainsFunc(lines, func(l *line) bool { return l.repeats > 1 && roleOf(l.label) >= title }) {
			weight = paragraphWeight / 2 // The label is probably a camera direction that happens to repeat.
		}
		splits = append(splits, splitOf("Each “"+label+"”", weight, blocks))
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
	return l.repeats > 0 && (l.kind == "" || l.kind == bulletMarker) && roleOf(l.label) != unknown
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

// isRegular reports whether there are several blocks, whose second lines have the same label.
func isRegular(blocks []block) bool {
	return len(blocks) > 1 && !slices.ContainsFunc(blocks, func(b block) bool { return len(b) < 2 || b[1].repeats < 2 || b[1].label != blocks[0][1].label })
}

func (m marker) blocks(lines []*line) (blocks []block) {
	isDetail := func(_ block, l *line) bool { return l.marker == m && l.repeats > 1 && l.isField() }
	siblings := slices.DeleteFunc(slices.Clone(lines), func(l *line) bool { return l.marker != m })
	open, isFlat := false, isRegular(group(siblings, isDetail)) && siblings[0].label == "" // Each item has fields without indentation.
	for _, l := range lines {
		if l.marker == m && !l.inTable && (!isFlat || !isDetail(nil, l)) {
			blocks, open = append(blocks, block{l}), true
		} else if open = open && (l.marker == m || m.contains(l)); open {
			blocks[len(blocks)-1] = append(blocks[len(blocks)-1], l)
		}
	}
	if m.kind != slugMarker && len(blocks) > 1 {
		trimRemarks(blocks)
	}
	return blocks
}

// trimRemarks leaves out remarks between and after shots. A list item ends after as many closing paragraphs as most
// have, and any other last shot after as many as the longest before it.
func trimRemarks(blocks []block) {
	starts, counts := make([][]int, len(blocks)), make([]int, len(blocks))
	for i, b := range blocks {
		for n, l := range b {
			switch {
			case n == 0, n == 1 && !b[0].isItem(), l.text == "":
			case l.repeats > 1 && !l.isItem(), l.fenced && !b[0].fenced:
				starts[i] = nil
			case l.detached && (l.kind == "" || l.kind == headingMarker) && (l.value == "" || roleOf(l.label) != detail):
				starts[i] = append(starts[i], n)
			}
		}
		counts[i] = len(starts[i])
	}
	last, isList := len(blocks)-1, blocks[0][0].isItem()
	usual := slices.Max(counts[:last])
	if isList {
		slices.Sort(counts)
		usual = counts[last/2]
	}
	for i, b := range blocks {
		if len(starts[i]) > usual {
			blocks[i] = b[:starts[i][usual]]
		}
	}
}

func splitOf(name string, weight float64, blocks []block) split {
	s := split{name: name, records: recordsOf(blocks), isOutline: true}
	for _, b := range blocks {
		s.score += weight * b.score()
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
