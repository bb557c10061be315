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
	"cmp"
	"encoding/json"
	"errors"
	"slices"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/internal/savedfile"
)

type (
	graph = savedfile.Graph
	node  = savedfile.Node
	slot  = savedfile.Slot
	field = savedfile.Field
	id    = savedfile.Scalar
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
type document struct{ *savedfile.Document }

func parse(raw []byte) (document, error) {
	doc, err := savedfile.Parse(raw)
	return document{doc}, err
}

func newMaker(doc document, info *workflow.ObjectInfo) *maker {
	return &maker{info: info, subgraphs: doc.Subgraphs, out: map[string]Node{}, fuel: 10 * workflow.MaxNodes}
}

// Prompt returns the nodes by their ids. Page-only nodes are left out. Any other class that info lacks has its
// wires and no values. A number field never gets other text than a number; see restoreNumbers.
func Prompt(raw []byte, info *workflow.ObjectInfo) (map[string]Node, error) {
	doc, err := parse(raw)
	if err != nil {
		return nil, err
	}
	m, err := convert(doc, info)
	if err != nil {
		return nil, err
	}
	for _, p := range m.placed {
		m.restoreNumbers(p)
	}
	return m.out, nil
}

func convert(doc document, info *workflow.ObjectInfo) (*maker, error) {
	m := newMaker(doc, info)
	if m.walk(&scope{graph: &doc.Graph}); m.fuel <= 0 {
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
		if m.fuel--; m.fuel <= 0 || n.Disabled() || PageOnly(n.Type) {
			continue
		}
		if inside := m.into(s, n); inside != nil {
			m.walk(inside)
			continue
		}
		if _, known := m.info.Class(n.Type); !known && mayBePageOnly(s.graph, n) {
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
		addCustomOptions(n, inputs)
		m.out[s.prefix+string(n.ID)] = Node{Class: n.Type, Inputs: inputs}
		m.placed = append(m.placed, placement{s.prefix + string(n.ID), s, n})
	}
}

// follow is what comes over a wire: [node, slot], a value, or nil.
func (m *maker) follow(s *scope, wire, kind id) json.RawMessage {
	l := s.Link(wire)
	if m.fuel--; l == nil || m.fuel <= 0 {
		return nil
	}
	from, out := s.Node(l.From), l.FromSlot.Index()
	switch {
	case l.From == savedfile.Inlet && s.outer != nil && out < len(s.Inputs):
		m.fuel -= weight(s.as)
		return m.given(s, s.Inputs[out], kind)
	case from == nil || from.Mode == savedfile.Muted:
		return nil
	case from.Type == "PrimitiveNode":
		m.fuel -= weight(from)
		return append(from.List(), nil)[0]
	case passesThrough(from.Type):
		return m.follow(s, firstLink(from), kind)
	case from.Mode == savedfile.Bypassed:
		in := m.bypass(from, out, kind)
		return m.follow(s, in.Link, in.Type)
	case setterOf(from.Type) != "":
		if where, set := m.setter(s, from); set != nil {
			return m.follow(where, firstLink(set), kind)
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
		if l.To == savedfile.Outlet && l.ToSlot.Index() == out {
			return m.follow(inside, l.ID, kind)
		}
	}
	return nil
}

func firstLink(n *node) id {
	if len(n.Inputs) == 0 {
		return ""
	}
	return n.Inputs[0].Link
}

// given is what a subgraph gets at one of its inputs; nil leaves the values inside it.
func (m *maker) given(s *scope, input slot, kind id) json.RawMessage {
	if wire := s.as.Input(input.Name).Link; s.outer.Link(wire) != nil {
		return m.follow(s.outer, wire, cmp.Or(input.Type, kind))
	}
	return m.fieldValue(s.as, s.graph, input.Name)
}

// fieldValue returns the value that a subgraph node shows for an input of its subgraph g, or nil. Without a stored
// value, it shows that of the first widget that the input feeds.
func (m *maker) fieldValue(n *node, g *graph, name string) json.RawMessage {
	if v := n.SentValues(g)[name]; v != nil {
		return v
	}
	if m.storesEmptyFile(n, g, name) {
		return json.RawMessage(emptyFile)
	}
	m.fuel -= (len(g.Nodes) + len(g.Links)) / 100
	for _, fed := range fedBy(g, name) {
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
func fedBy(g *graph, name string) (out []nodeInput) {
	at := slices.IndexFunc(g.Inputs, func(in slot) bool { return in.Name == name })
	for i := range g.Nodes {
		for _, in := range g.Nodes[i].Inputs {
			if l := g.Link(in.Link); l != nil && l.From == savedfile.Inlet && l.FromSlot.Index() == at {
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
