package files

import (
	"fmt"
	"path"
	"regexp"
	"strings"
)

// FilmsPath is the document that holds a participant's films.
const FilmsPath = ".workshop/films.json"

// The marks of copies that the Film page reads. Package film says what each does.
const (
	MarkBackup   = "backup"
	MarkLost     = "lost"
	MarkReplaced = "replaced"
	MarkSalvaged = "salvaged"
)

var copyMark = regexp.MustCompile(` \((restored|backup|lost|replaced|salvaged)(?: \d+)?\)(\.json)$`)

// CopyName returns the path of a file's nth copy, such as "rain (restored 2).json". Copy 0 is the file itself.
func CopyName(p, mark string, n int) string {
	if n == 0 {
		return p
	}
	if n > 1 {
		mark = fmt.Sprint(mark, " ", n)
	}
	p, _ = CopyOf(p)
	ext := path.Ext(p)
	if ext == path.Base(p) { // ".name" has no extension
		ext = ""
	}
	return strings.TrimSuffix(p, ext) + " (" + mark + ")" + ext
}

// CopyOf undoes CopyName for one of the workshop's hidden documents. Any other path has no mark.
func CopyOf(p string) (original, mark string) {
	if match := copyMark.FindStringSubmatch(p); match != nil && strings.HasPrefix(p, ".workshop/") {
		return strings.TrimSuffix(p, match[0]) + match[2], match[1]
	}
	return p, ""
}

// DescribeDoc returns a document's kind, "film" or "workflow", and a name that its owner would recognise.
func DescribeDoc(p string) (kind, name string) {
	switch original, _ := CopyOf(p); {
	case original == FilmsPath:
		return "film", "shot lists and cuts"
	case strings.HasPrefix(p, ".workshop/"):
		return "film", "a film's history"
	}
	return "workflow", p
}
