package shotlist

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Names of fields that have none in the text.
const (
	headingField  = "Shot heading"
	timingField   = "Shot time"
	textField     = "Unlabelled text"
	extraField    = "Other details"
	codeField     = "Prompt block"
	unnamedPrefix = "Column "
)

const (
	maxName     = 60 // bytes, of a title or a column's name
	minSentence = 20 // bytes
)

// role classifies a column's content. Higher values are preferred as the prompt.
type role int

const (
	negative role = iota
	note
	counter
	detail
	unknown
	heading // gives the title, but may describe the picture too
	title
	unlabelled
	description
	prompt
)

// roles has the words in columns' names. The first role that matches counts.
var roles = []struct {
	role  role
	words []string
}{
	{negative, strings.Fields("negative neg avoid negativ negativo négatif негативный")},
	{prompt, strings.Fields("prompt positive промпт 提示词 プロンプト 프롬프트")},
	{description, strings.Fields("description desc action visual content see happen descripción descrição descrizione beschreibung 画面 画面描述 内容")},
	{description, strings.Fields("acción ação azione handlung inhalt bildinhalt beschrijving opis описание действие 画面内容 映像 내용 화면")},
	{counter, strings.Fields("# no nr number id duration length time timecode timestamp second sec")},
	{note, strings.Fields("note settings comment status file filename equipment gear rate fps date priority seed transition")},
	{detail, strings.Fields("camera size type framing composition angle move movement motion lens light lighting location setting subject sound audio dialogue style mood")},
	{detail, strings.Fields("kamera caméra cámara câmera камера größe einstellungsgröße cadrage encuadre ton sonido звук 景别 运镜 カメラ 카메라")},
	{title, strings.Fields("title name")},
	{heading, []string{"shot"}},
	{counter, strings.Fields("scene frame panel clip")},
}

var (
	// framing matches a kind of shot, which isn't the name of a column however often it repeats.
	framing = regexp.MustCompile(`(?i)^(?:(?:extreme |medium |very )?(?:close[- ]?up|close|wide|long|medium|mid|aerial|establishing|tracking|insert|over[- ]the[- ]shoulder)|.+[- ]shot(?: \(.*\))?|e?cu|mcu|ms|e?ws|e?ls|pov|ots|int|ext)$`)
	// notText matches a cell with only a number, a duration, a link or a placeholder.
	notText = regexp.MustCompile(`(?i)^(?:n/a|\(?none[.)]?|nan|true|false|https?://\S+|#[a-z/0]+[!?]|[\d.]+e[+-]\d+|(?:(?:shot|scene|s[ch]|[a-z])[ _-]?\d)?[\pN\s\pP\pS\x{f0b7}]*(?:[a-z]|secs?|seconds)?\.?)$`)
	// quantity matches a short value that begins with a number, in any language.
	quantity  = regexp.MustCompile(`^[^\pL\pN]*\pN\PL*\pL{0,8}\PL*$`)
	camelCase = regexp.MustCompile(`(\p{Ll})(\p{Lu})`)
)

func isNumber(cell string) bool {
	return strings.ContainsFunc(cell, unicode.IsDigit) && notText.MatchString(cell)
}

func (f field) hasText() bool {
	return f.text != "" && (f.name == textField || f.name == headingField || !notText.MatchString(f.text))
}

func (f field) hasValue() bool {
	return f.name != "" && (f.hasText() || strings.ContainsFunc(f.text, func(r rune) bool { return unicode.IsLetter(r) || unicode.IsNumber(r) }))
}

// hasName reports whether the column's name comes from the text.
func hasName(name string) bool {
	return !slices.Contains([]string{headingField, textField, extraField, codeField}, name) && !strings.HasPrefix(name, unnamedPrefix)
}

func isName(text string) bool {
	return len(text) <= maxName && strings.Count(text, " ") < 5 && (len(text) < 10 || !strings.HasSuffix(text, "."))
}

func isColumnName(text string) bool {
	return roleOf(text) != unknown && !isNumber(text) && !framing.MatchString(text)
}

func endsSentence(text string) bool {
	last, _ := utf8.DecodeLastRuneInString(text)
	return unicode.IsPunct(last) && last != ')'
}

func roleOf(name string) role {
	if name == textField {
		return unlabelled
	}
	if !isName(name) {
		return unknown
	}
	words := strings.FieldsFunc(strings.ToLower(camelCase.ReplaceAllString(name, "$1 $2")), func(r rune) bool { return !unicode.IsLetter(r) && r != '#' })
	for _, r := range roles {
		for _, word := range words {
			if word == "the" || word == "a" { // "The light" is a title.
				return unknown
			}
			if slices.Contains(r.words, word) || slices.Contains(r.words, strings.TrimSuffix(word, "s")) {
				return r.role
			}
		}
	}
	return unknown
}

// isHeader reports whether the cells are names, of which several are familiar or are above sentences, or one is above a number.
func isHeader(cells, next []string) bool {
	known, filled, aboveText, aboveNumber, areWords := 0, 0, 0, false, true
	for n, cell := range cells {
		if isNumber(cell) || len(cell) > maxName {
			return false
		}
		if isColumnName(cell) {
			known++
		}
		areWords = areWords && !strings.Contains(cell, " ") && !framing.MatchString(cell)
		if n < len(next) && cell != "" && (strings.Count(next[n], " ") > 1 || len(next[n]) > minSentence) {
			aboveText++
		}
		if cell != "" {
			filled++
			aboveNumber = aboveNumber || len(next) == len(cells) && isNumber(next[n])
		}
	}
	return filled > 1 && (aboveNumber || known > 1 || areWords && known+aboveText > 1 || next != nil && listsShots(cells))
}

