package shotlist

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
)

// marker describes a line's prefix, such as a bullet or number. Lines with equal markers are siblings.
type marker struct {
	kind   string // empty for plain text
	level  int    // of a Markdown heading
	indent int    // of a list item
}

// Kinds of marker, as the preview names them.
const (
	shotMarker    = "Shot numbers"
	sceneMarker   = "Scenes"
	slugMarker    = "Scene headings"
	numberMarker  = "Numbers"
	letterMarker  = "Letters"
	timeMarker    = "Times"
	bracketMarker = "Brackets"
	bulletMarker  = "Bullets"
	headingMarker = "Headings"
)

type line struct {
	marker
	index, offset int
	raw           string
	text          string // without its marker and Markdown
	prefix        string // the numbers and times before text
	bold          string // the start of text, if that was bold
	label, value  string // of "Label: value"
	repeats       int    // how many lines have this label, unless it is a kind of shot
	detached      bool   // it follows a blank line, and isn't indented
	inTable       bool
	fenced        bool // in a code block of plain text
}

const (
	shotID    = `(?:[ _-]?#?[a-z]?\d+(?:[._–-]\d+)*[a-z]?|[一二三四五六七八九十]+)`
	spelledID = ` (?:[ivx]+|(?:twenty[ -])?(?:one|two|three|four|five|six|seven|eight|nine)|ten|eleven|twelve|\w+teen|twenty)`
	timecode  = `(?:\d+:\d\d[\d:.]*(?: ?[-–—] ?\d+:\d\d[\d:.]*)?|[\d.]+s? ?[-–—] ?[\d.]+ ?s\b)`
	timeSpan  = `(?:` + timecode + `|~?\d{1,3}(?:[:.,–— -]+\d+)* ?(?:s|secs?|se[ckg][ou]nd\pL*|сек\pL*|秒))`
	markerEnd = `(?: ?[-–—.:：)\]|·/] ?|$)`
)

var (
	markdownHeading = regexp.MustCompile(`^(#{1,6}) `)
	bullet          = regexp.MustCompile(`^(?:[-*+–—](?: |$)(?:\[[ xX]?\] ?)?|[•◦▪▫●○■□‣·☐\x{f0b7}\x{f0a7}] ?)`)
	emoji           = regexp.MustCompile(`^[\p{So}\x{fe0f}\x{200d} ]+`)
	timing          = regexp.MustCompile(`(?i) ?[(\[（]` + timeSpan + `[)\]）]| [-–—|·] ` + timeSpan + `$`)
	timeRange       = regexp.MustCompile(timecode)
	rule            = regexp.MustCompile("^(?:[-=_*─━═ ]{3,}|!\\[[^\\]]*\\]\\(\\S*\\)|(?:```|~~~)\\w*|[\\[\\]{}, ]+|(?:[A-Z]+ )?(?:CUT|FADE|DISSOLVE) (?:IN|OUT|TO)[:.]?)$")
	slugline        = regexp.MustCompile(`^(?:INT|EXT|I/E)[./ ]\P{Ll}+$`)
	bracketed       = regexp.MustCompile(`^(?:<([^/].*)>|\[([^\]]*)\])$`)
	listTitle       = regexp.MustCompile(`(?i)^(?:shot ?list|shots?|prompts?|description):?$`)
	labelled        = regexp.MustCompile(`^((?:[^\s:：,.|]+ ){0,4}[^\s:：,.|]+) ?(?:: |:$|：)`)
	jsonMember      = regexp.MustCompile(`^"(\w+)": "?(.*?)["{[]?,?$`)
	italic          = regexp.MustCompile(`(^|[ (])(?:\*([^* ][^*]*)\*|_([^_ ][^_]*)_\b)`)
	markup          = strings.NewReplacer("**", "", "`", "", "<br>", " ", "<br/>", " ", "<br />", " ")
	// bareNumber is a marker only in a sequence, unlike the number in "3 boats".
	bareNumber = regexp.MustCompile(`^(\d{1,3})(?:[.-]\d{1,3})?[A-Za-z]?(?: |$)`)
	// numberedWord is a marker only in a heading, as in "Beat 2".
	numberedWord = regexp.MustCompile(`^\pL+ ?\d\d?` + markerEnd)
)

