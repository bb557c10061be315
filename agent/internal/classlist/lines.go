package classlist

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

var (
	recipientsHeader = regexp.MustCompile(`(?i)^\s*(?:to|cc|bcc|an|kopie|à|cci|para|aan)\s?:\s*`)
	address          = regexp.MustCompile(`<[^<>\s]+@[^<>\s]+>|[^\s,;<>"]+@[^\s,;<>"]+`)
	labelled         = regexp.MustCompile(`(?m)^([^:\n]+ [^:\n]+): +(\S+@\S+ *)$`) // "Ida Berg: ida@example.org"
	lastFirst        = regexp.MustCompile(`(?m)^[^\s,@]+, \pL[^,@\n]*$`)
	parenthesised    = regexp.MustCompile(`\([^()]*\)`) // "Ida Berg (editor)"
	// recipient is a display name and address, a bare address, or a bare name up to a semicolon.
	recipient = regexp.MustCompile(`(?:"[^"]*"|[^;"<@]|")*?(?:<[^<>]*>|[^\s,;<>"]+@[^\s,;<>"]+|;|$)`)
)

// softBreaks are the line breaks of text copied from Word, PowerPoint, Apple Notes or a PDF.
var softBreaks = strings.NewReplacer("\v", "\n", "\f", "\n", "\u0085", "\n", "\u2028", "\n", "\u2029", "\n")

// wideSeparators are the commas and semicolon of Chinese, Japanese and Arabic.
var wideSeparators = strings.NewReplacer("、", "; ", "，", ", ", "；", "; ", "،", ", ")

// isRecipients reports whether a line is the recipients of an email.
func isRecipients(line string) bool {
	if recipientsHeader.MatchString(line) {
		return true
	}
	if strings.Contains(strings.TrimSpace(line), "\t") {
		return false
	}
	addresses := len(address.FindAllString(line, 2))
	if strings.Contains(line, "<") {
		return addresses > 1 || addresses == 1 && strings.HasSuffix(strings.TrimRight(line, " ,;"), ">")
	}
	return addresses > 1 && !hasContent(address.ReplaceAllString(line, ""))
}

func hasRecipients(text string) bool {
	return slices.ContainsFunc(strings.Split(text, "\n"), isRecipients)
}

// readLines reads a list that has no columns.
func (l *List) readLines(text string) {
	text = wideSeparators.Replace(softBreaks.Replace(text))
	if len(labelled.FindAllString(text, 2)) > 1 {
		text = labelled.ReplaceAllString(text, "$1 $2")
	}
	l.lastFirst = lastFirst.MatchString(text)
	var rows []row
	gap := false
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if n := len(rows) - 1; n >= 0 && !gap && isWrapped(rows[n].cells[0], line) {
			rows[n].cells[0] += " " + line
			continue
		}
		wasGap := gap
		if gap = !hasContent(line); !gap {
			rows = append(rows, row{i + 1, []string{line}, wasGap})
		}
	}
	all := func(match func(string) bool) int { return count(rows, func(r row) bool { return match(r.text()) }) }
	marked, dated := all(marker.MatchString), all(year.MatchString)
	commented := all(func(line string) bool { return strings.HasPrefix(line, "#") })
	// A title can only be a few lines long. Further down, a heading starts another section.
	heading := slices.IndexFunc(rows[:min(len(rows), 4)], func(r row) bool { return roleOf(r.text()) >= anyName })
	for i, r := range rows {
		line := strings.Trim(r.text(), ",; \t")
		bare := marker.ReplaceAllString(line, "")
		isItem := bare != line && !strings.HasPrefix(line, "#") && !total.MatchString(line)
		switch {
		case i < heading && !isItem:
			l.skip(r.line, line, whyAbove)
		case isRecipients(line) && (recipientsHeader.MatchString(line) || !strings.Contains(bare, ": ")):
			l.readRecipients(r.line, recipientsHeader.ReplaceAllString(line, ""))
		case !isItem && isHeadingLine(line):
			l.skip(r.line, line, whyHeading)
		case !isText(line) && !isAddress(line):
			l.skip(r.line, line, whyNoName)
		case strings.HasPrefix(line, "# ") && commented < len(rows),
			!isItem && isRemark(firstPart(r.text())),
			!isItem && dated < len(rows) && year.MatchString(Clean(line)) && !strings.Contains(line, "@"),
			!isItem && i == 0 && marked > 1 && marked == len(rows)-1:
			l.skip(r.line, line, whyRemark)
		default:
			if len(rows) > 2 && !isItem && (i == 0 && rows[1].afterGap && !rows[2].afterGap || i == len(rows)-1 && r.afterGap && !rows[i-1].afterGap) {
				l.note("Line %d is separate from the rest of the list, but was read as a name: %s", r.line, Clean(line))
			}
			l.detail = cmp.Or(emailIn(line), strings.Join(parenthesised.FindAllString(line, -1), " "))
			l.readLine(r.line, line)
		}
	}
}

