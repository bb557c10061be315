package saved

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// storyboards matches the option of a paid video node that splits a clip into several shots.
var storyboards = regexp.MustCompile(`^"[2-9] storyboards"$`)

// WithOneStoryboard returns a workflow whose paid nodes keep only their first storyboard, for the length of all.
// It returns nil if there is nothing to change. A node whose storyboards come from other nodes stays as it is.
func WithOneStoryboard(raw []byte, info *workflow.ObjectInfo) []byte {
	e, err := newEditor(raw, info)
	if err != nil {
		return nil
	}
	for _, p := range e.placed {
		r := e.read(p.node)
		at := slices.IndexFunc(r.widgets, func(w widget) bool { return storyboards.Match(r.out[w.name]) })
		if class, known := info.Class(p.node.Type); at < 0 || !known || !class.APINode {
			continue
		}
		if values := r.withOneStoryboard(r.widgets[at]); values != nil {
			e.changed[p.node] = values
		}
	}
	if len(e.changed) == 0 {
		return nil
	}
	raw, _ = e.bytes() // It is nil after an error.
	return raw
}

// withOneStoryboard returns a node's new values, or nil. The choice is followed by a text and a length for each storyboard.
func (r *widgetReader) withOneStoryboard(choice widget) []json.RawMessage {
	one, seconds, end := rawjson.Quote("1 storyboard"), 0.0, 0
	if len(choice.spec.Brings(one)) != 2 || len(r.named) > 0 {
		return nil
	}
	for _, w := range r.widgets {
		if !strings.HasPrefix(w.name, choice.name+".") {
			continue
		}
		if r.node.Input(w.name).Link != "" {
			return nil
		}
		if length, ok := numberOf(r.out[w.name]); ok && w.spec.Type == "INT" {
			seconds += length
		}
		end = w.position + 1
	}
	if seconds == 0 {
		return nil
	}
	return slices.Concat(r.consumed[:choice.position], []json.RawMessage{one, r.consumed[choice.position+1], pageNumber(seconds)}, r.consumed[end:], r.values)
}
