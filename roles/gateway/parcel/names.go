package parcel

import (
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"

	"github.com/ahelme/comfyume/cluster"
)

// maxName is how many bytes a name may have: below 255, with room for a number.
const maxName = 180

// reserved matches the device names that Windows refuses, with any extension.
var reserved = regexp.MustCompile(`^(?i:con|prn|aux|nul|conin\$|conout\$|(com|lpt)[0-9¹²³]) *(\.|$)`)

// Name returns s as one name that Windows, macOS and Linux can write. It keeps every character
// that they all accept, including unusual spaces and invisible ones such as the soft hyphen,
// except direction overrides, which can disguise an extension.
func Name(s string) string {
	s = strings.Map(func(r rune) rune {
		if strings.ContainsRune(`<>:"/\|?*`, r) || cluster.IsDirectionOverride(r) || !unicode.IsGraphic(r) && !unicode.Is(unicode.Cf, r) && !cluster.IsEmoji(r) {
			return '_'
		}
		return r
	}, strings.ToValidUTF8(s, "_"))
	if ext := path.Ext(s); len(s) > maxName && len(ext) < 20 {
		s = cluster.Shorten(s[:len(s)-len(ext)], maxName-len(ext)) + ext
	}
	s = strings.Trim(strings.TrimRight(cluster.Shorten(s, maxName), ". "), " ")
	if s == "" || reserved.MatchString(s) {
		return Name("_" + s)
	}
	return s
}

// Path is the same for one with folders.
func Path(s string) string {
	parts := strings.Split(s, "/")
	for i := range parts {
		parts[i] = Name(parts[i])
	}
	return strings.Join(parts, "/")
}

// Fold returns the same string for names that Windows or macOS treats as one: those that differ
// only in case or in Unicode normalisation.
func Fold(name string) string {
	if !strings.ContainsFunc(name, func(r rune) bool { return r >= utf8.RuneSelf }) {
		return strings.ToLower(name)
	}
	// Windows compares in upper case, and macOS by case folding.
	return norm.NFD.String(cases.Fold().String(strings.ToUpper(norm.NFD.String(name))))
}

// apart gives a number to files whose name another one has: on most machines a and A are one.
func apart(files []File) []File {
	out, taken := slices.Clone(files), map[string]bool{}
	for i := range out {
		name, ext := out[i].Name, path.Ext(out[i].Name)
		for n := 2; taken[Fold(out[i].Name)]; n++ {
			out[i].Name = strings.TrimSuffix(name, ext) + " (" + strconv.Itoa(n) + ")" + ext
		}
		taken[Fold(out[i].Name)] = true
	}
	return out
}
