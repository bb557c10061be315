package diagnostics

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// What a scrubber leaves in place of private text.
const (
	hiddenSecret = "(secret)"
	hiddenName   = "(name)"
	hiddenFile   = "(file)"
	hiddenPrompt = "(prompt)"
)

// scrubber removes known private strings from text, in any case and in their common escaped forms.
// Its zero value removes only what the patterns match.
type scrubber struct {
	replacements map[string]string // by lower-case private string
	lengths      map[[2]byte][]int // of those strings, by their first bytes; longest first
	public       map[string]bool   // lower-case names that are never private, such as templates'
}

// shortWord is the length below which a string is only removed where it is a whole word.
const shortWord = 5

func (s *scrubber) add(text, replacement string) {
	if s.replacements == nil {
		s.replacements, s.lengths = map[string]string{}, map[[2]byte][]int{}
	}
	if text = strings.TrimSpace(strings.ToValidUTF8(text, "?")); len(text) < 2 || s.public[lower(text)] && replacement != hiddenSecret {
		return
	}
	unquote := func(quoted string) string { return quoted[1 : len(quoted)-1] }
	for _, form := range []string{text, url.QueryEscape(text), url.PathEscape(text), unquote(strconv.Quote(text)), unquote(strconv.QuoteToASCII(text))} {
		form = lower(form)
		s.replacements[form] = replacement
		start := [2]byte{form[0], form[1]}
		if i, found := slices.BinarySearchFunc(s.lengths[start], len(form), func(a, b int) int { return cmp.Compare(b, a) }); !found {
			s.lengths[start] = slices.Insert(s.lengths[start], i, len(form))
		}
	}
}

func (s *scrubber) addPublic(name string) {
	if s.public == nil {
		s.public = map[string]bool{}
	}
	s.public[lower(name)] = true
}

func (s *scrubber) addSecret(secret string) {
	s.add(secret, hiddenSecret)
	s.add(base64.RawStdEncoding.EncodeToString([]byte(secret)), hiddenSecret)
}

// addPerson adds a username, a display name and each word of the display name.
func (s *scrubber) addPerson(user cluster.User, title string) {
	for _, name := range append(strings.FieldsFunc(title, func(r rune) bool { return !unicode.IsLetter(r) }), string(user), title) {
		s.add(name, hiddenName)
	}
}

// addFile adds a file's name, and the parts of its path that are too distinctive to be ordinary words.
func (s *scrubber) addFile(file string) {
	base := path.Base(file)
	for _, part := range append(strings.Split(path.Dir(file), "/"), strings.TrimSuffix(base, path.Ext(base))) {
		if len(part) >= 12 || len(part) >= 6 && strings.ContainsAny(part, " _-") {
			s.add(part, hiddenFile)
		}
	}
	if path.Ext(base) != "" {
		s.add(base, hiddenFile)
	}
}

// addPrompt adds each line of a prompt. A single word would match too much.
func (s *scrubber) addPrompt(prompt string) {
	for line := range strings.Lines(prompt) {
		if len(line) >= 12 && strings.Contains(strings.TrimSpace(line), " ") {
			s.add(line, hiddenPrompt)
		}
	}
}

// lower is strings.ToLower, except that it never moves a byte offset.
func lower(text string) string {
	return strings.Map(func(r rune) rune {
		if l := unicode.ToLower(r); utf8.RuneLen(l) == utf8.RuneLen(r) {
			return l
		}
		return r
	}, strings.ToValidUTF8(text, "?"))
}