// listsShots tells a table of shots from one of props or people.
func listsShots(header []string) bool {
	has := map[role]bool{}
	for _, name := range header {
		has[roleOf(name)] = true
		if strings.HasPrefix(strings.ToLower(name), "shot") && !strings.EqualFold(name, "shots") && isColumnName(name) {
			return true
		}
	}
	return has[prompt] || has[description] && (has[counter] || has[detail])
}

type column struct {
	name             string
	role             role
	size             int // of its text, without numbers and placeholders
	records, numbers int // how many records have a value, and how many of those are only a number or a placeholder
}

// columns says how records become shots.
type columns struct {
	all        []*column
	prompt     []*column
	title      string
	serialWord string
	isOutline  bool // its names are labels, which may describe the picture
}

func namesOf(columns []*column) (names []string) {
	for _, c := range columns {
		names = append(names, c.name)
	}
	return names
}

// choiceNames returns the columns' names in the API, where programs rely on those of unnamed fields.
func (cs *columns) choiceNames(columns []*column) []string {
	names, all := namesOf(columns), namesOf(cs.all)
	for i, name := range names {
		switch {
		case name == headingField && !slices.Contains(all, "Title"):
			names[i] = "Title"
		case name == codeField:
			names[i] = textField
		case name == textField && slices.Contains(all, codeField):
			names[i] = "Other notes"
		}
	}
	return names
}

// measure returns the columns that have values. The values decide whether a column such as Time holds numbers.
func measure(records []record) (all []*column) {
	byName := map[string]*column{}
	for _, r := range records {
		for i, f := range r {
			if !f.hasValue() {
				continue
			}
			c := byName[f.name]
			if c == nil {
				c = &column{name: f.name, role: roleOf(f.name)}
				byName[f.name], all = c, append(all, c)
			}
			if f.hasText() {
				c.size += len(f.text)
			}
			if i == 0 || r[i-1].name != f.name || r[i-1].text == "" {
				c.records++
				rest, _ := withoutNumber(strings.TrimPrefix(f.text, f.name))
				if !f.hasText() || rest == "" || quantity.MatchString(rest) || c.role == counter && len(f.text) < maxName/2 && strings.ContainsFunc(f.text, unicode.IsDigit) {
					c.numbers++
				}
			}
		}
	}
	for _, c := range all {
		switch {
		case c.role <= note, c.role == detail, c.role > title:
		case 2*c.numbers >= c.records:
			c.role = counter
		case c.name == extraField, c.role == counter && c.size < minSentence*c.records:
			c.role = detail
		case c.role == counter:
			c.role = unknown
		}
	}
	return all[:min(len(all), maxColumns)]
}

// chooseColumns takes the prompt from the column with the best role, and adds all but notes and numbers, unless
// some are wanted. A ready-made prompt gets only details.
func chooseColumns(records []record, wanted []string) columns {
	cs := columns{all: measure(records)}
	candidates := slices.DeleteFunc(slices.Clone(cs.all), func(c *column) bool { return c.role == negative || c.size == 0 })
	if len(candidates) == 0 {
		return columns{}
	}
	rank := func(c *column) role {
		if c.role <= title || 3*c.records < len(records) {
			return min(c.role, unknown)
		}
		return c.role
	}
	best := slices.MaxFunc(candidates, func(a, b *column) int {
		if a.role == b.role && rank(a) == rank(b) && (a.role == prompt || a.role == unknown && hasName(a.name) && min(a.size, b.size) > minSentence*len(records)) {
			return 0 // An image prompt comes before its motion prompt, and a script's picture before its narration.
		}
		return cmp.Or(cmp.Compare(rank(a), rank(b)), a.size-b.size)
	})
	for _, name := range wanted[:min(len(wanted), maxColumns)] {
		if at := slices.Index(cs.choiceNames(cs.all), name); at >= 0 && !slices.Contains(cs.prompt, cs.all[at]) {
			cs.prompt = append(cs.prompt, cs.all[at])
		}
	}
	usual, titleRole := []*column{best}, counter
	for n, c := range candidates {
		isTitle := c.role == title || c.name == headingField || strings.EqualFold(c.name, "shot") || strings.HasPrefix(c.name, unnamedPrefix) && n < slices.Index(candidates, best)
		if isTitle && c.role > titleRole && (c != best || c.name == headingField || cs.prompt != nil && c != cs.prompt[0]) {
			cs.title, titleRole = c.name, c.role
		}
		if c.role == prompt && slices.ContainsFunc(usual[1:], func(c *column) bool { return c.role == prompt }) {
			continue // After an image's prompt and its motion's, more are alternatives.
		}
		if c != best && (c.role == detail || c.role == prompt || rank(best) != prompt && c.role > detail && (c.role != title || c.name != cs.title)) {
			usual = append(usual, c)
		}
	}
	if cs.prompt == nil {
		cs.prompt = usual
	}
	cs.serialWord = serialWord(records, cs.title)
	return cs
}
