package classlist

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// headingsWithin is how many rows from the top the headings can be.
const headingsWithin = 30

// table is a list with more than one column.
type table struct {
	separator string
	above     []row
	head      row // no cells if there are no headings
	body      []row
}

var alignment = regexp.MustCompile(` {2,}`)

// tableWithHeadings tries each separator, and keeps the one that gives the clearest headings.
func tableWithHeadings(text, separators string) (best table, found bool) {
	most := 0
	try := func(text, separator string) {
		rows := split(text, separator)
		top := rows[:min(len(rows), headingsWithin)]
		candidates := count(top, func(r row) bool { return headingScore(r.cells) > 0 })
		for i, r := range top {
			// Words such as "Student" and "Group" on several rows are values.
			areValues := candidates > 1 && !slices.ContainsFunc(r.cells, func(cell string) bool { return roleOf(cell) >= anyName })
			if score := headingScore(r.cells); score > most && r.filled() > 1 && !areValues {
				most, best = score, table{separator, rows[:i], r, rows[i+1:]}
			}
		}
	}
	for _, separator := range separators {
		try(text, string(separator))
	}
	if most == 0 {
		try(alignment.ReplaceAllString(text, "\t"), "\t")
	}
	return best, most > 0
}

// tableWithoutHeadings looks for a separator that at least half of the rows have. Commas and
// semicolons also occur in plain lists, which are left to readLines unless the user chose columns.
func tableWithoutHeadings(text, separators string, chosen bool) (table, bool) {
	for _, separator := range separators {
		t := table{separator: string(separator), body: split(text, string(separator))}
		wide := t.wideRows()
		others := count(t.body, func(r row) bool { return r.filled() == 1 && !isRemark(r.text()) })
		if len(wide) == 0 || len(wide) < others {
			continue
		}
		if (separator == ',' || separator == ';') && !chosen && isPlain(wide, text, separator) {
			return table{}, false
		}
		t.findUnknownHeadings(wide)
		return t, true
	}
	return table{}, false
}

// isPlain reports whether rows are several names on one line, or lines of "Last, First".
func isPlain(rows []row, text string, separator rune) bool {
	if len(rows) == 1 && count(rows[0].cells, isText) == len(rows[0].cells) {
		return true
	}
	pairs := count(rows, func(r row) bool { return count(r.cells, isText) == 2 && len(r.cells) == 2 })
	fullNames := count(rows, func(r row) bool { return isFullName(r.cell(0)) && !suffix.MatchString(r.cell(1)) })
	return separator == ',' && pairs == len(rows) && 2*fullNames <= len(rows) && strings.Count(text, ", ") >= len(rows)
}

func (t table) wideRows() []row {
	return slices.DeleteFunc(slices.Clone(t.body), func(r row) bool { return r.filled() < 2 })
}

// findUnknownHeadings recognises headings in any language: a first row that is all text, above a
// column that has none.
func (t *table) findUnknownHeadings(wide []row) {
	first := wide[0]
	if len(wide) < 2 || count(first.cells, isText) < first.filled() {
		return
	}
	for i, cell := range first.cells {
		if cell != "" && count(wide[1:], func(r row) bool { return r.cell(i) != "" && !isText(r.cell(i)) }) == len(wide)-1 {
			at := slices.IndexFunc(t.body, func(r row) bool { return r.line == first.line })
			t.above, t.head, t.body = t.body[:at], first, t.body[at+1:]
			return
		}
	}
}

func count[T any](items []T, match func(T) bool) (n int) {
	for _, item := range items {
		if match(item) {
			n++
		}
	}
	return n
}

// columns lists the columns that have a value.
func (t table) columns() (out []Column) {
	rows := append(t.wideRows(), t.body...)
	for i := range maxColumns {
		if at := slices.IndexFunc(rows, func(r row) bool { return r.cell(i) != "" }); at >= 0 {
			out = append(out, Column{i + 1, cluster.Plain(t.head.cell(i), 40), cluster.Plain(rows[at].cell(i), 40)})
		}
	}
	return out
}