// patterns match private text that nobody has listed.
var patterns = []struct {
	match       *regexp.Regexp
	replacement string
}{
	{regexp.MustCompile(`(?i)\b([a-z][a-z0-9+]*://)(?:[^\s/]*@)?([^\s/?#"']+)[^\s"']*`), "$1$2"}, // only a URL's host is kept
	{regexp.MustCompile(`\b(?:tskey-|hf_|AGE-SECRET-KEY-|eyJ)[\w.-]{12,}|\b(?:Bearer|Basic|ssh-(?:rsa|ed25519)) [\w.+/=-]{12,}`), hiddenSecret},
	{regexp.MustCompile(`(?i)((?:token|secret|password|api[_-]?key|authkey)=|--[\w-]*(?:token|secret|password|key) )\S+`), "$1" + hiddenSecret},
	{regexp.MustCompile(`[\w.+-]+@[\w-]+(?:\.[\w-]+)*\.[A-Za-z]{2,}`), hiddenName},
	// Advice about money names the admin's other instances, which may be gone by now.
	{regexp.MustCompile(`(You are also paying for ).+?(, which the workshop|$)`), "$1" + hiddenName + "$2"},
	{regexp.MustCompile(`(Add at least .+? and delete ).+?( to reach the end|\. At zero|$)`), "$1" + hiddenName + "$2"},
	{regexp.MustCompile(`(/home/|/Users/)[^/\s]+`), "$1" + hiddenName},
	{regexp.MustCompile(`(?i)[^\s"'=(]+\.(?:png|jpe?g|webp|gif|tiff?|exr|heic|psd|mp4|mov|mkv|webm|avi|mxf|mts|m2ts|ts|wav|mp3|flac|m4a|srt|latent)\b`), hiddenFile},
}

// text returns text without what is private, within the size limit of one string.
func (s *scrubber) text(text string) string {
	text = private.Hide(s.removeKnown(cluster.Clip(text, 8*maxTextBytes)))
	for _, p := range patterns {
		text = p.match.ReplaceAllString(text, p.replacement)
	}
	return cluster.Clip(text, maxTextBytes)
}

func (s *scrubber) removeKnown(text string) string {
	text = strings.ToValidUTF8(text, "?")
	folded := lower(text)
	var out strings.Builder
	for i := 0; i < len(text); {
		replacement, n := s.matchAt(folded, i)
		if n == 0 {
			replacement, n = text[i:i+1], 1
		}
		out.WriteString(replacement)
		i += n
	}
	return out.String()
}

func (s *scrubber) matchAt(folded string, i int) (replacement string, length int) {
	if i+2 > len(folded) {
		return "", 0
	}
	for _, n := range s.lengths[[2]byte{folded[i], folded[i+1]}] {
		if i+n > len(folded) {
			continue
		}
		replacement, found := s.replacements[folded[i:i+n]]
		if found && (n >= shortWord || isWholeWord(folded[:i], folded[i+n:])) {
			return replacement, n
		}
	}
	return "", 0
}

// isWholeWord allows a possessive, as in "maras-laptop".
func isWholeWord(before, after string) bool {
	last, _ := utf8.DecodeLastRuneInString(before)
	next, _ := utf8.DecodeRuneInString(strings.TrimPrefix(after, "s"))
	isLetter := func(r rune) bool { return r < utf8.RuneSelf && unicode.IsLetter(r) } // some scripts have no spaces
	return !isLetter(last) && !isLetter(next)
}

var timestamp = regexp.MustCompile(`^\d{4}-\d\d-\d\dT[\d:.]+Z$`)

// scrubbed returns a copy of v in which every string has been scrubbed.
func scrubbed[T any](s *scrubber, v T) (out T, err error) {
	raw, err := json.Marshal(v)
	if err != nil {
		return out, fmt.Errorf("encode diagnostics: %w", err)
	}
	changed, err := rawjson.RewriteStrings(raw, func(text string) (string, error) {
		if timestamp.MatchString(text) {
			return text, nil
		}
		return s.text(text), nil
	})
	if err != nil {
		return out, fmt.Errorf("scrub diagnostics: %w", err)
	}
	if changed != nil {
		raw = changed
	}
	err = json.Unmarshal(raw, &out)
	return out, err
}