// firstPart cuts a line of several names after the first, so that its length doesn't count against it.
func firstPart(line string) string {
	if strings.Count(line, ",")+strings.Count(line, ";") < 2 {
		return line
	}
	return line[:strings.IndexAny(line, ",;")]
}

// isWrapped reports whether next continues a recipient whose name or address was cut by a line break.
func isWrapped(line, next string) bool {
	if len(line) > 2000 || !strings.Contains(next, "@") || recipientsHeader.MatchString(next) {
		return false
	}
	end := strings.LastIndex(line, ">")
	return end >= 0 && hasContent(line[end:]) && !strings.Contains(line[end:], "@") && strings.ContainsAny(line[end:], ",;") && !strings.HasSuffix(line, ";")
}

func (l *List) readRecipients(number int, line string) {
	for _, one := range recipient.FindAllString(line, -1) {
		one = strings.Trim(one, ",; ")
		l.detail = emailIn(one)
		if name := strings.TrimSpace(address.ReplaceAllString(one, "")); hasContent(name) {
			l.readLine(number, name)
		} else if hasContent(one) {
			l.add(number, one)
		}
	}
}

// readLine reads one name, "Last, First", or several names separated by commas or semicolons.
func (l *List) readLine(number int, line string) {
	if rows := split(line, ";"); len(rows) == 1 && len(rows[0].cells) > 1 {
		for _, cell := range rows[0].cells {
			if isText(cell) {
				l.readCommas(number, cell)
			}
		}
		return
	}
	l.readCommas(number, line)
}

var conjunction = regexp.MustCompile(`(?:^| )(?:and|&|und|et) `)

// betweenNames may separate people, or be part of one entry such as "Ida & Bo" for a shared account.
var betweenNames = regexp.MustCompile(` (?:and|&|und|et|/|\d{1,3}[.)]) `)

func (l *List) readCommas(number int, text string) {
	var parts []string
	for _, r := range split(text, ",") {
		for _, cell := range r.cells {
			if n := len(parts) - 1; n >= 0 && suffix.MatchString(cell) {
				parts[n] += ", " + cell
			} else if isText(cell) {
				parts = append(parts, cell)
			}
		}
	}
	if n := len(parts) - 1; n > 0 {
		parts = slices.DeleteFunc(append(parts[:n:n], conjunction.Split(parts[n], 2)...), func(p string) bool { return !isText(p) })
	}
	fullNames := count(parts, isFullName)
	switch {
	case len(parts) == 0 && Clean(text) == "":
		l.skip(number, text, whyNoName)
	case len(parts) == 0:
		l.add(number, text)
	case len(parts) == 1:
		if strings.Contains(parts[0], "\t") && count(strings.Split(parts[0], "\t"), isText) > 1 {
			l.note("Line %d was read as one name: %s", number, Clean(parts[0]))
		}
		if betweenNames.MatchString(Clean(parts[0])) {
			l.note("Line %d may be several people, but was read as one name: %s", number, Clean(parts[0]))
		}
		l.add(number, parts[0])
	case len(parts) == 2 && (fullNames < 2 || l.lastFirst):
		name := strings.Join(parts, ", ")
		if isFullName(parts[0]) {
			l.note("Line %d was read as one name: %s", number, Clean(name))
		}
		l.add(number, name)
	case fullNames == len(parts) || fullNames == 0:
		l.note("Line %d was read as %d people.", number, len(parts))
		for _, part := range parts {
			l.add(number, part)
		}
	default:
		l.ask("It isn't clear whether the commas on line %d separate people or details about one person. Put one name on each line.", number)
	}
}