// numberings are removed in this order, as in "1. Shot 1: Harbour". A pattern's group is kept.
var numberings = []struct {
	kind    string
	pattern *regexp.Regexp
}{
	{numberMarker, regexp.MustCompile(`(?i)^(?:#\d+[a-z]?(?:` + markerEnd + `| )|[(\[]?\d{1,3}(?:[.-]\d{1,2}|[a-z])?(?:[.):\]]| [-–—])(?: |$)|\d{1,3}[)．、] ?|\d{1,3}\.(\pL))`)},
	{letterMarker, regexp.MustCompile(`^\(?[a-zA-Z][.)] `)},
	{sceneMarker, regexp.MustCompile(`(?i)^\[?(?:sc[eè]ne|(?:e?s)?cena|szene|сцена|场景|場景|シーン|장면|act|s[eé]quence|part|day)(?:` + shotID + `|` + spelledID + `)(?:` + markerEnd + `|,? (shot|\())`)},
	{shotMarker, regexp.MustCompile(`(?i)^\[?(?:shot \d+(?: of |/)\d+` + markerEnd + `|(?:shots?` + shotID + `|sh?\d\d+)(?:` + markerEnd + `| )|shot` + spelledID + `(?:[.:] ?| [-–—] |$)|(?:sh?|clip|cut|frame|panel|prompt|plan[os]?|toma|einstellung|inquadratura|ujęcie|кадр|镜头|鏡頭|分镜|カット|ショット|컷|샷)` + shotID + `(?:` + markerEnd + `| (\()))`)},
	{timeMarker, regexp.MustCompile(`^[(\[]?` + timecode + `[)\]]?(?:` + markerEnd + `| )`)},
}

// plain removes Markdown emphasis and extra spaces.
func plain(text string) string {
	if text = markup.Replace(text); strings.ContainsAny(text, "*_") {
		text = italic.ReplaceAllString(text, "$1$2$3")
	}
	return strings.Join(strings.Fields(text), " ")
}

// withoutNumber also returns the kind of number that the text began with.
func withoutNumber(text string) (rest, kind string) {
	for _, n := range numberings {
		if bare := emoji.ReplaceAllString(text, ""); n.pattern.MatchString(bare) {
			text = n.pattern.ReplaceAllString(bare, "$1")
			if kind == "" || n.kind == shotMarker {
				kind = n.kind
			}
		}
	}
	return text, kind
}

func readLine(raw string) line {
	l, text := line{raw: raw}, strings.TrimLeft(strings.Join(strings.Fields(raw), " "), "> ")
	if rule.MatchString(text) {
		return l
	}
	if m := markdownHeading.FindStringSubmatch(text); m != nil {
		l.kind, l.level, text = headingMarker, len(m[1]), text[len(m[0]):]
	} else if m := bullet.FindString(text); m != "" {
		l.kind, text = bulletMarker, text[len(m):]
	} else if strings.HasPrefix(strings.TrimSpace(raw), "o\t") { // Word's second level
		l.kind, text, raw = bulletMarker, text[1:], "\t"+raw
	}
	whole := plain(jsonMember.ReplaceAllString(text, "$1: $2"))
	rest, kind := withoutNumber(whole)
	l.prefix = strings.TrimSuffix(whole, rest)
	if parts := strings.SplitN(text, "**", 3); len(parts) == 3 {
		if bold, _ := withoutNumber(plain(parts[1])); strings.HasPrefix(rest, bold) {
			l.bold = bold
		}
	}
	l.text, l.kind = rest, cmp.Or(kind, l.kind)
	if l.kind == "" && l.bold != "" && l.bold == rest && roleOf(rest) == unknown {
		l.kind = headingMarker
	}
	if m := bracketed.FindStringSubmatch(rest); m != nil && l.kind == "" {
		l.kind, l.text = bracketMarker, strings.TrimSpace(m[1]+m[2])
	}
	if l.kind == headingMarker && numberedWord.MatchString(rest) {
		l.kind = sceneMarker
	}
	if l.isItem() && l.kind != bracketMarker {
		margin := raw[:len(raw)-len(strings.TrimLeft(raw, " \t"))]
		l.indent = (len(margin) + 3*strings.Count(margin, "\t")) / 2
	}
	return l
}

