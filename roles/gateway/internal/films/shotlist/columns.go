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
	titleField    = "Title"
	textField     = "Unlabelled text"
	remarkField   = "Other notes"
	unnamedPrefix = "Column "
)

const maxName = 60 // bytes, of a title or a column's name

// role classifies a column's content. Higher values are preferred as the prompt.
type role int

const (
	negative role = iota
	note
	counter
	detail
	unknown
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
	{title, strings.Fields("title name shot")},
	{counter, strings.Fields("scene frame panel clip")},
}

var (
	// framing matches a shot size, which belongs in the prompt.
	framing = regexp.MustCompile(`(?i)^(?:(?:extreme |medium |very )?(?:close[- ]?up|close|wide|long|medium|mid|aerial|establishing|tracking|insert|over[- ]the[- ]shoulder)(?: shot)?|two[- ]shot|e?cu|mcu|ms|e?ws|e?ls|pov|ots|int|ext)$`)
	// notText matches a cell with only a number, a duration or a placeholder.
	notText   = regexp.MustCompile(`(?i)^(?:n/a|none|nan|#[a-z/0]+[!?]|[\d.]+e[+-]\d+|(?:(?:shot|scene|s[ch]|[a-z])[ _-]?\d)?[\pN\s\pP\pS\x{f0b7}]*(?:[a-z]|secs?|seconds)?\.?)$`)
	camelCase = regexp.MustCompile(`(\p{Ll})(\p{Lu})`)
)

func isNumber(cell string) bool {
	return strings.ContainsFunc(cell, unicode.IsDigit) && notText.MatchString(cell)
}

func (f field) hasText() bool {
	return f.text != "" && (f.name == textField || !notText.MatchString(f.text))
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

// isHeader reports whether the cells are names, of which several are familiar or one has a number below it.
func isHeader(cells, next []string) bool {
	known, filled, aboveNumber := 0, 0, false
	for n, cell := range cells {
		if isNumber(cell) || len(cell) > maxName {
			return false
		}
		if isColumnName(cell) {
			known++
		}
		if cell != "" {
			filled++
			aboveNumber = aboveNumber || len(next) == len(cells) && isNumber(next[n])
		}
	}
	return filled > 1 && (aboveNumber || known > 1 || next != nil && listsShots(cells))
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
	name          string
	role          role
	size, records int // of its text, and with text
	framings      int
}

// columns says how records become shots.
type columns struct {
	all    []*column
	prompt []*column
	title  string
}

func namesOf(columns []*column) (names []string) {
	for _, c := range columns {
		names = append(names, c.name)
	}
	return names
}

// measure returns the columns that have text.
func measure(records []record) (all []*column) {
	byName := map[string]*column{}
	for _, r := range records {
		for i, f := range r {
			if !f.hasText() {
				continue
			}
			c := byName[f.name]
			if c == nil {
				c = &column{name: f.name, role: roleOf(f.name)}
				byName[f.name], all = c, append(all, c)
			}
			if c.size += len(f.text); i == 0 || r[i-1].name != f.name || r[i-1].text == "" {
				c.records++
			}
			if framing.MatchString(f.text) {
				c.framings++
			}
		}
	}
	return all[:min(len(all), maxColumns)]
}

// chooseColumns takes the prompt from the column with the best role, or else the most text, unless some are wanted.
func chooseColumns(records []record, wanted []string) columns {
	cs := columns{all: measure(records)}
	if !slices.ContainsFunc(cs.all, func(c *column) bool { return c.role != negative }) {
		return columns{}
	}
	rank := func(c *column) role {
		if c.role == title || c.role > title && 3*c.records < len(records) {
			return unknown
		}
		return c.role
	}
	best := slices.MaxFunc(cs.all, func(a, b *column) int {
		if rank(a) == prompt && rank(b) == prompt {
			return 0 // An image prompt comes before its motion prompt.
		}
		return cmp.Or(cmp.Compare(rank(a), rank(b)), a.size-b.size)
	})
	for _, name := range wanted[:min(len(wanted), maxColumns)] {
		if at := slices.Index(namesOf(cs.all), name); at >= 0 && !slices.Contains(cs.prompt, cs.all[at]) {
			cs.prompt = append(cs.prompt, cs.all[at])
		}
	}
	usual, titled := []*column{best}, 0
	for n, c := range cs.all {
		unnamed, isFraming := strings.HasPrefix(c.name, unnamedPrefix), 3*c.framings > c.records
		switch {
		case c == best && (cs.prompt == nil || c == cs.prompt[0]):
		case cs.title == "" && !isFraming && (c.role == title || unnamed && n < slices.Index(cs.all, best)):
			cs.title, titled = c.name, c.records
		case c.role == title && !isFraming && c.records > titled: // A stray word in a column of numbers must not displace the titles.
			cs.title, titled = c.name, c.records
		case unnamed || isFraming || c.role == detail || c.role > title && (c.role == prompt || best.role != prompt):
			usual = append(usual, c)
		}
	}
	if cs.prompt == nil {
		cs.prompt = usual
	}
	return cs
}

// text joins the fields with this name. The items of a list become sentences.
func (r record) text(name string) string {
	var parts []string
	for _, f := range r {
		if f.name == name && f.hasText() {
			if last := len(parts) - 1; last >= 0 && !startsLower(f.text) && !endsSentence(parts[last]) {
				parts[last] += "."
			}
			parts = append(parts, f.text)
		}
	}
	return strings.Join(parts, " ")
}

// shot marks the lines that it uses. A record without a prompt falls back on its other text.
func (cs *columns) shot(r record, used map[int]bool) (shot Shot, ok bool) {
	if len(cs.prompt) == 0 || len(r) == 0 {
		return shot, false
	}
	names := namesOf(cs.prompt)
	isSection := len(r) > 1 && !slices.ContainsFunc(r[1:], func(f field) bool { return f.text != "" })
	if r.text(names[0]) == "" && !isSection {
		best := unknown
		for _, c := range cs.all {
			if c.role > best && r.text(c.name) != "" {
				names[0], best = c.name, c.role
			}
		}
	}
	if shot.Prompt = r.text(names[0]); shot.Prompt == "" {
		return shot, false
	}
	if cs.title != names[0] {
		shot.Title, _ = withoutNumber(r.text(cs.title))
	}
	if label, rest := cutLabel(shot.Prompt); cs.title == "" && rest != "" && strings.HasPrefix(names[0], unnamedPrefix) {
		shot.Title, shot.Prompt = label, rest
	}
	for _, name := range names[1:] {
		if text := r.text(name); text != "" && name != names[0] {
			if !endsSentence(shot.Prompt) {
				shot.Prompt += "."
			}
			shot.Prompt += " " + text
		}
	}
	for _, f := range r {
		if (f.name == "" || f.name == cs.title || slices.Contains(names, f.name)) && (f.text == "" || f.hasText()) {
			f.markUsed(used)
		}
	}
	return shot, true
}
