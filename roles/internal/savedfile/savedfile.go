// Package savedfile parses a workflow in the format that ComfyUI's frontend saves. It is the only reader of that
// format's nodes, links and subgraphs.
package savedfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/written"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// Document is a parsed workflow. It caches its lookups, so it is not safe for concurrent use.
type Document struct {
	Graph
	Definitions struct{ Subgraphs []Graph }
	Extra       json.RawMessage
	Models      json.RawMessage
	MinVersion  Scalar `json:"minComfyUIVersion"`

	Subgraphs map[string]*Graph `json:"-"` // by ID
	Graphs    []*Graph          `json:"-"` // the top level, then the subgraphs in the order of the file
	All       []*Node           `json:"-"` // their nodes, in the same order
}

// Graph is the top level of a workflow, or the definition of a subgraph.
type Graph struct {
	ID     Scalar
	Nodes  []Node
	Links  []Link
	Inputs []Slot // of a subgraph
	Name   Scalar

	knownFields []Field          // cached by Fields
	linked      map[Scalar]bool  // cached by IsLinked
	linksByID   map[Scalar]*Link // cached by Link
	nodesByID   map[Scalar]*Node // cached by Node
}

// Node is a node of a graph.
type Node struct {
	ID          Scalar
	Type        string
	Title       Scalar
	Mode        float64 // a script may write 0.0
	Inputs      []Slot
	Outputs     []Slot
	Values      json.RawMessage `json:"widgets_values"`
	NamedValues json.RawMessage `json:"widgets_values_named"`
	Properties  struct {
		ProxyWidgets ProxyList
		Quarantine   json.RawMessage `json:"proxyWidgetErrorQuarantine"`
		ServerClass  json.RawMessage `json:"Node name for S&R"`
		Models       json.RawMessage
		Replaces     json.RawMessage `json:"Run widget replace on values"`
		Pack         Scalar          `json:"cnr_id"`
		Repository   Scalar          `json:"aux_id"`
		Version      Scalar          `json:"ver"`
		Optional     Scalar          `json:"workshop_optional"` // "true" on a loader that saved.WithLoaders added
	}

	Index      int `json:"-"` // in Document.All
	Start, End int `json:"-"` // its byte offsets in the file
}

// Slot is an input or output of a node, or an input of a subgraph.
type Slot struct {
	Name   string
	Type   Scalar
	Link   Scalar
	Label  Scalar
	Shape  Scalar
	Widget json.RawMessage // set if the input is a widget
	Links  []Scalar        `json:"linkIds"` // of a subgraph's input
}

// Link connects an output to an input.
type Link struct {
	ID       Scalar
	From     Scalar `json:"origin_id"`
	FromSlot Scalar `json:"origin_slot"`
	To       Scalar `json:"target_id"`
	ToSlot   Scalar `json:"target_slot"`
}

// The ends of a subgraph as its links name them, and the modes of nodes that do not run.
const (
	Inlet    = "-10"
	Outlet   = "-20"
	Muted    = 2
	Bypassed = 4
)

// Scalar is a value that may be saved as a number or a string. It is "" for null, and the JSON of any other value.
type Scalar string

// UnmarshalJSON accepts any value. As in a browser, 12.0 is the same as 12.
func (s *Scalar) UnmarshalJSON(raw []byte) error {
	if text, ok := rawjson.Text(raw); ok {
		*s = Scalar(text)
	} else if n, err := strconv.ParseFloat(string(raw), 64); err == nil && math.Abs(n) < 1<<53 && n == math.Trunc(n) {
		*s = Scalar(strconv.FormatInt(int64(n), 10))
	} else if !rawjson.IsNull(raw) {
		*s = Scalar(raw)
	}
	return nil
}

// Index returns the slot number that s holds, or 0 if it holds none.
func (s Scalar) Index() int {
	n, _ := strconv.Atoi(string(s))
	return max(0, n)
}

// UnmarshalJSON reads a list, which the top level saves, or an object, which subgraphs save.
func (l *Link) UnmarshalJSON(raw []byte) error {
	type plain Link
	var list [5]Scalar
	if json.Unmarshal(raw, &list) == nil {
		*l = Link{list[0], list[1], list[2], list[3], list[4]}
	} else {
		_ = json.Unmarshal(raw, (*plain)(l)) // Anything else links nothing. An error would end the whole parse.
	}
	return nil
}

