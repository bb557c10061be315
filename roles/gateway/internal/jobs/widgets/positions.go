package widgets

import (
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// copiesAt returns the places in which a node saves value i, or nil if it has no such value.
func (w *Workflow) copiesAt(n *node, i int, name string) []rawjson.Span {
	if i < 0 || i >= len(n.values) {
		return nil
	}
	if j := indexOfKey(n.named, name); j >= 0 {
		return []rawjson.Span{n.values[i], n.named[j]}
	}
	if len(n.named) == len(n.values) { // A proxy widget is saved under another name.
		if j := w.onlyEqual(n.named, n.values[i]); j >= 0 {
			return []rawjson.Span{n.values[i], n.named[j]}
		}
		if w.namesAreInOrder(n) {
			return []rawjson.Span{n.values[i], n.named[i]}
		}
	}
	return []rawjson.Span{n.values[i]}
}

// ownValue returns the places in which an ordinary node saves the value of an input.
func (w *Workflow) ownValue(n *node, prompted *workflow.Node, input string) []rawjson.Span {
	at := indexOfKey(n.values, input)
	if at < 0 && len(n.named) == len(n.values) && indexOfKey(n.named, input) < 0 {
		return nil
	}
	if at < 0 {
		at = w.positionInPrompt(n, prompted, input)
	}
	if at < 0 {
		at = w.positionByName(n, input)
	}
	return w.copiesAt(n, at, input)
}

// positionByName returns the position of a named value in widgets_values, or -1 if it isn't certain.
func (w *Workflow) positionByName(n *node, name string) int {
	j := indexOfKey(n.named, name)
	if j < 0 || len(n.named) != len(n.values) {
		return -1
	}
	if w.namesAreInOrder(n) {
		return j
	}
	return w.onlyEqual(n.values, n.named[j])
}

// namesAreInOrder reports whether a node's named values are still in the order of its widgets. Many tools sort keys.
func (w *Workflow) namesAreInOrder(n *node) bool {
	sorted := len(n.named) > 1 && slices.IsSortedFunc(n.named, func(a, b rawjson.Span) int { return strings.Compare(a.Key, b.Key) })
	return !sorted && slices.EqualFunc(n.named, n.values, func(named, value rawjson.Span) bool {
		return workflow.IsSeed(named.Key) || w.equal(named, value) // See holds.
	})
}

// onlyEqual returns the position of the only span that has a value, or -1.
func (w *Workflow) onlyEqual(spans []rawjson.Span, value rawjson.Span) int {
	same := func(s rawjson.Span) bool { return w.equal(s, value) }
	at := slices.IndexFunc(spans, same)
	if at < 0 || slices.ContainsFunc(spans[at+1:], same) {
		return -1
	}
	return at
}

func (w *Workflow) equal(a, b rawjson.Span) bool {
	return w.spend((a.End-a.Start+b.End-b.Start)/256) && Equal(w.bytes(a), w.bytes(b))
}

// positionInPrompt returns the position of an input in widgets_values, or -1. A prompt lists its inputs in the order
// of the widgets, with further widgets between them, so a position is certain if matching from both ends agrees.
func (w *Workflow) positionInPrompt(n *node, prompted *workflow.Node, input string) int {
	var literals []workflow.Input
	for _, in := range prompted.Inputs {
		isLinked := in.Link != nil || n.links[in.Name] != "" // Its widget may be out of date.
		if named, ok := n.byName[in.Name]; isLinked && ok {
			literals = append(literals, workflow.Input{Name: in.Name, Raw: w.bytes(named)})
		} else if !isLinked || in.Name == input {
			literals = append(literals, in)
		}
	}
	if len(n.named) == len(n.values) && slices.IsSortedFunc(prompted.Inputs, func(a, b workflow.Input) int { return strings.Compare(a.Name, b.Name) }) {
		return -1 // A program may have sorted the prompt too.
	}
	values := slices.Clone(n.values)
	forwards := w.match(literals, values, input)
	slices.Reverse(literals)
	slices.Reverse(values)
	if forwards != len(values)-1-w.match(literals, values, input) {
		return -1
	}
	return forwards
}

// match finds each literal among the values, as early as their order allows. It returns the position
// of the named one, or -1 if any is missing.
func (w *Workflow) match(literals []workflow.Input, values []rawjson.Span, input string) int {
	at, found := 0, -1
	for _, in := range literals {
		skipped := slices.IndexFunc(values[at:], func(v rawjson.Span) bool {
			return w.spend((len(in.Raw)+v.End-v.Start)/256) && Equal(in.Raw, w.bytes(v))
		})
		if skipped < 0 {
			return -1
		}
		at += skipped + 1
		if in.Name == input {
			found = at - 1
		}
	}
	return found
}
