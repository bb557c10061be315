// Package widgets edits widget values in a workflow as ComfyUI's frontend saves it. It finds the widget
// behind an input of the API prompt through subgraphs, promoted inputs, reroutes and primitive nodes,
// and reports failure where it cannot be sure. All bytes that it does not edit stay as they are.
package widgets

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/internal/savedfile"
)

// Workflow is a saved workflow that is being edited. It is not safe for concurrent use.
type Workflow struct {
	raw       []byte
	root      *graph
	subgraphs map[string]*graph    // by id; nil for an id that occurs twice
	instances map[string]int       // how many nodes have each type
	edits     map[int]rawjson.Edit // by start offset
	steps     int                  // remaining for Locate
}

// graph is the top level of a workflow, or the definition of a subgraph.
type graph struct {
	*savedfile.Graph
	nodes map[savedfile.Scalar]*node // nil for an id that occurs twice
}

type node struct {
	*savedfile.Node
	links  map[string]savedfile.Scalar // link ids by input name
	values []rawjson.Span              // widgets_values; they have keys if a node pack saves an object
	named  []rawjson.Span              // widgets_values_named, which newer frontends add
	byName map[string]rawjson.Span     // the first of named with each key
}

// Parse reads a workflow. It reports false if raw is not a JSON object, or is too complex.
func Parse(raw json.RawMessage) (*Workflow, bool) {
	if rawjson.Begins(raw) != '{' || TooComplex(raw) || !json.Valid(raw) {
		return nil, false
	}
	w := &Workflow{raw: raw, subgraphs: map[string]*graph{}, instances: map[string]int{}, edits: map[int]rawjson.Edit{}, steps: maxSteps}
	doc, _ := savedfile.Parse(raw) // Members of an unexpected type are skipped, and the rest is still read.
	w.root = w.index(&doc.Graph)
	for i := range doc.Definitions.Subgraphs {
		g := &doc.Definitions.Subgraphs[i]
		putOnce(w.subgraphs, string(g.ID), w.index(g))
	}
	return w, true
}

// index finds the byte offsets of the values in a graph.
func (w *Workflow) index(parsed *savedfile.Graph) *graph {
	g := &graph{parsed, map[savedfile.Scalar]*node{}}
	for i := range parsed.Nodes {
		n := &node{Node: &parsed.Nodes[i], links: map[string]savedfile.Scalar{}, byName: map[string]rawjson.Span{}}
		members := w.object(rawjson.Span{Start: n.Start, End: n.End})
		values := field(members, "widgets_values")
		n.values, n.named = append(w.array(values), w.object(values)...), w.object(field(members, "widgets_values_named"))
		for _, named := range slices.Backward(n.named) {
			n.byName[named.Key] = named
		}
		for _, in := range n.Inputs {
			if in.Link != "" {
				n.links[in.Name] = in.Link
			}
		}
		if len(n.values) > 0 {
			w.dropOverrides(n.Quarantine(), field(w.object(field(members, "properties")), "proxyWidgetErrorQuarantine"))
		}
		w.copyDrawnSeeds(n)
		putOnce(g.nodes, n.ID, n)
		w.instances[n.Type]++
	}
	return g
}

// dropOverrides removes the entries of a subgraph node's quarantine list that override its values.
// The frontend creates them when it opens a workflow of an older format, saves them unchanged, and
// prefers them to widgets_values whenever it opens the workflow again.
func (w *Workflow) dropOverrides(entries []savedfile.Quarantined, list rawjson.Span) {
	var kept []json.RawMessage
	for _, entry := range entries {
		if entry.Field == "" {
			kept = append(kept, entry.Raw)
		}
	}
	if len(kept) < len(entries) && list.End > 0 {
		w.edits[list.Start] = rawjson.Edit{Start: list.Start, End: list.End, Value: rawjson.List(kept)}
	}
}

// copyDrawnSeeds updates the copy by name, which frontend 1.62 prefers, with the seeds that a script drew while
// queueing. Such scripts write only widgets_values.
func (w *Workflow) copyDrawnSeeds(n *node) {
	if len(n.named) != len(n.values) || !w.namesAreInOrder(n) {
		return
	}
	for i, named := range n.named {
		if workflow.IsSeed(named.Key) && !Equal(w.bytes(named), w.bytes(n.values[i])) {
			w.Set(Widget{copies: []rawjson.Span{named}}, w.bytes(n.values[i]))
		}
	}
}

// Set changes the value of a widget that Locate returned. value must be valid JSON.
func (w *Workflow) Set(widget Widget, value json.RawMessage) {
	for _, span := range widget.copies {
		w.edits[span.Start] = rawjson.Edit{Start: span.Start, End: span.End, Value: value}
	}
}

// Bytes returns the workflow with its edits, in a form that opens with the values that it holds.
func (w *Workflow) Bytes() json.RawMessage {
	return rawjson.Splice(w.raw, slices.Collect(maps.Values(w.edits)))
}

// Reopenable returns a workflow that the frontend queued, in a form that opens with the values that
// it was queued with. Most workflows are returned unchanged.
func Reopenable(raw json.RawMessage) json.RawMessage {
	w, ok := Parse(raw)
	if !ok {
		return raw
	}
	return w.Bytes()
}

// field returns the member called key. The zero Span stands for a missing member.
func field(object []rawjson.Span, key string) rawjson.Span {
	span, _ := rawjson.Find(object, key)
	return span
}

func (w *Workflow) bytes(s rawjson.Span) json.RawMessage { return w.raw[s.Start:s.End] }

// object returns the members of s, or nil if s is not an object.
func (w *Workflow) object(s rawjson.Span) []rawjson.Span {
	members, _ := rawjson.ObjectSpans(w.raw[:s.End], s.Start)
	return members
}

// array returns the elements of s, or nil if s is not an array.
func (w *Workflow) array(s rawjson.Span) []rawjson.Span {
	elements, _ := rawjson.ArraySpans(w.raw[:s.End], s.Start)
	return elements
}

// putOnce stores a value, or nil if the key is taken: an ambiguous id must find nothing.
func putOnce[K comparable, T any](m map[K]*T, key K, value *T) {
	if _, taken := m[key]; taken {
		value = nil
	}
	m[key] = value
}
