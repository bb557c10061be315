package classlist

import (
	"regexp"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/ahelme/comfyume/cluster"
)

// maxName is how much of a name is kept, in bytes.
const maxName = 80

var (
	// marker is a bullet, number or checkbox in front of a name.
	marker = regexp.MustCompile(`^(?:[\s\p{Zs}\p{Pd}*•·‣◦▪●○■□☐☑✓✔→>#\x{f0b7}\x{f0a7}]+|\(?\d{1,3}(?:[.):\]]+|\s)|\[[ xX]?\]|\(?[a-z]\)\s)+`)
	// data is a cell that can't be a name: a number, date, time, ID, link or tick.
	data = regexp.MustCompile(`(?i)^(?:[^\pL]*\d[^\pL]*|[\d.,]+e[-+]?\d+|.*\d:\d\d.*|\pL{0,3}[-_]?\d{4,}\pL?|\d{1,2}[ -]\pL{3,9}\.?[ -]\d{2,4}|\pL{3,9}\.? \d{1,2}, \d{4}|https?://\S+|yes|true|false|n/a|#\pL+[!?]|#n/a)$`)
	// formatting is HTML or Markdown emphasis that was copied with a name.
	formatting = regexp.MustCompile(`(?i)</?(?:b|i|u|em|strong|span|br) ?/?>|&nbsp;|\*\*`)
	// phone is a phone number after a name.
	phone = regexp.MustCompile(` \(?[+0][\d ()]{7,}\d$`)
	// suffix follows a comma without being a first name.
	suffix = regexp.MustCompile(`(?i)^(?:jr|sr|ii|iii|iv|ph\.?d|m\.?d|esq)\.?$`)
)

// Clean returns the name in one line, without bullets, numbering or email addresses. An address
// on its own gives the part before the @.
func Clean(line string) string {
	var names, mailboxes []string
	for column := range strings.SplitSeq(formatting.ReplaceAllString(line, " "), "\t") {
		var words []string
		for word := range strings.FieldsSeq(marker.ReplaceAllString(column+" ", "")) {
			if name, address, glued := strings.Cut(word, "<"); glued && name != "" && strings.Contains(address, "@") {
				words, word = append(words, name), address
			}
			if mailbox, _, isAddress := strings.Cut(word, "@"); isAddress {
				mailboxes = append(mailboxes, strings.Trim(mailbox, `<("'`))
				continue
			}
			words = append(words, word)
		}
		names = append(names, unquote(phone.ReplaceAllString(strings.Join(words, " "), "")))
	}
	if name := cluster.Plain(strings.Join(names, " "), maxName); name != "" {
		return name
	}
	return cluster.Plain(strings.Join(mailboxes, " "), maxName)
}

// unquote removes the punctuation around a name, but leaves the quotes around a nickname.
func unquote(name string) string {
	const quotes = `"“”„`
	name = strings.TrimSuffix(strings.TrimSuffix(strings.Trim(name, " ,;"), " -"), " –")
	if len(name) > 2 && name[0] == '\'' && name[len(name)-1] == '\'' {
		name = name[1 : len(name)-1]
	}
	inner := strings.Trim(name, quotes+" ,;")
	switch {
	case !strings.ContainsAny(inner, quotes):
		return inner
	case strings.HasPrefix(name, `"`) && strings.HasSuffix(name, `"`):
		return strings.ReplaceAll(name[1:len(name)-1], `""`, `"`)
	}
	return name
}

// Key is the same for two spellings of one name: it ignores case and Unicode form, and reads
// "Last, First" as "First Last".
func Key(name string) string {
	if last, first, ok := strings.Cut(name, ","); ok && !suffix.MatchString(strings.TrimSpace(first)) {
		name = first + " " + last
	}
	return strings.Join(strings.Fields(strings.ToLower(norm.NFC.String(name))), " ")
}

func isAddress(cell string) bool {
	return strings.Contains(cell, "@") && len(strings.Fields(cell)) == 1
}

// isText reports whether a cell could be a name or part of one.
func isText(cell string) bool {
	return cell != "" && !isAddress(cell) && !data.MatchString(cell) && Clean(cell) != ""
}

// isFullName reports whether text has two or more words, and isn't a surname such as "van Dijk".
func isFullName(text string) bool {
	words := strings.Fields(Clean(text))
	if len(words) < 2 {
		return false
	}
	return !particles[strings.ToLower(words[0])]
}

var particles = wordSet("van von de der den del della di da dos du la le el al ter ten bin st st.")

func wordSet(words string) map[string]bool {
	set := map[string]bool{}
	for word := range strings.FieldsSeq(words) {
		set[word] = true
	}
	return set
}

func hasContent(text string) bool {
	return strings.ContainsFunc(text, func(r rune) bool { return unicode.In(r, unicode.L, unicode.N, unicode.So) })
}
