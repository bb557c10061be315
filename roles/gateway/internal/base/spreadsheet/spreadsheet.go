// Package spreadsheet writes CSV files that spreadsheets open without changing or running any cell.
package spreadsheet

import (
	"regexp"
	"strings"
)

// convertible matches text that a spreadsheet would turn into something else: a formula, a
// number, a date, a time or a truth value. A leading apostrophe is matched too, so that a program
// can always restore the text by removing one.
var convertible = regexp.MustCompile(`(?i)^[\s"]*(?:[=+\-@'＝＋－＠]|(?:` +
	`[$€£(]?[.,]?\d[\d\s.,:/%$€£)-]*(?:e[+-]?\d+|[ap]m?)?|true|false|#n/a|` +
	`(?:\d+[\s./-]*)?` + month + `[\s./,-]*\d[\d\s.,/-]*|\d+[\s./-]*` + month +
	`)\s*$)`)

const month = `(?:jan(?:uary)?|feb(?:ruary)?|mar(?:ch)?|apr(?:il)?|may|june?|july?|aug(?:ust)?|sep(?:t|tember)?|oct(?:ober)?|nov(?:ember)?|dec(?:ember)?)`

// Text returns a cell that a spreadsheet keeps as text.
func Text(s string) string {
	if convertible.MatchString(s) {
		return "'" + s
	}
	return s
}

// exactDigits is how many digits of a number a spreadsheet keeps.
const exactDigits = 15

// Seed returns a cell that loses no digit of a seed.
func Seed(s string) string {
	if len(s) <= exactDigits && strings.Trim(s, "0123456789") == "" {
		return s
	}
	return Text(s)
}

// formulaStart matches what begins a formula. After spaces only an equals sign counts, so that
// ordinary prose such as "rain; - no cars" is left alone.
const formulaStart = `(?:"*[+\-@＋－＠]|[ "]*[=＝])`

var (
	leadingFormula = regexp.MustCompile(`^` + formulaStart)
	negativeNumber = regexp.MustCompile(`^-\d+(?:\.\d+)?$`)
	// A spreadsheet that splits at semicolons or tabs ignores quotes that follow a comma, so a new
	// cell can begin inside ours. Apostrophes already there are matched to keep the change reversible.
	innerFormula   = regexp.MustCompile(`([;\t\r\n])('*` + formulaStart + `)`)
	escapedFormula = regexp.MustCompile(`([;\t\r\n])'('*` + formulaStart + `)`)
)

// Original removes the apostrophes that Text and CSV added to a cell.
func Original(cell string) string {
	return escapedFormula.ReplaceAllString(strings.TrimPrefix(cell, "'"), "$1$2")
}

// withoutFormulas puts an apostrophe wherever a formula could begin.
func withoutFormulas(cell string) string {
	if leadingFormula.MatchString(cell) && !negativeNumber.MatchString(cell) {
		cell = "'" + cell
	}
	return innerFormula.ReplaceAllString(cell, "$1'$2")
}

// CSV returns rows as comma-separated UTF-8. No cell becomes a formula, whether the file is split
// at commas, semicolons or tabs. Pass users' text through Text first, and seeds through Seed.
func CSV(rows [][]string) []byte {
	out := []byte("\ufeff") // or Excel reads it as Latin-1
	for _, row := range rows {
		for i, cell := range row {
			if i > 0 {
				out = append(out, ',')
			}
			cell = withoutFormulas(cell)
			if strings.ContainsAny(cell, ",;\t\"\r\n") || strings.TrimSpace(cell) != cell {
				cell = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
			}
			out = append(out, cell...)
		}
		out = append(out, '\n')
	}
	return out
}