// readTable reads the names from the chosen columns, or finds the columns if none were chosen.
func (l *List) readTable(t table, chosen []int) error {
	l.Columns = t.columns()
	var use []int
	for i, number := range chosen {
		if !slices.ContainsFunc(l.Columns, func(c Column) bool { return c.Number == number }) {
			return cluster.Errorf(cluster.Invalid, "Column %d is empty or doesn't exist.", number)
		}
		if !slices.Contains(chosen[:i], number) {
			use = append(use, number-1)
		}
	}
	switch {
	case len(use) > 0 || len(t.body) == 0:
	case t.head.cells != nil:
		use = l.columnsByHeading(t)
	default:
		use = l.columnsByContent(t)
	}
	for _, i := range use {
		l.Chosen = append(l.Chosen, i+1)
	}
	for _, r := range t.above {
		l.skip(r.line, r.text(), whyAbove)
	}
	if t.head.cells != nil {
		l.skip(t.head.line, t.head.text(), whyHeading)
	}
	first, last := 0, 0
	if wide := t.wideRows(); len(wide) > 0 {
		first, last = wide[0].line, wide[len(wide)-1].line
	}
	inFooter := false
	for i, r := range t.body {
		inFooter = inFooter || last > 0 && r.line > last && r.afterGap
		isTitle := t.head.cells == nil && r.line < first && t.body[i+1].afterGap
		l.readRow(t, r, use, inFooter || isTitle)
	}
	return nil
}

// readRow reads one row. apart means that an empty row separates it from the rest of the table.
func (l *List) readRow(t table, r row, use []int, apart bool) {
	var parts []string
	for _, i := range use {
		cell := r.cell(i)
		if strings.Contains(cell, "\n") && strings.Contains(cell, t.separator) {
			l.ask("Line %d has a quotation mark that isn't closed on that line. Remove it or close it.", r.line)
		}
		if isText(cell) || isAddress(cell) {
			parts = append(parts, strings.Join(strings.Fields(cell), " "))
		}
	}
	alone := r.filled() == 1
	if alone && t.head.cells == nil && isText(r.cell(0)) { // a typed line among pasted rows
		parts = r.cells
	}
	text := strings.Join(parts, "\t")
	name := Clean(text)
	switch {
	case len(parts) > 0 && (slices.Equal(r.cells, t.head.cells) || count(parts, func(p string) bool { return roleOf(p) >= person }) == len(parts)):
		l.skip(r.line, r.text(), whyHeading)
	case apart, total.MatchString(strings.TrimSpace(r.cell(0))) && count(r.cells, isText) < 2, total.MatchString(name),
		strings.HasPrefix(r.cell(0), "# ") && alone, alone && (isRemark(r.text()) || year.MatchString(name)), strings.HasSuffix(r.cell(0), ":"):
		l.skip(r.line, r.text(), whyRemark)
	case name == "":
		l.skip(r.line, r.text(), whyNoName)
	default:
		var others []string
		for i, cell := range r.cells {
			if !slices.Contains(use, i) {
				others = append(others, strings.Fields(cell)...)
			}
		}
		l.detail = cmp.Or(emailIn(r.text()), strings.Join(others, " "))
		l.add(r.line, text)
	}
}

