// Package saved makes the prompt of a workflow as a page saves it, as the page's Run button would: through
// subgraphs, reroutes and bypassed nodes, with each value at its input. It is held against the stock
// frontend's own prompts of ComfyUI's templates (make verdicts). It refuses to run scripts: what a pack's
// own widget would send, it cannot know.
//
// ExactPrompt declines a workflow unless the result is certain, and WithValues edits one. The package
// also lists what a workflow uses (Outline), names the values of subgraph nodes (Layout), and repairs those
// that frontends misread (Repair).
package saved

import (
	"bytes"
	"cmp"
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

	knownFields []field      // cached by fields
	linked      map[id]bool  // cached by mayBePageOnly
	linksByID   map[id]*link // cached by link
	nodesByID   map[id]*node // cached by node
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
		Replaces     json.RawMessage `json:"Run widget replace on values"`
	}

	index int // in document.all
}

func (n *node) disabled() bool { return n.Mode == muted || n.Mode == bypassed }

type slot struct {
	Name   string
	Type   id
	Link   id
	Label  id
	Widget json.RawMessage // set if the input is a widget
	Links  []id            `json:"linkIds"` // of a subgraph's input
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
	Meta   map[string]string          `json:"_meta,omitempty"` // ExactPrompt sets its "title"
}

// placement is a node of a prompt with its origin in the workflow.
type placement struct {
	id    string
	scope *scope
	node  *node
}

type maker struct {
	info      *workflow.ObjectInfo
	subgraphs map[string]*graph
	out       map[string]Node
	placed    []placement // the nodes of out
	fuel      int         // a file may have loops
	err       error       // the first node whose values could not be read
}

var errLoop = errors.New("the workflow has a loop, or is too large")

// document is a parsed workflow.
type document struct {
	graph
	subgraphs map[string]*graph
	graphs    []*graph // the top, then the subgraphs in the order of the file
	all       []*node  // their nodes, in the same order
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
	doc.graphs = []*graph{&doc.graph}
	for _, g := range top.Definitions.Subgraphs {
		doc.subgraphs[string(bytes.Trim(g.ID, `"`))] = &g
		doc.graphs = append(doc.graphs, &g)
	}
	for _, g := range doc.graphs {
		for i := range g.Nodes {
			g.Nodes[i].index = len(doc.all)
			doc.all = append(doc.all, &g.Nodes[i])
		}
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
	m, err := convert(doc, info)
	if err != nil {
		return nil, err
	}
	return m.out, nil
}

func convert(doc *document, info *workflow.ObjectInfo) (*maker, error) {
	m := newMaker(doc, info)
	if m.walk(&scope{graph: &doc.graph}); m.fuel <= 0 {
		return nil, errLoop
	}
	return m, m.err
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
				if !isSet(v) && m.isFile(n, in.Name) { // from a primitive node
					v = json.RawMessage(emptyFile)
				}
				inputs[in.Name] = v
			}
		}
		m.out[s.prefix+string(n.ID)] = Node{Class: n.Type, Inputs: inputs}
		m.placed = append(m.placed, placement{s.prefix + string(n.ID), s, n})
	}
}

func (g *graph) node(i id) *node {
	if g.nodesByID == nil {
		g.nodesByID = map[id]*node{}
		for at := len(g.Nodes) - 1; at >= 0; at-- { // the first with an id wins
			g.nodesByID[g.Nodes[at].ID] = &g.Nodes[at]
		}
	}
	return g.nodesByID[i]
}

// link returns the link with this id, or nil.
func (g *graph) link(wire id) *link {
	if wire == "" {
		return nil
	}
	if g.linksByID == nil {
		g.linksByID = map[id]*link{}
		for i := range slices.Backward(g.Links) {
			g.linksByID[g.Links[i].ID] = &g.Links[i]
		}
	}
	return g.linksByID[wire]
}

// follow is what comes over a wire: [node, slot], a value, or nil.
func (m *maker) follow(s *scope, wire, kind id) json.RawMessage {
	l := s.link(wire)
	if m.fuel--; l == nil || m.fuel <= 0 {
		return nil
	}
	from, out := s.node(l.From), l.FromSlot.index()
	switch {
	case l.From == inlet && s.outer != nil && out < len(s.Inputs):
		m.fuel -= s.as.weight()
		return m.given(s, s.Inputs[out], kind)
	case from == nil || from.Mode == muted:
		return nil
	case from.Type == "PrimitiveNode":
		m.fuel -= from.weight()
		return append(from.list(), nil)[0]
	case passesThrough(from.Type):
		return m.follow(s, from.firstLink(), kind)
	case from.Mode == bypassed:
		in := m.bypass(from, out, kind)
		return m.follow(s, in.Link, in.Type)
	case setterOf(from.Type) != "":
		if where, set := m.setter(s, from); set != nil {
			return m.follow(where, set.firstLink(), kind)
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

func (n *node) firstLink() id {
	if len(n.Inputs) == 0 {
		return ""
	}
	return n.Inputs[0].Link
}

// given is what a subgraph gets at one of its inputs; nil leaves the values inside it.
func (m *maker) given(s *scope, input slot, kind id) json.RawMessage {
	if wire := s.as.input(input.Name).Link; s.outer.link(wire) != nil {
		return m.follow(s.outer, wire, cmp.Or(input.Type, kind))
	}
	return m.fieldValue(s.as, s.graph, input.Name)
}

// fieldValue returns the value that a subgraph node shows for an input of its subgraph g, or nil. Without a stored
// value, it shows that of the first widget that the input feeds.
func (m *maker) fieldValue(n *node, g *graph, name string) json.RawMessage {
	if v := n.sentValues(g)[name]; v != nil {
		return v
	}
	if m.storesEmptyFile(n, g, name) {
		return json.RawMessage(emptyFile)
	}
	m.fuel -= (len(g.Nodes) + len(g.Links)) / 100
	for _, fed := range g.fedBy(name) {
		if m.fuel--; m.fuel <= 0 {
			break
		}
		v := m.widgets(fed.node)[fed.input.Name]
		if inner := m.subgraphs[fed.node.Type]; inner != nil {
			m.fuel -= 10 // bounds the depth
			v = m.fieldValue(fed.node, inner, fed.input.Name)
		}
		if v != nil {
			return v
		}
	}
	return nil
}

// nodeInput is an input with its node.
type nodeInput struct {
	node  *node
	input slot
}

// fedBy lists the inputs that a subgraph's input is linked to, in the order in which they were linked.
func (g *graph) fedBy(name string) (out []nodeInput) {
	at := slices.IndexFunc(g.Inputs, func(in slot) bool { return in.Name == name })
	for i := range g.Nodes {
		for _, in := range g.Nodes[i].Inputs {
			if l := g.link(in.Link); l != nil && l.From == inlet && l.FromSlot.index() == at {
				out = append(out, nodeInput{&g.Nodes[i], in})
			}
		}
	}
	if len(out) > 1 {
		order := map[id]int{}
		for i, wire := range g.Inputs[at].Links {
			order[wire] = i
		}
		slices.SortStableFunc(out, func(a, b nodeInput) int { return order[a.input.Link] - order[b.input.Link] })
	}
	return out
}
