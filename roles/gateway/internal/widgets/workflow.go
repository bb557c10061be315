// Package widgets edits widget values in a workflow as ComfyUI's frontend saves it. It finds the widget
// behind an input of the API prompt through subgraphs, promoted inputs, reroutes and primitive nodes,
// and reports failure where it cannot be sure. All bytes that it does not edit stay as they are.
package widgets

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
)

// Workflow is a saved workflow that is being edited. It is not safe for concurrent use.
type Workflow struct {
	raw       []byte
	root      *graph
	subgraphs map[string]*graph    // by id; nil for an id that occurs twice
	instances map[string]int       // how many nodes have each type
	edits     map[int]rawjson.Edit // by start offset
	steps     int                  // remaining for Locate

	layout *saved.Layout      // read on first use
	names  map[*node][]string // cached by valueNames
}

// graph is the top level of a workflow, or the definition of a subgraph.
type graph struct {
	nodes  map[string]*node // by id; nil for an id that occurs twice
	links  map[string]link
	inputs []string // names
}

type link struct {
	origin string
	slot   int
}

type node struct {
	span     rawjson.Span // its start identifies the node in the document
	id, kind string
	disabled bool              // muted or bypassed
	links    map[string]string // link ids by input name
	values   []rawjson.Span    // widgets_values; they have keys if a node pack saves an object
	named    []rawjson.Span    // widgets_values_named, which newer frontends save in the same order
	proxies  [][2]string       // node id and widget name of each value, in older frontends' subgraph nodes
}

// subgraphInput is the origin of links that come from outside a subgraph.
const subgraphInput = "-10"

// Parse reads a workflow. It reports false if raw is not a JSON object, or is too complex.
func Parse(raw json.RawMessage) (*Workflow, bool) {
	if rawjson.Begins(raw) != '{' || TooComplex(raw) || !json.Valid(raw) {
		return nil, false
	}
	w := &Workflow{raw: raw, subgraphs: map[string]*graph{}, instances: map[string]int{}, edits: map[int]rawjson.Edit{}, steps: maxSteps}
	top := w.object(rawjson.Span{End: len(raw)})
	w.root = w.parseGraph(top)
	for _, span := range w.array(field(w.object(field(top, "definitions")), "subgraphs")) {
		fields := w.object(span)
		putOnce(w.subgraphs, w.scalar(field(fields, "id")), w.parseGraph(fields))
	}
	return w, true
}

func (w *Workflow) parseGraph(fields []rawjson.Span) *graph {
	g := &graph{nodes: map[string]*node{}, links: map[string]link{}}
	for _, span := range w.array(field(fields, "nodes")) {
		n := w.parseNode(span)
		putOnce(g.nodes, n.id, n)
		w.instances[n.kind]++
	}
	for _, span := range w.array(field(fields, "links")) {
		parts := w.array(span) // the top level saves lists, subgraphs save objects
		if object := w.object(span); object != nil {
			parts = []rawjson.Span{field(object, "id"), field(object, "origin_id"), field(object, "origin_slot")}
		}
		if len(parts) < 3 {
			continue
		}
		if slot, err := strconv.Atoi(w.scalar(parts[2])); err == nil && slot >= 0 {
			g.links[w.scalar(parts[0])] = link{w.scalar(parts[1]), slot}
		}
	}
	for _, span := range w.array(field(fields, "inputs")) {
		g.inputs = append(g.inputs, w.scalar(field(w.object(span), "name")))
	}
	return g
}

func (w *Workflow) parseNode(span rawjson.Span) *node {
	fields := w.object(span)
	mode := w.scalar(field(fields, "mode"))
	n := &node{
		span:     span,
		id:       w.scalar(field(fields, "id")),
		kind:     w.scalar(field(fields, "type")),
		disabled: mode == "2" || mode == "4",
		links:    map[string]string{},
		values:   append(w.array(field(fields, "widgets_values")), w.object(field(fields, "widgets_values"))...),
		named:    w.object(field(fields, "widgets_values_named")),
	}
	for _, span := range w.array(field(fields, "inputs")) {
		input := w.object(span)
		if id := w.scalar(field(input, "link")); id != "" {
			n.links[w.scalar(field(input, "name"))] = id
		}
	}
	properties := w.object(field(fields, "properties"))
	for _, span := range w.array(field(properties, "proxyWidgets")) {
		n.proxies = append(n.proxies, w.pair(span))
	}
	if len(n.values) > 0 {
		w.dropOverrides(field(properties, "proxyWidgetErrorQuarantine"))
	}
	return n
}

// dropOverrides removes the entries of a subgraph node's quarantine list that override its values.
// The frontend creates them when it opens a workflow of an older format, saves them unchanged, and
// prefers them to widgets_values whenever it opens the workflow again.
func (w *Workflow) dropOverrides(quarantine rawjson.Span) {
	entries := w.array(quarantine)
	var kept []json.RawMessage
	for _, entry := range entries {
		if w.pair(field(w.object(entry), "originalEntry"))[0] != "-1" {
			kept = append(kept, w.bytes(entry))
		}
	}
	if len(kept) < len(entries) {
		w.edits[quarantine.Start] = rawjson.Edit{Start: quarantine.Start, End: quarantine.End, Value: rawjson.List(kept)}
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

func (w *Workflow) scalar(s rawjson.Span) string { return rawjson.Scalar(w.bytes(s)) }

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

func (w *Workflow) pair(s rawjson.Span) [2]string {
	if elements := w.array(s); len(elements) >= 2 {
		return [2]string{w.scalar(elements[0]), w.scalar(elements[1])}
	}
	return [2]string{}
}

// putOnce stores a value, or nil if the key is taken: an ambiguous id must find nothing.
func putOnce[T any](m map[string]*T, key string, value *T) {
	if _, taken := m[key]; taken {
		value = nil
	}
	m[key] = value
}
