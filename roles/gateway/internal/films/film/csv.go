package film

import (
	"encoding/csv"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/spreadsheet"
)

var csvHeader = []string{"Shot number", "Title", "Prompt", "Set aside", "Title from prompt"}

// ShotNumbers returns the numbers that the Film page shows, by shot ID. A shot that is set aside has none.
func (f *Film) ShotNumbers() map[string]int {
	numbers := map[string]int{}
	for _, shot := range f.Shots {
		if !shot.Aside {
			numbers[shot.ID] = len(numbers) + 1
		}
	}
	return numbers
}

// CSV returns the shot list in a form that Add shots reads back unchanged.
func (f *Film) CSV() []byte {
	rows, numbers, yes := [][]string{csvHeader}, f.ShotNumbers(), map[bool]string{true: "yes"}
	for _, s := range f.Shots {
		number := ""
		if !s.Aside {
			number = strconv.Itoa(numbers[s.ID])
		}
		rows = append(rows, []string{number, spreadsheet.Text(s.Title), spreadsheet.Text(cluster.Clip(s.Prompt, maxPrompt)), yes[s.Aside], yes[s.FromPrompt]})
	}
	return spreadsheet.CSV(rows)
}

// maxPreamble is how many lines, such as a title, may come before the header.
const maxPreamble = 20

// exportedList is the output of CSV, which may have been edited in a spreadsheet.
type exportedList struct {
	columns   []string // their names, in lower case
	separator rune
	body      string
}

// findExported returns nil unless the text has a header with a column that only Shots.csv has.
func findExported(text string) *exportedList {
	body := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.TrimLeft(text, "\ufeff"))
	for range maxPreamble + 1 {
		var line string
		line, body, _ = strings.Cut(body, "\n")
		for _, separator := range ",;\t" {
			rows, err := readQuoted(line, separator)
			if err != nil || len(rows) == 0 {
				continue
			}
			names := rows[0]
			for i, name := range names {
				names[i] = strings.Join(strings.Fields(strings.ToLower(strings.ReplaceAll(name, "_", " "))), " ")
			}
			has := func(name string) bool { return slices.Contains(names, name) }
			if (has("set aside") || has("title from prompt")) && (has("title") || has("prompt")) {
				return &exportedList{names, separator, body}
			}
		}
	}
	return nil
}

// readQuoted accepts quotes within an unquoted cell, as spreadsheets copy them.
func readQuoted(text string, separator rune) (rows [][]string, err error) {
	for _, lazy := range []bool{false, true} {
		r := csv.NewReader(strings.NewReader(text))
		r.Comma, r.FieldsPerRecord, r.LazyQuotes, r.TrimLeadingSpace = separator, -1, lazy, separator != '\t'
		if rows, err = r.ReadAll(); !errors.Is(err, csv.ErrBareQuote) {
			break
		}
	}
	return rows, err
}

func (l *exportedList) cell(row []string, column string) string {
	if at := slices.Index(l.columns, strings.ToLower(column)); at >= 0 && at < len(row) {
		return spreadsheet.Original(row[at])
	}
	return ""
}

func (l *exportedList) flag(row []string, column string) (bool, error) {
	value := strings.TrimSpace(l.cell(row, column))
	switch strings.ToLower(value) {
	case "yes", "y", "true", "x", "1":
		return true, nil
	case "", "no", "n", "false", "-", "0":
		return false, nil
	}
	return false, invalid("The %s column contains %q. Enter yes, or leave the cell empty.", column, cluster.Clip(value, 40))
}

func (l *exportedList) entries() (entries []entry, _ error) {
	if !slices.Contains(l.columns, "title") || !slices.Contains(l.columns, "prompt") {
		return nil, invalid("This list needs both a Title column and a Prompt column.")
	}
	rows, err := readQuoted(l.body, l.separator)
	if bad, ok := errors.AsType[*csv.ParseError](err); ok {
		return nil, invalid("Line %d below the header has a misplaced quotation mark.", bad.StartLine)
	}
	for _, row := range rows {
		e := entry{Title: l.cell(row, "Title"), Prompt: l.cell(row, "Prompt")}
		if e.Aside, err = l.flag(row, "Set aside"); err != nil {
			return nil, err
		}
		if e.FromPrompt, err = l.flag(row, "Title from prompt"); err != nil {
			return nil, err
		}
		if _, err := strconv.Atoi(l.cell(row, "Shot number")); err == nil || e.Aside || strings.TrimSpace(e.Title+e.Prompt) != "" {
			entries = append(entries, e)
		}
	}
	return entries, checkEntries(entries, maxShots)
}
