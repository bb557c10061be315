package film

import (
	"encoding/csv"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// tableRows returns the cells of a table from a spreadsheet, a Markdown table, or CSV with a header. Otherwise it returns nil.
func tableRows(text string) [][]string {
	var lines []string
	tabbed, piped := 0, 0
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		lines = append(lines, line)
		if strings.Contains(line, "\t") {
			tabbed++
		}
		if strings.HasPrefix(line, "|") {
			piped++
		}
	}
	switch {
	case len(lines) == 0:
		return nil
	case 2*piped > len(lines):
		return markdownRows(lines)
	case tabbed > 1 || tabbed > 0 && len(lines) <= 2 || strings.HasPrefix(lines[0], `"`) && strings.Count(lines[0], `"`) == 1:
		return readRows(text, '\t')
	}
	for _, separator := range ",;" {
		if rows := readRows(text, separator); len(rows) > 1 && len(rows[0]) > 1 && isHeader(rows[0]) {
			return rows
		}
	}
	return nil
}

func markdownRows(lines []string) (rows [][]string) {
	for _, line := range lines {
		if strings.HasPrefix(line, "|") && strings.Trim(line, "|-: ") != "" {
			rows = append(rows, strings.Split(strings.TrimSuffix(line[1:], "|"), "|"))
		}
	}
	return rows
}

// readRows follows a spreadsheet's quoting. If a cell merely begins with a quote, it reads line by line instead.
func readRows(text string, separator rune) [][]string {
	r := csv.NewReader(strings.NewReader(text))
	r.Comma, r.FieldsPerRecord = separator, -1
	rows, err := r.ReadAll()
	if err == nil {
		return rows
	}
	rows = nil
	for line := range strings.Lines(text) {
		rows = append(rows, strings.Split(line, string(separator)))
	}
	return rows
}

// Names of columns.
var (
	promptColumn = regexp.MustCompile(`(?i)^(?:(?:shot|video|image) )?(?:prompts?|description|action|visuals?|content|what we see)$`)
	titleColumn  = regexp.MustCompile(`(?i)^(?:shot |)(?:name|title)$|^shot$`)
	detailColumn = regexp.MustCompile(`(?i)^(?:(?:shot|camera) )?(?:camera|size|type|framing|angle|move|movement|lens|light|lighting|location|sound|audio|dialogue|style)$`)
	otherColumn  = regexp.MustCompile(`(?i)^(?:#|n[or]?\.?|number|id|(?:shot|scene) ?(?:#|no\.?|number)?|duration|length|time|seconds|notes?|status)(?: \(.*\))?$`)
	// notText matches a cell with only a number, a marker or a duration.
	notText = regexp.MustCompile(`(?i)^(?:(?:shot|scene) ?)?[\d\s\pP\pS\x{f0b7}]*(?:[a-z]|sec|secs|seconds)?\.?$`)
)

func isHeader(row []string) bool {
	known, filled := 0, 0
	for _, cell := range row {
		if cell = strings.Trim(cell, " *:\n"); cell != "" {
			filled++
		}
		if promptColumn.MatchString(cell) || titleColumn.MatchString(cell) || detailColumn.MatchString(cell) || otherColumn.MatchString(cell) {
			known++
		}
	}
	return 2*known >= filled && (known > 1 || slices.ContainsFunc(row, promptColumn.MatchString))
}

func parseTable(rows [][]string) (entries []entry) {
	width := 0
	for _, row := range rows {
		width = min(50, max(width, len(row)))
	}
	for i, row := range rows {
		rows[i] = append(row, make([]string, max(0, width-len(row)))...)[:width]
		for n, cell := range rows[i] {
			rows[i][n] = strings.Join(strings.Fields(cell), " ")
		}
	}
	rows = slices.DeleteFunc(rows, func(row []string) bool { return strings.Join(row, "") == "" })
	header := make([]string, width)
	if at := slices.IndexFunc(rows[:min(3, len(rows))], isHeader); at >= 0 { // a title may come before it
		header, rows = rows[at], rows[at+1:]
	}
	title, prompt, details := chooseColumns(header, rows)
	if prompt < 0 {
		return nil
	}
	for _, row := range rows {
		e := entry{}
		e.Prompt, _ = withoutMarker(row[prompt])
		if title >= 0 {
			e.Title, _ = withoutMarker(row[title])
		} else {
			e = splitTitle(e.Prompt)
		}
		if e.Prompt == "" {
			continue
		}
		for _, n := range details {
			e.Prompt = appendSentence(e.Prompt, row[n])
		}
		entries = append(entries, e)
	}
	return entries
}

// chooseColumns returns column numbers, or -1. Without a header, the prompt is the column with the most
// text, and the title is the column of text before it.
func chooseColumns(header []string, rows [][]string) (title, prompt int, details []int) {
	text := make([]int, len(header))
	for _, row := range rows {
		for n, cell := range row {
			if !notText.MatchString(cell) {
				text[n] += len(cell)
			}
		}
	}
	title, prompt = -1, -1
	isPrompt := func(n int) bool { return n >= 0 && promptColumn.MatchString(strings.Trim(header[n], "*:")) }
	for n := range header {
		if text[n] > 0 && (prompt < 0 || isPrompt(n) && !isPrompt(prompt) || isPrompt(n) == isPrompt(prompt) && text[n] > text[prompt]) {
			prompt = n
		}
	}
	for n, name := range header {
		switch name = strings.Trim(name, "*:"); {
		case n == prompt || text[n] == 0:
		case title < 0 && (titleColumn.MatchString(name) || name == "" && n < prompt && !slices.ContainsFunc(rows, func(row []string) bool { return framing.MatchString(row[n]) })):
			title = n
		case name == "" || detailColumn.MatchString(name) || isPrompt(n):
			details = append(details, n)
		}
	}
	return title, prompt, details
}

func appendSentence(text, more string) string {
	if more == "" {
		return text
	}
	if last, _ := utf8.DecodeLastRuneInString(text); !unicode.IsPunct(last) {
		text += "."
	}
	return text + " " + more
}
