package parcel

import (
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxName is how many bytes a name may have: below 255, with room for a number.
const maxName = 180

// devices are names that Windows keeps for itself, with any ending.
var devices = strings.Fields("con prn aux nul com1 com2 com3 com4 com5 com6 com7 com8 com9 lpt1 lpt2 lpt3 lpt4 lpt5 lpt6 lpt7 lpt8 lpt9")

// Name is what somebody called something, as one name that Windows, the Mac and Linux can write.
func Name(s string) string {
	s = strings.Map(func(r rune) rune {
		if strings.ContainsRune(`<>:"/\|?*`, r) || !unicode.IsPrint(r) {
			return '_'
		}
		return r
	}, strings.ToValidUTF8(s, "_"))
	if ext := path.Ext(s); len(s) > maxName && len(ext) < 20 {
		s = short(s[:len(s)-len(ext)], maxName-len(ext)) + ext
	}
	s = strings.TrimSpace(strings.TrimRight(short(s, maxName), ". "))
	if stem, _, _ := strings.Cut(strings.ToLower(s), "."); s == "" || slices.Contains(devices, stem) {
		s = "_" + s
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

// short cuts a text to n bytes, between two characters.
func short(s string, n int) string {
	if len(s) <= n {
		return s
	}
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// apart gives a number to files whose name another one has: on most machines a and A are one.
func apart(files []File) []File {
	out, taken := slices.Clone(files), map[string]bool{}
	for i := range out {
		name, ext := out[i].Name, path.Ext(out[i].Name)
		for n := 2; taken[strings.ToLower(out[i].Name)]; n++ {
			out[i].Name = strings.TrimSuffix(name, ext) + " (" + strconv.Itoa(n) + ")" + ext
		}
		taken[strings.ToLower(out[i].Name)] = true
	}
	return out
}
