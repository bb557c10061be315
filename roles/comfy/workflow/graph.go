package workflow

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// MaxNodes is how many nodes a prompt may have. The largest workflows seen have
// some hundreds.
const MaxNodes = 10_000

// Graph is a prompt in API form: its nodes in the order of the document. It can
// be edited in place; all that was not set keeps its bytes.
type Graph struct {
	Nodes []*Node
	raw   []byte
	byID  map[string]*Node
}

// Node is one step of a Graph.
type Node struct {
	ID        string
	ClassType string // "" when the document has none
	Title     string // _meta.title
	Inputs    []Input

	start, end int
	room       int            // where an input can be put before the others; 0 = nowhere
	added      rawjson.Edit   // what was put there
	positions  map[string]int // of the inputs by name, if there are more than fewInputs
}

// Input is one named value of a Node, either a literal or a link.
type Input struct {
	Name string
	Raw  json.RawMessage // as it stands now
	Link *Link           // nil for a literal

	start, end int
	changed    bool
}

// Link is where a value comes from: an output slot of another node.
type Link struct {
	Node string
	Slot int
}

// ParseGraph reads the prompt of POST /prompt. It refuses what is not an object
// of objects, and ids or inputs that stand twice: Python would take the last
// one, another reader the first, and what was checked must be what runs.
func ParseGraph(raw json.RawMessage) (*Graph, error) {
	if err := rawjson.Check(raw); err != nil {
		return nil, fmt.Errorf("invalid workflow: %w", err)
	}
	spans, ok := rawjson.ObjectSpans(raw, 0)
	if !ok {
		return nil, rawjson.Malformed("invalid workflow: expected an object of nodes")
	}
	if len(spans) > MaxNodes {
		return nil, fmt.Errorf("workflow has too many nodes (%d): %w", len(spans), rawjson.ErrTooLarge)
	}
	g := &Graph{raw: raw, byID: make(map[string]*Node, len(spans))}
	for _, s := range spans {
		if _, twice := g.byID[s.Key]; twice {
			return nil, rawjson.Malformed("invalid workflow: node %q appears twice", s.Key)
		}
		n, err := parseNode(raw, s)
		if err != nil {
			return nil, err
		}
		g.Nodes = append(g.Nodes, n)
		g.byID[n.ID] = n
	}
	return g, nil
}

func parseNode(raw []byte, at rawjson.Span) (*Node, error) {
	fields, ok := rawjson.ObjectSpans(raw, at.Start)
	if !ok {
		return nil, rawjson.Malformed("invalid node %q: not an object", at.Key)
	}
	n := &Node{ID: at.Key, start: at.Start, end: at.End}
	seen := map[string]bool{}
	for _, f := range fields {
		if seen[f.Key] {
			return nil, rawjson.Malformed("invalid node %q: %q appears twice", n.ID, f.Key)
		}
		seen[f.Key] = true
		value := json.RawMessage(raw[f.Start:f.End])
		switch f.Key {
		case "class_type":
			n.ClassType, _ = rawjson.Text(value)
		case "_meta":
			n.Title = metaTitle(value)
		case "inputs":
			inputs, err := parseInputs(raw, f, n.ID)
			if err != nil {
				return nil, err
			}
			n.Inputs, n.room = inputs, f.Start+1
			n.indexInputs()
		}
	}
	return n, nil
}

func parseInputs(raw []byte, at rawjson.Span, node string) ([]Input, error) {
	spans, ok := rawjson.ObjectSpans(raw, at.Start)
	if !ok {
		return nil, rawjson.Malformed("invalid inputs in node %q: not an object", node)
	}
	inputs := make([]Input, 0, len(spans))
	seen := make(map[string]bool, len(spans))
	for _, s := range spans {
		if seen[s.Key] {
			return nil, rawjson.Malformed("invalid inputs in node %q: %q appears twice", node, s.Key)
		}
		seen[s.Key] = true
		value := json.RawMessage(raw[s.Start:s.End:s.End])
		inputs = append(inputs, Input{Name: s.Key, Raw: value, Link: ParseLink(value), start: s.Start, end: s.End})
	}
	return inputs, nil
}

func metaTitle(raw json.RawMessage) string {
	spans, _ := rawjson.ObjectSpans(raw, 0)
	if t, ok := rawjson.Find(spans, "title"); ok {
		title, _ := rawjson.Text(json.RawMessage(raw[t.Start:t.End]))
		return title
	}
	return ""
}

// ParseLink reads [node, slot]. It returns nil for anything else; ids are
// strings, a number in their place finds no node in ComfyUI either.
func ParseLink(raw json.RawMessage) *Link {
	if rawjson.Begins(raw) != '[' {
		return nil
	}
	parts, err := rawjson.ParseArray(raw)
	if err != nil || len(parts) != 2 {
		return nil
	}
	node, ok := rawjson.Text(parts[0])
	if !ok {
		return nil
	}
	slot, err := strconv.Atoi(string(parts[1]))
	if err != nil {
		if !strings.ContainsAny(string(parts[1][0]), "-0123456789tf") {
			return nil
		}
		slot = -1 // a number or a truth value: a server runs that node, and then finds no such slot
	}
	return &Link{Node: node, Slot: slot}
}

