package film

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// MaxList limits a request that holds a shot list, in bytes.
const MaxList = 2 << 20

// maxListed is the largest number of shots in a list, unless it is an exported Shots.csv.
const maxListed = 100

// entry is one shot of a shot list. Without a title, it is named after its prompt.
type entry struct {
	Title      string `json:"title"`
	Prompt     string `json:"prompt"`
	Aside      bool   `json:"aside,omitempty"`
	FromPrompt bool   `json:"title_is_prompt,omitempty"`
}

var (
	// marker matches a bullet or a number in front of a shot. A number needs punctuation, unlike the one in "3 boats".
	marker = regexp.MustCompile(`(?i)^(?:[-*+–—](?:\s+|$)(?:\[[ x]?\]\s*)?|[•◦▪▫●○■□‣·☐\x{f0b7}\x{f0a7}]\s*|(?:shot\s*#?|#)\d+[a-z]?(?:\s*[-–—.:)]\s*|\s+|$)|\(?\d{1,3}(?:\.\d{1,2}|[a-z])?(?:[.):]|\s+[-–—])(?:\s+|$)|\d{1,3}[)．、]\s*)`)
	// tightNumber matches "1.Harbour", and not "2.39:1".
	tightNumber = regexp.MustCompile(`^\d{1,3}\.(\pL)`)
	// heading matches a line that introduces shots.
	heading = regexp.MustCompile(`(?i)^(?:#+\s.*|[-=_*]{3,}|(?:shot ?list|shots?|prompts?|description|(?:scene|act|sequence) \w+):?)$`)
	// named matches up to five words before a colon.
	named = regexp.MustCompile(`(?s)^\**((?:[^\s:,.*]+ ){0,4}[^\s:,.*]+)\**:\**\s+(\S.*)$`)
)

var errLongList = invalid("This list is too long. Paste up to %d shots, or 100 kB of text, at a time.", maxListed)

// parseList reads one shot from each line of a list, or from each row of a table.
func parseList(text string) ([]entry, error) {
	const maxSeparators = MaxRequest // Each row and cell costs far more memory than its text.
	if strings.Count(text, "\n")+strings.Count(text, ",")+strings.Count(text, ";")+strings.Count(text, "\t") > maxSeparators {
		return nil, errLongList
	}
	if list := findExported(text); list != nil {
		return list.entries()
	}
	if len(text) > MaxRequest {
		return nil, errLongList
	}
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n", "\u2028", "\n", "\u2029", "\n", "\v", "\n", "\u00a0", " ", "\ufeff", "", "\x00", "").Replace(strings.ToValidUTF8(text, ""))
	var entries []entry
	if rows := tableRows(text); rows != nil {
		entries = parseTable(rows)
	} else {
		entries = parseLines(strings.Split(text, "\n"))
	}
	return entries, checkEntries(entries, maxListed)
}

func checkEntries(entries []entry, limit int) error {
	switch {
	case len(entries) == 0:
		return invalid("Enter one line for each shot, or paste a table from a spreadsheet.")
	case len(entries) > limit:
		return invalid("This list has %d shots. You can add up to %d at a time.", len(entries), limit)
	}
	for i, e := range entries {
		if len(e.Prompt) > maxPrompt {
			return invalid("Shot %d is too long. A prompt in a shot list can be up to %d bytes long.", i+1, maxPrompt)
		}
	}
	return nil
}

// withoutMarker also reports whether the line had a bullet or a number.
func withoutMarker(line string) (string, bool) {
	rest := tightNumber.ReplaceAllString(line, "$1")
	for range 2 { // as in "1. Shot 1: Harbour"
		rest = marker.ReplaceAllString(rest, "")
	}
	return rest, rest != line
}

func parseLines(lines []string) (entries []entry) {
	for i := range lines {
		lines[i] = strings.Join(strings.Fields(lines[i]), " ")
	}
	lines = slices.DeleteFunc(lines, func(line string) bool { return line == "" || heading.MatchString(line) })
	marked, counted := 0, isCounted(lines)
	for _, line := range lines {
		if _, ok := withoutMarker(line); ok {
			marked++
		}
	}
	var texts []string
	for _, line := range lines {
		text, isItem := withoutMarker(line)
		switch {
		case counted:
			_, text, _ = strings.Cut(line, " ")
			texts = append(texts, text)
		case isItem || marked < 2 && (texts == nil || !strings.HasSuffix(texts[len(texts)-1], ":")):
			texts = append(texts, text)
		case texts != nil: // A line without a marker continues its shot, as does one after a colon. Before the first, it is the list's title.
			texts[len(texts)-1] = strings.TrimSpace(texts[len(texts)-1] + " " + text)
		}
	}
	for _, text := range texts {
		if text != "" {
			entries = append(entries, splitTitle(text))
		}
	}
	return entries
}

// isCounted reports whether lines begin with 1, 2 and so on, without punctuation.
func isCounted(lines []string) bool {
	for i, line := range lines {
		first, _, _ := strings.Cut(line, " ")
		_, marked := withoutMarker(line)
		if n, err := strconv.Atoi(first); err != nil || n != i+1 || marked {
			return false
		}
	}
	return len(lines) > 1
}

// framing matches a shot size, which belongs in the prompt even if a colon follows it.
var framing = regexp.MustCompile(`(?i)^(?:(?:extreme |medium |very )?(?:close[- ]?up|wide|long|medium|mid|aerial|establishing|tracking|insert|over[- ]the[- ]shoulder)(?: shot)?|two[- ]shot|e?cu|mcu|ms|e?ws|e?ls|pov|ots|int|ext)$`)

func splitTitle(text string) entry {
	if m := named.FindStringSubmatch(text); m != nil && len(m[1]) <= 60 && !framing.MatchString(m[1]) {
		return entry{Title: m[1], Prompt: m[2]}
	}
	return entry{Prompt: text}
}