// Parse reads a workflow. The document is never nil: if a member has the wrong type, Parse skips it, reads
// the rest and also returns an error.
func Parse(raw []byte) (*Document, error) {
	d := &Document{Subgraphs: map[string]*Graph{}}
	err := json.Unmarshal(raw, d)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		wrong.Field = strings.ToLower(strings.TrimPrefix(wrong.Field, "Graph.")) // as the file spells it
	}
	if err != nil {
		err = fmt.Errorf("could not read the workflow: %s", cluster.MessageOf(written.JSONError(raw, err)))
	}
	d.Graphs = []*Graph{&d.Graph}
	for i := range d.Definitions.Subgraphs {
		g := &d.Definitions.Subgraphs[i]
		d.Subgraphs[string(g.ID)], d.Graphs = g, append(d.Graphs, g)
	}
	for _, g := range d.Graphs {
		for i := range g.Nodes {
			d.All = append(d.All, &g.Nodes[i])
		}
	}
	if len(d.All) == 0 { // raw may not be JSON
		return d, err
	}
	spans := nodeSpans(raw)
	if len(spans) != len(d.All) { // Unlike a browser, encoding/json also accepts "Nodes".
		return &Document{}, errors.New("could not read the workflow: its list of nodes is misspelt or repeated")
	}
	for i, n := range d.All {
		n.Index, n.Start, n.End = i, spans[i].Start, spans[i].End
	}
	return d, err
}

// nodeSpans locates the nodes of a valid workflow, including those in subgraph definitions.
func nodeSpans(raw []byte) []rawjson.Span {
	member := func(at int, key string) int {
		members, _ := rawjson.ObjectSpans(raw, at)
		if found, ok := rawjson.Find(members, key); ok {
			return found.Start
		}
		return len(raw)
	}
	nodes, _ := rawjson.ArraySpans(raw, member(0, "nodes"))
	subgraphs, _ := rawjson.ArraySpans(raw, member(member(0, "definitions"), "subgraphs"))
	for _, g := range subgraphs {
		inner, _ := rawjson.ArraySpans(raw, member(g.Start, "nodes"))
		nodes = append(nodes, inner...)
	}
	return nodes
}

// WorkflowID returns a workflow's ID without decoding its nodes, or "" unless that ID is a string.
func WorkflowID(raw []byte) string {
	var head struct{ ID string }
	_ = json.Unmarshal(raw, &head) // It stays empty.
	return head.ID
}

// Node returns the first node with this ID, or nil.
func (g *Graph) Node(id Scalar) *Node {
	if g.nodesByID == nil {
		g.nodesByID = map[Scalar]*Node{}
		for i := range slices.Backward(g.Nodes) {
			g.nodesByID[g.Nodes[i].ID] = &g.Nodes[i]
		}
	}
	return g.nodesByID[id]
}

// Link returns the first link with this ID, or nil.
func (g *Graph) Link(id Scalar) *Link {
	if id == "" {
		return nil
	}
	if g.linksByID == nil {
		g.linksByID = map[Scalar]*Link{}
		for i := range slices.Backward(g.Links) {
			g.linksByID[g.Links[i].ID] = &g.Links[i]
		}
	}
	return g.linksByID[id]
}

// IsLinked reports whether any link starts or ends at a node.
func (g *Graph) IsLinked(n *Node) bool {
	if g.linked == nil {
		g.linked = map[Scalar]bool{}
		for _, l := range g.Links {
			g.linked[l.From], g.linked[l.To] = true, true
		}
	}
	return g.linked[n.ID]
}

// Disabled reports whether the node is muted or bypassed.
func (n *Node) Disabled() bool { return n.Mode == Muted || n.Mode == Bypassed }

// Input returns the saved input of this name, or the zero value.
func (n *Node) Input(name string) Slot {
	if at := slices.IndexFunc(n.Inputs, func(in Slot) bool { return in.Name == name }); at >= 0 {
		return n.Inputs[at]
	}
	return Slot{}
}

// List returns the node's widget values, or nil if it saves them as an object.
func (n *Node) List() (values []json.RawMessage) {
	_ = json.Unmarshal(n.Values, &values) // an object, or none
	return values
}

// IsControl reports whether a widget value says what happens to the number before it after each run.
func IsControl(v json.RawMessage) bool {
	return slices.Contains([]string{`"fixed"`, `"increment"`, `"decrement"`, `"randomize"`}, string(v))
}
