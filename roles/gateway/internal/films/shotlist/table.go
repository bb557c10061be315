package shotlist

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

var (
	tableRule = regexp.MustCompile(`^[ :+-]*\|[ :|+]*-[ :|+-]*$`)
	// tabbedItem matches a list item from a word processor, which has a tab after its marker.
	tabbedItem = regexp.MustCompile(`^\s*(?:[^\pL\pN\s#]|o|\w{1,3}[.)])\t[^\t]*$`)
	total      = regexp.MustCompile(`(?i)^(?:sub|grand )?totals?(?: \w*time| duration)?:?$`)
)

// row holds the cells of one or more lines.
type row struct {
	cells []string
	lines []*line
	spans [][2]int // the indexes of each cell's first and last lines; nil if the row has one line
}

type table struct {
	header []string // nil if it has none
	rows   []row
}

// tableSplits finds tables anywhere, and marks their lines. Those with the same columns form one split.
func tableSplits(text string, lines []*line) (splits []split) {
	tables := slices.Concat(delimitedTables(text, lines), stackedTable(lines))
	byName := map[string]int{}
	for _, t := range tables {
		name, weight := "Table: "+cluster.Clip(cmp.Or(strings.Join(t.header, ", "), "no header"), maxName), float64(otherTableWeight)
		if listsShots(t.header) {
			name, weight = "Table rows", shotTableWeight
		}
		if _, ok := byName[name]; !ok {
			byName[name], splits = len(splits), append(splits, split{name: name})
		}
		s, names := &splits[byName[name]], t.columnNames()
		s.score += weight * float64(len(strings.Join(t.header, ""))) // An empty table has no shots, however else its header could be read.
		for _, r := range t.rows {
			var fields record
			for n, cell := range r.cells {
				span := [2]int{r.lines[0].index, r.lines[0].index}
				if r.spans != nil {
					span = r.spans[n]
				}
				fields = append(fields, field{names[min(n, len(names)-1)], cell, span[0], span[1]})
				s.score += weight * float64(len(cell)+1)
			}
			if !total.MatchString(cmp.Or(r.cells...)) {
				s.records = append(s.records, fields)
			}
		}
	}
	return splits
}

// columnNames returns distinct names. The last is shared by any cells beyond the limit.
func (t *table) columnNames() (names []string) {
	for _, r := range t.rows {
		for n := len(names); n < min(len(r.cells), maxColumns); n++ {
			name := fmt.Sprint(unnamedPrefix, n+1)
			if n < len(t.header) && t.header[n] != "" {
				name = strings.TrimSuffix(t.header[n], ":")
			}
			if slices.Contains(names, name) {
				name = fmt.Sprint(name, " ", n+1)
			}
			names = append(names, name)
		}
	}
	return names
}

// delimitedTables reads the rows whose cells are separated by pipes, tabs, commas or semicolons.
func delimitedTables(text string, lines []*line) (tables []table) {
	var separator byte
	var t table
	for len(lines) > 0 {
		r := readRow(text, lines, separator)
		resumes := len(r.cells) > 1 && (!lines[0].detached || len(r.cells) == len(t.header) || separator == '\t')
		if !resumes {
			found := findSeparator(text, lines)
			if found == 0 {
				lines = lines[1:]
				continue
			}
			tables, t, separator = append(tables, t), table{}, found
			if r = readRow(text, lines, separator); r.repeatsWidth(len(tables[len(tables)-1].header)) {
				t.header = tables[len(tables)-1].header
			}
		}
		if separator == '\t' {
			r = t.joinParagraphs(r, text, lines)
		}
		lines = lines[len(r.lines):]
		for _, l := range r.lines {
			l.inTable = true
		}
		switch {
		case tableRule.MatchString(r.lines[0].raw):
		case t.startsAnother(r.cells, readRow(text, lines, separator)):
			tables, t = append(tables, t), table{header: r.cells}
		case separator == '|' && r.repeatsWidth(len(t.header)):
			for cells := range slices.Chunk(r.cells, len(t.header)+1) {
				t.rows = append(t.rows, row{cells: cells[:len(t.header)], lines: r.lines})
			}
		default:
			t.rows = append(t.rows, r)
		}
	}
	return append(tables, t)
}

// startsAnother reports whether the cells are a header. Below a header, a row needs more evidence.
func (t *table) startsAnother(cells []string, next row) bool {
	switch {
	case slices.Equal(cells, t.header), len(next.lines) > 0 && tableRule.MatchString(next.lines[0].raw) && !slices.ContainsFunc(cells, isNumber):
		return true
	case t.header == nil && len(t.rows) == 0:
		return isHeader(cells, next.cells)
	}
	return isHeader(cells, nil) && (!listsShots(t.header) || listsShots(cells) && slices.ContainsFunc(next.cells, isNumber))
}

// repeatsWidth reports whether r is several Markdown rows that have lost their line breaks.
func (r row) repeatsWidth(width int) bool {
	for n := width; n < len(r.cells); n += width + 1 {
		if r.cells[n] != "" {
			return false
		}
	}
	return width > 0 && (len(r.cells)+1)%(width+1) == 0
}