// columnsByHeading returns the name columns, or asks.
func (l *List) columnsByHeading(t table) []int {
	by := map[role][]int{}
	for _, c := range l.Columns {
		r := roleOf(t.head.cell(c.Number - 1))
		if r < person || slices.ContainsFunc(t.body, func(r row) bool { return isText(r.cell(c.Number - 1)) }) {
			by[r] = append(by[r], c.Number-1)
		}
	}
	first, last, whole := by[firstName], by[lastName], slices.Concat(by[fullName], by[anyName])
	if len(whole) == 0 {
		whole = by[person]
	}
	half := slices.Concat(first, last)
	var use []int
	switch {
	case len(first) > 0 && len(last) > 0:
		use = half
	case len(half) > 0 && len(by[fullName]) == 0 && len(by[anyName]) == 1 && !t.includes(whole[0], half[0]):
		use = slices.Concat(first, whole, last) // "Vorname" and "Name", or "Nombre" and "Apellidos"
	case len(whole) > 0:
		use = whole[:1]
		for _, i := range whole[1:] {
			if at := slices.IndexFunc(t.body, func(r row) bool { return r.filled() > 1 && r.cell(i) != "" && Key(r.cell(i)) != Key(r.cell(whole[0])) }); at >= 0 {
				l.ask("Columns %d and %d are both headed as names, but differ on line %d.", whole[0]+1, i+1, t.body[at].line)
			}
		}
	case len(first) > 0 && len(by[unknown]) == 0:
		l.note("The list has first names only.")
		use = half
	case len(half) > 0:
		l.ask("The headings on line %d include only a first name or only a last name.", t.head.line)
	default:
		l.ask("None of the headings on line %d is a name heading, such as “Name”.", t.head.line)
	}
	if len(first) > 1 || len(last) > 1 && t.head.cell(last[0]) == t.head.cell(last[1]) {
		l.ask("Line %d has more than one heading for the same part of the name.", t.head.line)
	}
	if len(last) == 1 && len(use) == 2 && t.head.cell(last[0]) == "姓" {
		slices.Reverse(use) // Chinese and Japanese put the family name first.
	}
	for _, r := range t.body {
		if t.isShifted(r, use) {
			l.ask("Line %d has more cells than there are headings. If a name contains “%s”, put it in quotation marks.", r.line, t.separator)
		}
	}
	return use
}

// isShifted reports whether an unquoted separator may have split a name: the row is too long, and
// the cell after the name is text where it wouldn't otherwise be.
func (t table) isShifted(r row, use []int) bool {
	if len(use) == 0 || t.separator != "," || len(r.cells) <= len(t.head.cells) || isRemark(r.cell(0)) {
		return false
	}
	return isText(r.cell(slices.Max(use) + 1))
}

// includes reports whether the cells of column whole usually contain those of column part.
func (t table) includes(whole, part int) bool {
	rows := t.wideRows()
	return 2*count(rows, func(r row) bool { return r.cell(part) != "" && strings.Contains(r.cell(whole), r.cell(part)) }) > len(rows)
}

// columnsByContent returns the name columns of a table without headings, or asks.
func (l *List) columnsByContent(t table) []int {
	rows := t.wideRows()
	var text, addresses []int
	for _, c := range l.Columns {
		i := c.Number - 1
		texts := count(rows, func(r row) bool { return isText(r.cell(i)) })
		if texts > 0 && 2*texts >= count(rows, func(r row) bool { return r.cell(i) != "" }) {
			text = append(text, i)
		} else if slices.ContainsFunc(rows, func(r row) bool { return isAddress(r.cell(i)) }) {
			addresses = append(addresses, i)
		}
	}
	switch {
	case len(text) == 1:
		return text
	case len(text) == 0 && len(addresses) > 0:
		return addresses[:1]
	case len(text) == 2 && areNameHalves(rows, text[0], text[1]):
		l.note("The list has no headings, so columns %d and %d were read as first and last name.", text[0]+1, text[1]+1)
		return text
	}
	l.ask("The list has no headings, and it isn't clear which part of line %d is the name.", rows[0].line)
	return nil
}

// areNameHalves reports whether two columns look like first and last names, rather than a whole
// name beside a group or a role.
func areNameHalves(rows []row, a, b int) bool {
	for _, i := range []int{a, b} {
		distinct := map[string]bool{}
		for _, r := range rows {
			distinct[r.cell(i)] = true
		}
		if 2*len(distinct) <= len(rows) && len(rows) > 2 {
			return false
		}
	}
	long := func(i int) int { return count(rows, func(r row) bool { return isFullName(r.cell(i)) }) }
	return 2*long(a) <= len(rows) && long(b) < max(len(rows), 2)
}