func (m marker) isItem() bool {
	return m.level == 0 && m.kind != "" && m.kind != shotMarker && m.kind != sceneMarker && m.kind != slugMarker && m.kind != headingMarker
}

// readLines returns the lines that aren't blank.
func readLines(text string) (lines []*line) {
	offset, afterBlank, inCode, isProse := 0, false, false, false
	for i, raw := range strings.Split(text, "\n") {
		blank := strings.TrimSpace(raw) == ""
		if language, ok := strings.CutPrefix(strings.TrimSpace(raw), "```"); ok && !strings.Contains(language, "`") {
			inCode, isProse = !inCode, language == "" || language == "prompt" || strings.HasSuffix(language, "text")
		}
		if !blank {
			l := readLine(raw)
			l.fenced = inCode && isProse
			l.index, l.offset, l.detached = i, offset, afterBlank && raw[0] != ' ' && raw[0] != '\t'
			lines = append(lines, &l)
		}
		offset, afterBlank = offset+len(raw)+1, blank
	}
	markBareNumbers(lines)
	markSluglines(lines)
	labels := map[string]int{}
	for _, l := range lines {
		if l.kind != bracketMarker {
			l.label, l.value = cutLabel(l.text)
		}
		if l.label != "" && !framing.MatchString(l.label) {
			labels[l.label]++
		}
	}
	for _, l := range lines {
		l.repeats = labels[l.label]
	}
	return lines
}

// cutLabel returns up to five words before a colon, and the rest of the text.
func cutLabel(text string) (label, rest string) {
	if m := labelled.FindStringSubmatch(text); m != nil && len(m[1]) <= maxName {
		return m[1], text[len(m[0]):]
	}
	return "", text
}

// markSluglines makes markers of a screenplay's scene headings, unless they are inside numbered shots.
// Above a list, they only group its shots.
func markSluglines(lines []*line) {
	kind := ""
	for i, l := range lines {
		isSlugline := slugline.MatchString(l.text) && l.level == 0 && l.kind != shotMarker
		switch next := lines[min(i+1, len(lines)-1)]; {
		case kind != "":
		case isSlugline && next.kind != "" && (l.kind == "" || next.kind != bulletMarker) && !slugline.MatchString(next.text):
			kind = sceneMarker
		case l.kind == shotMarker || l.kind == numberMarker || l.kind == sceneMarker || l.kind == timeMarker:
			return
		case isSlugline:
			kind = slugMarker
		}
		if isSlugline {
			l.marker = marker{kind: kind}
		}
	}
}

// markBareNumbers makes markers of numbers without punctuation, if most of them count upwards.
func markBareNumbers(lines []*line) {
	var numbered []*line
	inOrder, previous, previousID := 0, 0, ""
	for _, l := range lines {
		if m := bareNumber.FindStringSubmatch(l.text); m != nil && (l.kind == "" || l.kind == headingMarker) {
			n, _ := strconv.Atoi(m[1]) // It has up to three digits.
			if n == previous+1 || n == previous && m[0] != previousID {
				inOrder++
			}
			numbered, previous, previousID = append(numbered, l), n, m[0]
		}
	}
	if inOrder > 1 && 2*inOrder > len(numbered) {
		for _, l := range numbered {
			l.prefix = bareNumber.FindString(l.text)
			l.kind, l.text = numberMarker, bareNumber.ReplaceAllString(l.text, "")
		}
	}
}
