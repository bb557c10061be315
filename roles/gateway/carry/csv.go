package carry

import (
	"regexp"
	"strings"
)

// convertible matches text that a spreadsheet would turn into something else: a formula, a
// number, a date, a time or a truth value. A leading apostrophe is matched too, so that a program
// can always restore the text by removing one.
var convertible = regexp.MustCompile(`(?i)^\s*(?:[=+\-@'＝＋－＠]|(?:` +
	`[$€£(]?[.,]?\d[\d\s.,:/%$€£)-]*(?:e[+-]?\d+|[ap]m?)?|true|false|#n/a|` +
	`(?:\d+[\s./-]*)?` + month + `[\s./,-]*\d[\d\s.,/-]*|\d+[\s./-]*` + month +
	`)\s*$)`)

const month = `(?:jan(?:uary)?|feb(?:ruary)?|mar(?:ch)?|apr(?:il)?|may|june?|july?|aug(?:ust)?|sep(?:t|tember)?|oct(?:ober)?|nov(?:ember)?|dec(?:ember)?)`

// text returns a cell that a spreadsheet keeps as text.
func text(s string) string {
	if convertible.MatchString(s) {
		return "'" + s
	}
	return s
}

// exactDigits is how many digits of a number a spreadsheet keeps.
const exactDigits = 15

// seed returns a cell that loses no digit of a seed.
func seed(s string) string {
	if len(s) <= exactDigits && strings.Trim(s, "0123456789") == "" {
		return s
	}
	return text(s)
}

// table writes rows as CSV. Unlike encoding/csv it also quotes cells with a semicolon or a tab,
// which spreadsheets offer as further separators.
func table(rows [][]string) []byte {
	out := []byte("\ufeff") // or Excel reads it as Latin-1
	for _, row := range rows {
		for i, cell := range row {
			if i > 0 {
				out = append(out, ',')
			}
			if strings.ContainsAny(cell, ",;\t\"\r\n") || strings.TrimSpace(cell) != cell {
				cell = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
			}
			out = append(out, cell...)
		}
		out = append(out, '\n')
	}
	return out
}
