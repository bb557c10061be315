package roster

import (
	"fmt"
	"strings"

	"github.com/ahelme/comfyume/agent/internal/classlist"
	"github.com/ahelme/comfyume/cluster"
)

// withSameName returns the people in list who have p's name.
func withSameName(list []Planned, p Planned) (out []Planned) {
	if p.Title == "" {
		return nil
	}
	key := classlist.Key(p.Title)
	for _, other := range list {
		if classlist.Key(other.Title) == key {
			out = append(out, other)
		}
	}
	return out
}

// repeatNote explains why the second of two equal entries gets no account.
func repeatNote(first, second Planned) string {
	where := ""
	if first.Line > 0 && first.Line != second.Line {
		where = fmt.Sprintf(" (lines %d and %d)", first.Line, second.Line)
	}
	return fmt.Sprintf("%s is listed twice%s and counts as one person.", first.Title, where)
}

// namesakeNote tells the instructor which card belongs to which of several people with one name.
func namesakeNote(people []Planned) string {
	var each []string
	for _, p := range people {
		text := string(p.User)
		if p.Error != "" {
			text = "not added"
		}
		if p.detail != "" {
			text += " (" + cluster.Plain(p.detail, 80) + ")"
		}
		if p.Line > 0 {
			text = fmt.Sprintf("line %d is %s", p.Line, text)
		}
		each = append(each, text)
	}
	return fmt.Sprintf("%d people are called %s: %s.", len(people), people[0].Title, strings.Join(each, ", "))
}