// Node returns the node called id.
func (g *Graph) Node(id string) (*Node, bool) {
	n, ok := g.byID[id]
	return n, ok
}

// Classes lists each class_type once, in the order of first use.
func (g *Graph) Classes() []string {
	var out []string
	seen := map[string]bool{}
	for _, n := range g.Nodes {
		if n.ClassType != "" && !seen[n.ClassType] {
			seen[n.ClassType] = true
			out = append(out, n.ClassType)
		}
	}
	return out
}

// HasInputs reports whether the document has inputs for the node, though there may be none in them.
func (n *Node) HasInputs() bool { return n.room > 0 }

// fewInputs are searched one by one. A participant can send any number, so more get an index.
const fewInputs = 64

func (n *Node) indexInputs() {
	if len(n.Inputs) > fewInputs {
		n.positions = make(map[string]int, len(n.Inputs))
		for i, in := range n.Inputs {
			n.positions[in.Name] = i
		}
	}
}

// position returns the index of the input called name, or -1.
func (n *Node) position(name string) int {
	if i, ok := n.positions[name]; ok && i < len(n.Inputs) && n.Inputs[i].Name == name { // A caller may have changed Inputs.
		return i
	}
	return slices.IndexFunc(n.Inputs, func(in Input) bool { return in.Name == name })
}

// Input returns the input called name.
func (n *Node) Input(name string) (Input, bool) {
	if i := n.position(name); i >= 0 {
		return n.Inputs[i], true
	}
	return Input{}, false
}

// Text returns the input called name when it is a literal string.
func (n *Node) Text(name string) (string, bool) {
	in, ok := n.Input(name)
	if !ok {
		return "", false
	}
	return rawjson.Text(in.Raw)
}

// SetInput replaces one existing value. raw must be JSON.
func (g *Graph) SetInput(node, input string, raw json.RawMessage) error {
	n, ok := g.byID[node]
	if !ok {
		return fmt.Errorf("could not set input %q of node %q: no such node", input, node)
	}
	if err := rawjson.Check(raw); err != nil {
		return fmt.Errorf("could not set input %q of node %q: %w", input, node, err)
	}
	if i := n.position(input); i >= 0 {
		in := &n.Inputs[i]
		in.Raw, in.Link, in.changed = raw, ParseLink(raw), true
		return nil
	}
	return fmt.Errorf("could not set input %q of node %q: no such input", input, node)
}

// AddText gives a node an input that its document does not have, or replaces it.
// There can be one of them a node.
func (g *Graph) AddText(node, input, value string) error {
	n, ok := g.byID[node]
	if !ok || n.room == 0 {
		return fmt.Errorf("could not add input %q to node %q: the node has no inputs", input, node)
	}
	if _, has := n.Input(input); has {
		return g.SetText(node, input, value)
	}
	raw := append(append(rawjson.Quote(input), ": "...), rawjson.Quote(value)...)
	if len(n.Inputs) > 0 {
		raw = append(raw, ", "...)
	}
	n.added = rawjson.Edit{Start: n.room, End: n.room, Value: raw}
	return nil
}

// SetText replaces one existing value by a string.
func (g *Graph) SetText(node, input, value string) error {
	return g.SetInput(node, input, rawjson.Quote(value))
}

// Bytes writes the prompt: the document as it was read, but for the values set
// since.
func (g *Graph) Bytes() json.RawMessage {
	var edits []rawjson.Edit
	for _, n := range g.Nodes {
		if n.added.Value != nil {
			edits = append(edits, n.added)
		}
		for _, in := range n.Inputs {
			if in.changed {
				edits = append(edits, rawjson.Edit{Start: in.start, End: in.end, Value: in.Raw})
			}
		}
	}
	return rawjson.Splice(g.raw, edits)
}

// Strings calls fn for every string inside an input's literal value, however
// deep, and replaces it by what fn returns: pictures are named in plain strings,
// in lists wrapped in __value__ and in objects (LOAD_3D). Links are left alone.
func (g *Graph) Strings(fn func(n *Node, input, value string) (string, error)) error {
	for _, n := range g.Nodes {
		for i := range n.Inputs {
			in := &n.Inputs[i]
			if in.Link != nil {
				continue
			}
			raw, err := rawjson.RewriteStrings(in.Raw, func(s string) (string, error) { return fn(n, in.Name, s) })
			if err != nil {
				return fmt.Errorf("input %q of node %q: %w", in.Name, n.ID, err)
			}
			if raw != nil {
				in.Raw, in.changed = raw, true
			}
		}
	}
	return nil
}

// SplitAnnotation takes " [input]", " [output]" or " [temp]" off a file name.
// folder is "" when there was none.
func SplitAnnotation(name string) (base, folder string) {
	for _, f := range []string{"input", "output", "temp"} {
		if b, ok := strings.CutSuffix(name, " ["+f+"]"); ok {
			return b, f
		}
	}
	return name, ""
}