// findSeparator returns the separator of a table that begins at the first line, or 0.
func findSeparator(text string, lines []*line) byte {
	for _, separator := range []byte("\t|;,") {
		r, raw := readRow(text, lines, separator), strings.TrimSpace(lines[0].raw)
		if separator == '\t' && (len(r.cells) > 1 && strings.Contains(raw, "\t") || len(r.lines) > 1) {
			return separator
		}
		if len(r.cells) < 2 {
			continue
		}
		next := readRow(text, lines[len(r.lines):], separator).cells
		aligned := len(next) == len(r.cells) && (separator == '|' && lines[0].repeats < 2 || isNumber(r.cells[0]) && isNumber(next[0]))
		isProse := separator != '|' && strings.Contains(raw, string(separator)+" ") && (len(next) != len(r.cells) || lines[0].kind != "" || !listsShots(r.cells))
		if raw[0] == '|' || aligned || !isProse && (len(next) > 0 || listsShots(r.cells)) && isHeader(r.cells, next) {
			return separator
		}
	}
	return 0
}

func pipeCells(raw string) []string {
	raw = strings.ReplaceAll(strings.TrimSpace(raw), `\|`, "\x00")
	cells := strings.Split(strings.TrimSuffix(strings.TrimPrefix(raw, "|"), "|"), "|")
	for i, cell := range cells {
		cells[i] = plain(strings.ReplaceAll(cell, "\x00", "|"))
	}
	return cells
}

// readRow reads the row at the first line. Unlike encoding/csv, it accepts a cell that merely begins with a quote.
func readRow(text string, lines []*line, separator byte) (r row) {
	if len(lines) == 0 || separator == 0 || tabbedItem.MatchString(lines[0].raw) {
		return r
	}
	if l := lines[0]; separator == '|' {
		if l.level > 0 && !strings.HasPrefix(l.text, "|") || l.kind == bulletMarker || l.label != "" {
			return r
		}
		return row{cells: pipeCells(l.raw), lines: lines[:1]}
	}
	rest, at := text[lines[0].offset:], lines[0].index
	for more := true; more; {
		var cell string
		if len(r.cells) < maxColumns {
			cell, rest = cutCell(rest, string(separator)+"\n")
		} else {
			cell, rest = cutCell(rest, "\n")
		}
		first := at
		at += strings.Count(cell, "\n")
		r.cells, r.spans = append(r.cells, plain(cell)), append(r.spans, [2]int{first, at})
		rest, more = strings.CutPrefix(rest, string(separator))
	}
	n := 1
	for n < len(lines) && lines[n].index <= at {
		n++
	}
	return row{r.cells, lines[:n], r.spans}
}

// cutCell returns the text up to the first of ends that is outside quotes.
func cutCell(text, ends string) (cell, rest string) {
	quoted, ok := strings.CutPrefix(strings.TrimLeft(text, " "), `"`)
	for i := 0; ok && i < len(quoted); i++ {
		if strings.HasPrefix(quoted[i:], `""`) {
			i++
		} else if quoted[i] == '"' {
			if rest = strings.TrimLeft(quoted[i+1:], " "); rest == "" || strings.Contains(ends, rest[:1]) {
				return strings.ReplaceAll(quoted[:i], `""`, `"`), rest
			}
			break
		}
	}
	if at := strings.IndexAny(text, ends); at >= 0 {
		return text[:at], text[at:]
	}
	return text, ""
}

// joinParagraphs completes a numbered row from a word processor, which doesn't quote a cell with several paragraphs.
func (t *table) joinParagraphs(r row, text string, lines []*line) row {
	const maxParagraphs = 10
	for len(r.lines) < maxParagraphs && isNumber(r.cells[0]) {
		next, last := readRow(text, lines[len(r.lines):], '\t'), len(r.cells)-1
		if next.cells == nil || last+len(next.cells) > len(t.header) || isNumber(next.cells[0]) || next.lines[0].detached || len(next.cells) == 1 && !endsSentence(next.cells[0]) {
			break
		}
		r.cells[last], r.spans[last][1] = strings.TrimSpace(r.cells[last]+" "+next.cells[0]), next.spans[0][1]
		r = row{append(r.cells, next.cells[1:]...), lines[:len(r.lines)+len(next.lines)], append(r.spans, next.spans[1:]...)}
	}
	return r
}

// stackedTable finds a table with one cell on each line, as browsers copy one whose cells hold paragraphs.
func stackedTable(lines []*line) []table {
	start := slices.IndexFunc(lines, func(l *line) bool { return !l.inTable && l.label == "" && l.level == 0 && isColumnName(plain(l.raw)) })
	if start < 0 {
		return nil
	}
	var cells []string
	var spans [][2]int
	for _, l := range lines[start:] {
		cells, spans = append(cells, plain(l.raw)), append(spans, [2]int{l.index, l.index})
	}
	width := slices.IndexFunc(cells, isNumber)
	numbered := width > 1 && isHeader(cells[:width], nil)
	if !numbered {
		width = slices.IndexFunc(cells, func(cell string) bool { return !isColumnName(cell) })
	}
	if width < 2 || !listsShots(cells[:width]) {
		return nil
	}
	t, at := table{header: cells[:width]}, width
	for ; at+width <= len(cells) && (!numbered || isNumber(cells[at])); at += width {
		t.rows = append(t.rows, row{cells[at : at+width], lines[start+at : start+at+width], spans[at : at+width]})
	}
	if slices.ContainsFunc(cells[at:], isNumber) { // An empty cell or a second paragraph has shifted the columns.
		return nil
	}
	return []table{t}
}
