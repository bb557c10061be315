// Package saved makes the prompt of a workflow as a page saves it, as the page's Run button would: through
// subgraphs, reroutes and bypassed nodes, with each value at its input. It is held against the stock
// frontend's own prompts of ComfyUI's templates (make verdicts). It refuses to run scripts: what a pack's
// own widget would send, it cannot know.
//
// It also lists what a workflow uses (Outline), names the values of subgraph nodes (Layout), and repairs those
// that frontends misread (Repair).
package saved

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/written"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

type graph struct {
	ID     json.RawMessage
	Nodes  []node
	Links  []link
	Inputs []slot // of a subgraph
	Name   id

	knownFields []field     // cached by fields
	linked      map[id]bool // cached by mayBePageOnly
}

type node struct {
	ID          id
	Type        string
	Title       id
	Mode        float64 // a script may write 0.0
	Inputs      []slot
	Outputs     []slot
	Values      json.RawMessage `json:"widgets_values"`
	NamedValues json.RawMessage `json:"widgets_values_named"`
	Properties  struct {
		ProxyWidgets proxyList
		Quarantine   json.RawMessage `json:"proxyWidgetErrorQuarantine"`
		ServerClass  json.RawMessage `json:"Node name for S&R"`
		Models       json.RawMessage
	}
}

func (n *node) disabled() bool { return n.Mode == muted || n.Mode == bypassed }

type slot struct {
	Name   string
	Type   id
	Link   id
	Label  id
	Widget json.RawMessage // set if the input is a widget
}

// id is a number or a text in the file; "" for null.
type id string

// UnmarshalJSON takes either. As in a browser, 12.0 is the same as 12.
func (i *id) UnmarshalJSON(raw []byte) error {
	if bytes.ContainsAny(raw, ".eE") {
		if n, err := strconv.ParseFloat(string(raw), 64); err == nil && math.Abs(n) < 1<<53 && n == math.Trunc(n) {
			raw = strconv.AppendInt(nil, int64(n), 10)
		}
	}
	if string(raw) != "null" {
		*i = id(bytes.Trim(raw, `"`))
	}
	return nil
}

type link struct {
	ID       id
	From     id `json:"origin_id"`
	FromSlot id `json:"origin_slot"`
	To       id `json:"target_id"`
	ToSlot   id `json:"target_slot"`
}

// UnmarshalJSON reads a list, as the top of a workflow has it, or an object, as subgraphs do.
func (l *link) UnmarshalJSON(raw []byte) error {
	type plain link
	var list [5]id
	if json.Unmarshal(raw, &list) != nil {
		return json.Unmarshal(raw, (*plain)(l))
	}
	*l = link{list[0], list[1], list[2], list[3], list[4]}
	return nil
}

func (i id) index() int {
	n, _ := strconv.Atoi(string(i)) // else the first
	return max(0, n)
}

// The ends of a subgraph as its links name them, and the modes of nodes that do not run.
const (
	inlet, outlet   = "-10", "-20"
	muted, bypassed = 2, 4
)

// scope is a graph in one place: the top, or one use of a subgraph.
type scope struct {
	*graph
	prefix string
	outer  *scope
	as     *node // in outer
}

// Node is one of a prompt.
type Node struct {
	Class  string                     `json:"class_type"`
	Inputs map[string]json.RawMessage `json:"inputs"`
}

type maker struct {
	info      *workflow.ObjectInfo
	subgraphs map[string]*graph
	out       map[string]Node
	fuel      int   // a file may have loops
	err       error // the first node whose values could not be read
}

var errLoop = errors.New("the workflow has a loop, or is too large")

// document is a parsed workflow.
type document struct {
	graph
	subgraphs map[string]*graph
}

func parse(raw []byte) (*document, error) {
	var top struct {
		graph
		Definitions struct{ Subgraphs []graph }
	}
	if err := json.Unmarshal(raw, &top); err != nil {
		return nil, fmt.Errorf("could not read the workflow: %s", cluster.MessageOf(written.JSONError(raw, err)))
	}
	doc := &document{graph: top.graph, subgraphs: map[string]*graph{}}
	for _, g := range top.Definitions.Subgraphs {
		doc.subgraphs[string(bytes.Trim(g.ID, `"`))] = &g
	}
	return doc, nil
}

func newMaker(doc *document, info *workflow.ObjectInfo) *maker {
	return &maker{info: info, subgraphs: doc.subgraphs, out: map[string]Node{}, fuel: 10 * workflow.MaxNodes}
}

