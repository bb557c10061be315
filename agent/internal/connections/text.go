package connections

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// assignment matches the start of a line from a settings file. The value must not start with "=",
// so that base64 padding is not mistaken for an assignment.
var assignment = regexp.MustCompile(`^(?:export\s+[A-Za-z_]\w*|[A-Z][A-Z0-9_]{2,})\s*=([^=])`)

const quotes = "\"'`“”„‘’‚«»"

// Clean removes what copying adds to a value: invisible characters, surrounding spaces and quotes,
// and a leading KEY= or export KEY=.
func Clean(value string) string {
	value = trim(strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Cf, r) {
			return -1
		}
		return r
	}, value))
	if match := assignment.FindStringSubmatchIndex(value); match != nil {
		return trim(value[match[2]:])
	}
	return value
}

func trim(s string) string {
	return strings.TrimFunc(s, func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(quotes, r) })
}

// minSecret is the shortest text that is hidden. Anything shorter occurs in ordinary words.
const minSecret = 4

// secrets returns the texts that would reveal a secret value: the value, its escaped forms, and
// for a URL also its path, query and password, which an error may quote separately.
func (k *Kind) secrets(v Values) (texts []string) {
	for _, f := range k.Fields {
		if !f.Secret {
			continue
		}
		parts := []string{v[f.Name]}
		if u, err := url.Parse(v[f.Name]); err == nil && u.Host != "" {
			password, _ := u.User.Password()
			parts = append(parts, strings.Trim(u.Path, "/"), strings.Trim(u.EscapedPath(), "/"), u.RawQuery, password)
		}
		for _, s := range parts {
			if len(s) >= minSecret {
				quoted := strconv.Quote(s)
				texts = append(texts, s, url.QueryEscape(s), url.PathEscape(s), quoted[1:len(quoted)-1])
			}
		}
	}
	return texts
}

// scrub hides the secret values in a message.
func (k *Kind) scrub(message string, sets ...Values) string {
	var secrets, pairs []string
	for _, v := range sets {
		secrets = append(secrets, k.secrets(v)...)
	}
	slices.SortFunc(secrets, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	for _, s := range secrets {
		pairs = append(pairs, s, "[hidden]")
	}
	return strings.NewReplacer(pairs...).Replace(message)
}
