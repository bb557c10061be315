// Package shotlist reads shots from pasted text. Apart from numbering, every word is either part of a shot or
// reported as left out.
//
// Each kind of table and each repeating marker gives one way to split the text into records with named
// fields. The split that accounts for the most text wins, weighted by how likely its kind is to mark shots,
// so an outer marker beats those inside it. The caller can choose another split, and other fields.
package shotlist

import (
	"bytes"
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// Limits of a list, unless it is an exported Shots.csv.
const (
	MaxShots = 100

	maxBytes   = 128 << 10
	maxLines   = 5000
	maxColumns = 50
	maxSplits  = 12
)

// Shot is one shot of a list. Without a title, it is named after its prompt.
type Shot struct {
	Title      string `json:"title"`
	Prompt     string `json:"prompt"`
	Aside      bool   `json:"aside,omitempty"`
	FromPrompt bool   `json:"title_is_prompt,omitempty"`
}

// Choices override the parser's own. Names that the text doesn't have are ignored.
type Choices struct {
	Split  string   `json:"split"`  // one of List.Splits
	Prompt []string `json:"prompt"` // of List.Columns: the prompt, and those that are added to it
}

// Line is a line of the text, numbered from 1.
type Line struct {
	Number  int    `json:"line"`
	Text    string `json:"text"`
	Partial bool   `json:"partial,omitempty"` // Text has only the fields that its shot doesn't use
}

// List is the result of Parse.
type List struct {
	Shots    []Shot   `json:"shots"`
	LeftOut  []Line   `json:"left_out,omitempty"`
	Splits   []string `json:"splits,omitempty"`
	Columns  []string `json:"columns,omitempty"` // of a table, or the labels of fields
	Choices  Choices  `json:"choices,omitzero"`  // those in effect
	Exported bool     `json:"exported,omitempty"`
}

// field is a cell or a labelled value, from the lines with the indexes first to last.
type field struct {
	name, text  string
	first, last int
}

// record holds the fields of one possible shot.
type record []field

// split is one way to divide the text into shots.
type split struct {
	name      string
	records   []record
	score     float64
	isOutline bool
}

func invalid(format string, args ...any) error {
	return cluster.Errorf(cluster.Invalid, format, args...)
}

var terminalColour = regexp.MustCompile(`\x1b\[[\d;]*m`)

var errTooLong = invalid("This list is too long. Paste up to %d lines, or %d kB of text, at a time.", maxLines, maxBytes>>10)

// Parse takes time in proportion to the text. The caller checks the number of shots and their length.
func Parse(text string, choices Choices) (List, error) {
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.TrimLeft(text, "\ufeff"))
	const maxSeparators = maxBytes // Each row and cell costs far more memory than its text.
	if strings.Count(text, "\n")+strings.Count(text, ",")+strings.Count(text, ";")+strings.Count(text, "\t") > maxSeparators {
		return List{}, errTooLong
	}
	if exported := findExported(text); exported != nil {
		return exported.read(text)
	}
	text = strings.NewReplacer("\u2028", "\n", "\u2029", "\n", "\v", "\n", "\u00a0", " ", "\ufeff", "", "\u200b", "", "\x00", "", "\x1a", "").Replace(terminalColour.ReplaceAllString(strings.ToValidUTF8(text, ""), ""))
	if text = unfold(text); len(text) > maxBytes || strings.Count(text, "\n") > maxLines {
		return List{}, errTooLong
	}
	lines := readLines(text)
	splits := tableSplits(text, lines)
	splits = slices.DeleteFunc(append(splits, outlineSplits(lines)...), func(s split) bool { return s.score == 0 })
	slices.SortStableFunc(splits, func(a, b split) int { return cmp.Compare(b.score, a.score) })
	list, used := List{Shots: []Shot{}}, usage{}
	for _, s := range splits[:min(len(splits), maxSplits)] {
		list.Splits = append(list.Splits, s.name)
	}
	if len(splits) > 0 {
		chosen := splits[max(0, slices.Index(list.Splits, choices.Split))]
		columns := chooseColumns(chosen.records, choices.Prompt)
		columns.isOutline = chosen.isOutline
		list.Columns, list.Choices = columns.choiceNames(columns.all), Choices{chosen.name, columns.choiceNames(columns.prompt)}
		for _, r := range chosen.records {
			if !chosen.isOutline && r[0].text == strconv.Itoa(len(list.Shots)+1) && !slices.Contains(list.Choices.Prompt, r[0].name) {
				r[0].name = "" // The row's number is used, as its position.
			}
			if shot, ok := columns.shot(r, used); ok {
				list.Shots = append(list.Shots, shot)
			}
		}
	}
	list.LeftOut = leftOut(text, used)
	return list, nil
}

var inlineShot = regexp.MustCompile(`(?i)([.!?;:]) +(shot \d+ ?[:–—])`)

// unfold adds line breaks to compact JSON, and to numbered shots that are all on one line.
func unfold(text string) string {
	var members bytes.Buffer
	start, end := strings.IndexAny(text, "[{"), strings.LastIndexAny(text, "]}")+1
	if n := strings.Count(text, "{"); n > 1 && n+strings.Count(text, "[") < maxLines && start < end && json.Indent(&members, []byte(text[start:end]), "", "") == nil {
		return text[:start] + members.String() + text[end:]
	}
	if !strings.Contains(strings.TrimSpace(text), "\n") {
		return inlineShot.ReplaceAllString(text, "$1\n$2")
	}
	return text
}

// usage has an entry for the index of each line that a shot uses, which lists the line's unused fields.
type usage map[int][]string

func (f field) markUsed(used usage) {
	for i := f.first; i <= f.last; i++ {
		used[i] = nil
	}
}

func leftOut(text string, used usage) (lines []Line) {
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if rest, isUsed := used[i]; len(rest) > 0 {
			lines = append(lines, Line{i + 1, strings.Join(rest, " · "), true})
		} else if line != "" && !isUsed {
			lines = append(lines, Line{i + 1, line, false})
		}
	}
	return lines
}
