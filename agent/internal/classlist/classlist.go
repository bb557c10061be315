// Package classlist finds the names in a class list that comes from a spreadsheet, a form, a
// document or an email. Every line with text gives a name or is reported as skipped. A list that
// has more than one reasonable reading gives a question instead of names.
package classlist

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/written"
)

// Limits on a list.
const (
	MaxBytes   = 1 << 20
	maxLines   = 20_000
	maxColumns = 200 // Cells further right are ignored.
	maxSkipped = 200 // Further lines are only counted.
)

// ErrTooLarge refuses a list of more than MaxBytes.
var ErrTooLarge = cluster.Errorf(cluster.TooLarge, "The list is larger than 1 MB. Copy only the columns with names.")

// Entry is one name, with the line it is on.
type Entry struct {
	Line int
	Name string
}

// Skip is a line that gave no name.
type Skip struct {
	Line   int    `json:"line"`
	Text   string `json:"text"`
	Reason string `json:"reason"`
}

// Column is a column that names could be read from. Numbers start at 1.
type Column struct {
	Number  int    `json:"number"`
	Heading string `json:"heading"`
	Example string `json:"example"`
}

// Report says how a list was read.
type Report struct {
	Skipped  []Skip   `json:"skipped,omitempty"`
	Notes    []string `json:"notes,omitempty"` // assumptions that the user should check
	Columns  []Column `json:"columns,omitempty"`
	Chosen   []int    `json:"chosen,omitempty"`   // the columns that the names came from, in order
	Question string   `json:"question,omitempty"` // why the list is ambiguous; there are then no names
}

// List is the result of Read.
type List struct {
	Report
	Names []Entry
	// Details holds what else the list says about each of Names: the email address if there is one,
	// or the row's other cells. It tells apart people who have the same name.
	Details []string

	detail    string // for the next name
	lastFirst bool   // some lines are plainly "Last, First"
	unlisted  int    // skipped lines beyond maxSkipped
	numbered  []numberedName
}

var separatorLine = regexp.MustCompile(`^"?(?i:sep)=(.)"?[,;\t ]*(?:\n|$)`)

// Read finds the names in raw. If columns are given, each name is those columns joined in order.
func Read(raw []byte, columns []int) (List, error) {
	var l List
	text, err := l.decode(raw)
	if err != nil {
		return List{}, err
	}
	separators := "\t;,|"
	if m := separatorLine.FindStringSubmatch(text); m != nil {
		text = "\n" + text[len(m[0]):]
		if !strings.Contains(separators, m[1]) {
			separators = m[1]
		}
	}
	t, found := tableWithHeadings(text, separators)
	if !found && !hasRecipients(text) {
		t, found = tableWithoutHeadings(text, separators, len(columns) > 0)
	}
	switch {
	case found:
		err = l.readTable(t, columns)
	case len(columns) > 1 || len(columns) == 1 && columns[0] != 1:
		err = cluster.Errorf(cluster.Invalid, "This list has only one column.")
	default:
		l.readLines(text)
	}
	l.restoreNumbers()
	slices.SortStableFunc(l.Skipped, func(a, b Skip) int { return a.Line - b.Line })
	if l.unlisted > 0 {
		l.note("%d more lines were skipped.", l.unlisted)
	}
	if l.Question != "" {
		l.Names, l.Details, l.Skipped, l.Notes, l.Chosen = nil, nil, nil, nil, nil
	}
	return l, err
}

func (l *List) decode(raw []byte) (string, error) {
	for _, signature := range []string{"\xd0\xcf\x11\xe0", "%PDF-", `{\rtf`} {
		if bytes.HasPrefix(raw, []byte(signature)) {
			return "", errNotText
		}
	}
	if len(raw) > MaxBytes {
		return "", ErrTooLarge
	}
	if bytes.HasPrefix(raw, []byte("PK\x03\x04")) {
		text, err := l.readWorkbook(raw)
		return norm.NFC.String(text), err
	}
	decoded, err := written.Decode(raw)
	if err != nil {
		return "", err
	}
	if len(decoded.Guessed) > 0 {
		l.note("The list isn't saved as UTF-8. Check the accented letters, starting on line %d.", decoded.Guessed[0])
	}
	text := codeFence.ReplaceAllString(colourCode.ReplaceAllString(decoded.Text, ""), "")
	if !strings.Contains(strings.TrimSpace(text), "\n") { // otherwise they may be inside a table's cells
		text = softBreaks.Replace(text)
	}
	if strings.Count(softBreaks.Replace(text), "\n") > maxLines {
		return "", cluster.Errorf(cluster.TooLarge, "The list has more than %d lines. Copy only the rows with names.", maxLines)
	}
	if start := strings.TrimSpace(text); markup.MatchString(start) {
		return "", cluster.Errorf(cluster.Invalid, "This looks like a web page, a contact card or a JSON file. Copy and paste the names, or save the list as CSV.")
	}
	return norm.NFC.String(text), nil
}

// codeFence surrounds text that was copied from a chat.
var codeFence = regexp.MustCompile("(?m)^```.*$")

// colourCode is in output that was saved from a terminal.
var colourCode = regexp.MustCompile(`\x1b\[[0-9;]*[mK]`)

var markup = regexp.MustCompile(`(?i)^(?:<(?:!doctype|html|table|\?xml)\b|begin:vcard|\{\s*"|\[\s*[{"])`)

// add records the name in text, if there is one.
func (l *List) add(line int, text string) {
	number, name := splitNumber(text)
	if name == "" {
		return
	}
	if number != "" {
		l.numbered = append(l.numbered, numberedName{len(l.Names), number})
	}
	l.Names, l.Details = append(l.Names, Entry{line, name}), append(l.Details, l.detail)
}

// emailIn returns the first email address in text, or "".
func emailIn(text string) string {
	return strings.ToLower(strings.Trim(address.FindString(text), "<>()[]"))
}

func (l *List) skip(line int, text, reason string) {
	if len(l.Skipped) == maxSkipped {
		l.unlisted++
		return
	}
	l.Skipped = append(l.Skipped, Skip{line, cluster.Plain(text, maxName), reason})
}

func (l *List) note(format string, args ...any) {
	if len(l.Notes) <= maxSkipped {
		l.Notes = append(l.Notes, fmt.Sprintf(format, args...))
	}
}

// ask records the first ambiguity.
func (l *List) ask(format string, args ...any) {
	if l.Question == "" {
		l.Question = fmt.Sprintf(format, args...)
	}
}
