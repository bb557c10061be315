package saved

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// ExpandText makes the choices in a dynamic prompt. stored is the text to keep in the workflow, and sent is
// what a page then sends every time. Equal arguments give equal choices. ok is false if no such text exists.
func ExpandText(text string, seed []byte) (stored, sent string, ok bool) {
	e := newExpander(append(slices.Clip(seed), text...))
	stored, ok = e.settle(text)
	sent = e.expand(stored, 0)
	return stored, sent, ok && !e.tooDeep
}

var (
	namePattern    = regexp.MustCompile(`%[^%]+%`)
	dateField      = regexp.MustCompile(`dd?|MM?|hh?|mm?|ss?|yyy?y?`)
	unsafeFileName = regexp.MustCompile(`[/?<>\\:*|"\x00-\x1f\x7f]`)
)

// FillPlaceholders replaces %date:FORMAT% and %Node.widget% in a file name, as a page does when it queues g.
// The caller passes now in the workshop's time zone.
func FillPlaceholders(text string, g *workflow.Graph, now time.Time) string {
	return namePattern.ReplaceAllStringFunc(text, func(match string) string {
		parts := strings.Split(match[1:len(match)-1], ".")
		if len(parts) != 2 {
			if format, ok := strings.CutPrefix(parts[0], "date:"); ok {
				return formatDate(format, now)
			}
			return match
		}
		at := slices.IndexFunc(g.Nodes, func(n *workflow.Node) bool { return n.ClassType == parts[0] })
		if at < 0 {
			at = slices.IndexFunc(g.Nodes, func(n *workflow.Node) bool { return n.Title == parts[0] })
		}
		if at >= 0 {
			if in, ok := g.Nodes[at].Input(parts[1]); ok && in.Link == nil {
				return unsafeFileName.ReplaceAllString(rawjson.Scalar(in.Raw), "_")
			}
		}
		return match
	})
}

func formatDate(format string, t time.Time) string {
	values := map[byte]int{'d': t.Day(), 'M': int(t.Month()), 'h': t.Hour(), 'm': t.Minute(), 's': t.Second()}
	return dateField.ReplaceAllStringFunc(format, func(field string) string {
		switch field {
		case "yy":
			return fmt.Sprintf("%02d", t.Year()%100)
		case "yyyy":
			return strconv.Itoa(t.Year())
		case "yyy":
			return field
		}
		return fmt.Sprintf("%0*d", len(field), values[field[0]])
	})
}

// FromPack reports whether a class may come with browser scripts. Sketch's nodes have none.
func FromPack(c *workflow.Class) bool {
	return !c.Core() && (c.PythonModule != "custom_nodes.sketch" || !strings.HasPrefix(c.Name, "Sketch"))
}