// Prompt returns the nodes by their ids. Page-only nodes are left out. Any other class that info lacks has its
// wires and no values.
func Prompt(raw []byte, info *workflow.ObjectInfo) (map[string]Node, error) {
	doc, err := parse(raw)
	if err != nil {
		return nil, err
	}
	m := newMaker(doc, info)
	if m.walk(&scope{graph: &doc.graph}); m.fuel <= 0 {
		return nil, errLoop
	}
	if m.err != nil {
		return nil, m.err
	}
	return m.out, nil
}

// into is the inside of a node that is a subgraph, else nil.
func (m *maker) into(s *scope, n *node) *scope {
	g := m.subgraphs[n.Type]
	if g == nil {
		return nil
	}
	m.fuel -= len(s.prefix) / 10
	return &scope{g, s.prefix + string(n.ID) + ":", s, n}
}

func (m *maker) walk(s *scope) {
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if m.fuel--; m.fuel <= 0 || n.disabled() || PageOnly(n.Type) {
			continue
		}
		if inside := m.into(s, n); inside != nil {
			m.walk(inside)
			continue
		}
		if _, known := m.info.Class(n.Type); !known && s.mayBePageOnly(n) {
			continue
		}
		inputs := m.widgets(n)
		for _, in := range n.Inputs {
			if v := m.follow(s, in.Link, in.Type); v != nil {
				inputs[in.Name] = v
			}
		}
		m.out[s.prefix+string(n.ID)] = Node{n.Type, inputs}
	}
}

func (g *graph) node(i id) *node {
	if at := slices.IndexFunc(g.Nodes, func(n node) bool { return n.ID == i }); at >= 0 {
		return &g.Nodes[at]
	}
	return nil
}

// follow is what comes over a wire: [node, slot], a value, or nil.
func (m *maker) follow(s *scope, wire, kind id) json.RawMessage {
	at := slices.IndexFunc(s.Links, func(l link) bool { return l.ID == wire })
	if m.fuel--; wire == "" || at < 0 || m.fuel <= 0 {
		return nil
	}
	l := s.Links[at]
	from, out := s.node(l.From), l.FromSlot.index()
	switch {
	case l.From == inlet && s.outer != nil && out < len(s.Inputs):
		m.fuel -= s.as.weight()
		return m.given(s, s.Inputs[out].Name, kind)
	case from == nil || from.Mode == muted:
		return nil
	case from.Type == "PrimitiveNode":
		m.fuel -= from.weight()
		return append(from.list(), nil)[0]
	case from.Mode == bypassed || passesThrough(from.Type):
		return m.follow(s, from.through(out, kind), kind)
	case setterOf(from.Type) != "":
		if where, set := m.setter(s, from); set != nil {
			return m.follow(where, set.through(0, kind), kind)
		}
		return nil
	case PageOnly(from.Type):
		return nil
	}
	inside := m.into(s, from)
	if inside == nil {
		return rawjson.Encode([]any{s.prefix + string(from.ID), out})
	}
	for _, l := range inside.Links {
		if l.To == outlet && l.ToSlot.index() == out {
			return m.follow(inside, l.ID, kind)
		}
	}
	return nil
}

// through is the wire that a node passes on which does not run: that opposite the output if it fits, else
// the first that does.
func (n *node) through(out int, kind id) id {
	fits := func(in slot) bool { return in.Type == kind || in.Type == "*" || kind == "*" || passesThrough(n.Type) }
	if out < len(n.Inputs) && fits(n.Inputs[out]) {
		return n.Inputs[out].Link
	}
	if i := slices.IndexFunc(n.Inputs, fits); i >= 0 {
		return n.Inputs[i].Link
	}
	return ""
}

// given is what a subgraph gets at one of its inputs; nil leaves the values inside it.
func (m *maker) given(s *scope, name string, kind id) json.RawMessage {
	for _, in := range s.as.Inputs {
		if in.Name != name {
			continue
		}
		if v := m.follow(s.outer, in.Link, kind); v != nil {
			return v
		}
	}
	if v := s.as.sentValues(s.graph)[name]; v != nil {
		return v
	}
	for _, l := range s.Links { // the first widget inside stands for all that hang on this input
		to, from := s.node(l.To), l.FromSlot.index()
		if l.From != inlet || from >= len(s.Inputs) || s.Inputs[from].Name != name || to == nil || l.ToSlot.index() >= len(to.Inputs) {
			continue
		}
		if v := m.widgets(to)[to.Inputs[l.ToSlot.index()].Name]; v != nil {
			return v
		}
	}
	return nil
}
