package classlist

import (
	"regexp"
	"strings"
)

// row is one record of a table. A quoted cell can span lines; line is the first.
type row struct {
	line     int
	cells    []string // trimmed, without the empty cells at the end
	afterGap bool     // it follows an empty row
}

func (r row) cell(i int) string {
	if i < len(r.cells) {
		return r.cells[i]
	}
	return ""
}

func (r row) filled() (n int) {
	for _, c := range r.cells {
		if c != "" {
			n++
		}
	}
	return n
}

func (r row) text() string { return strings.Join(r.cells, " ") }

// split returns the rows that have content. Unlike encoding/csv, it treats a quote that doesn't
// enclose a whole cell as an ordinary character, so a stray quote can't swallow the following rows.
func split(text, separator string) (rows []row) {
	line, gap := 1, false
	r := row{line: 1}
	for more := true; more; {
		cell, size := nextCell(text, separator)
		line += strings.Count(text[:size], "\n")
		if len(r.cells) < maxColumns {
			r.cells = append(r.cells, strings.TrimSpace(cell))
		}
		var sameRow bool
		if text, sameRow = strings.CutPrefix(text[size:], separator); sameRow {
			continue
		}
		for len(r.cells) > 0 && r.cells[len(r.cells)-1] == "" {
			r.cells = r.cells[:len(r.cells)-1]
		}
		r.afterGap = gap
		if gap = !hasContent(r.text()); !gap {
			rows = append(rows, r)
		}
		text, more = strings.CutPrefix(text, "\n")
		line++
		r = row{line: line}
	}
	return rows
}

var quoted = regexp.MustCompile(`^ *=?"((?:[^"]|"")*)" *`)

// nextCell returns the cell at the start of text, and how many bytes it takes up.
func nextCell(text, separator string) (cell string, size int) {
	if start := strings.TrimLeft(text, " ="); strings.HasPrefix(start, `"`) {
		if m := quoted.FindStringSubmatch(text); m != nil {
			if rest := text[len(m[0]):]; rest == "" || rest[0] == '\n' || strings.HasPrefix(rest, separator) {
				return strings.ReplaceAll(m[1], `""`, `"`), len(m[0])
			}
		}
	}
	if size = strings.IndexAny(text, separator+"\n"); size < 0 {
		size = len(text)
	}
	return text[:size], size
}
