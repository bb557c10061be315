package shotlist

import (
	"encoding/csv"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/spreadsheet"
)

// maxPreamble is how many lines, such as a title, may come before the header.
const maxPreamble = 20

// exportedList is a film's Shots.csv, which may have been edited in a spreadsheet.
type exportedList struct {
	columns   []string // their names, in lower case
	separator rune
	body      string
}

// findExported returns nil unless the text has a header with a column that only Shots.csv has.
func findExported(body string) *exportedList {
	for range maxPreamble + 1 {
		var line string
		line, body, _ = strings.Cut(body, "\n")
		for _, separator := range ",;\t" {
			rows, _, err := readQuoted(line, separator)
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

// readQuoted accepts quotes within an unquoted cell, as spreadsheets copy them. starts has each row's line index.
func readQuoted(text string, separator rune) (rows [][]string, starts []int, err error) {
	for _, lazy := range []bool{false, true} {
		r := csv.NewReader(strings.NewReader(text))
		r.Comma, r.FieldsPerRecord, r.LazyQuotes, r.TrimLeadingSpace = separator, -1, lazy, separator != '\t'
		rows, starts = nil, nil
		var row []string
		for row, err = r.Read(); err == nil; row, err = r.Read() {
			line, _ := r.FieldPos(0)
			rows, starts = append(rows, row), append(starts, line-1)
		}
		if errors.Is(err, io.EOF) {
			return rows, starts, nil
		} else if !errors.Is(err, csv.ErrBareQuote) {
			break
		}
	}
	return nil, nil, err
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

func (l *exportedList) read(text string) (List, error) {
	if !slices.Contains(l.columns, "title") || !slices.Contains(l.columns, "prompt") {
		return List{}, invalid("This list needs both a Title column and a Prompt column.")
	}
	rows, starts, err := readQuoted(l.body, l.separator)
	if bad, ok := errors.AsType[*csv.ParseError](err); ok {
		return List{}, invalid("Line %d below the header has a misplaced quotation mark.", bad.StartLine)
	}
	list, used, above := List{Shots: []Shot{}, Exported: true}, usage{}, strings.Count(strings.TrimSuffix(text, l.body), "\n")
	starts = append(starts, strings.Count(l.body, "\n")+1)
	for i, row := range rows {
		e := Shot{Title: l.cell(row, "Title"), Prompt: l.cell(row, "Prompt")}
		if e.Aside, err = l.flag(row, "Set aside"); err != nil {
			return List{}, err
		}
		if e.FromPrompt, err = l.flag(row, "Title from prompt"); err != nil {
			return List{}, err
		}
		if _, err := strconv.Atoi(l.cell(row, "Shot number")); err == nil || e.Aside || strings.TrimSpace(e.Title+e.Prompt) != "" {
			list.Shots = append(list.Shots, e)
			field{first: above + starts[i], last: above + starts[i+1] - 1}.markUsed(used)
		}
	}
	list.LeftOut = leftOut(text, used)
	return list, nil
}
