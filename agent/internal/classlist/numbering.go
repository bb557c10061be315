package classlist

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// bareNumber ends a marker with a number that has no punctuation. That is numbering in "2 Ida Berg",
// but part of the name in "3 Rivers Films".
var bareNumber = regexp.MustCompile(`(?:^|\s)(\d{1,3}) +$`)

// numberedName is an entry whose name followed a bare number.
type numberedName struct {
	index  int // in List.Names
	number string
}

// splitNumber returns the name in a line, and the bare number in front of it if there is one.
// A number that follows the line's own numbering stays in the name.
func splitNumber(line string) (number, name string) {
	name = Clean(line)
	line = formatting.ReplaceAllString(line, " ")
	prefix := marker.FindString(line)
	match := bareNumber.FindStringSubmatch(prefix)
	if match == nil || !isText(line[len(prefix):]) {
		return "", name
	}
	if strings.ContainsAny(strings.TrimSuffix(prefix, match[0]), "0123456789") {
		return "", joinNumber(match[1], name)
	}
	return match[1], name
}

func joinNumber(number, name string) string { return cluster.Plain(number+" "+name, maxName) }

// CleanSingle is Clean for a name that isn't part of a list, so a bare number belongs to the name
// unless it is zero-padded.
func CleanSingle(line string) string {
	number, name := splitNumber(line)
	if strings.HasPrefix(number, "0") {
		return name
	}
	return joinNumber(number, name)
}

// restoreNumbers puts back the bare numbers that aren't numbering. They are numbering if most of the
// names have one, or if a number is zero-padded or matches its name's position.
func (l *List) restoreNumbers() {
	if len(l.numbered) > 1 && 2*len(l.numbered) > len(l.Names) {
		if first := l.numbered[0]; !consecutive(l.numbered) {
			l.note("The numbers in front of the names were read as numbering, such as the %s before %s.", first.number, l.Names[first.index].Name)
		}
		return
	}
	for _, n := range l.numbered {
		entry := &l.Names[n.index]
		if strings.HasPrefix(n.number, "0") || n.number == strconv.Itoa(n.index+1) {
			l.note("The %s on line %d was read as numbering, so the name is %s.", n.number, entry.Line, entry.Name)
			continue
		}
		entry.Name = joinNumber(n.number, entry.Name)
		l.note("The number on line %d was read as part of the name: %s", entry.Line, entry.Name)
	}
}

// consecutive reports whether the numbers go up by one for each name in the list.
func consecutive(names []numberedName) bool {
	offset := func(n numberedName) int {
		number, _ := strconv.Atoi(n.number) // bareNumber matched only digits
		return number - n.index
	}
	return !slices.ContainsFunc(names, func(n numberedName) bool { return offset(n) != offset(names[0]) })
}
