package saved

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Control is a widget that can be edited without opening a subgraph. App Mode can show only these.
type Control struct {
	// Node and Widget identify it in extra.linearData. Node is inside a subgraph if the widget was
	// promoted by frontend 1.37. It is then "outer:inner" if an earlier node in the file has the same id.
	Node, Widget string
	Label        string   // its label in the workflow, or ""
	Title        string   // its node's title, or ""
	NodeName     string   // its node's title, subgraph name or type
	Sockets      []string // the labels or names of the top-level inputs that its node feeds
	Targets      []Target // never empty
	Choices      []string // set if the workflow lists them, and not the node's definition

	node int // its index in Document.All
}

// Target is an input in the result of Prompt.
type Target struct {
	Node  string `json:"node"`
	Input string `json:"input"`
}

// controlMarker starts a value that stands for a control. The control's index follows.
const controlMarker = "\x00control "

// Controls lists the enabled, unlinked controls of a workflow in the order of its nodes.
func Controls(raw []byte, info *workflow.ObjectInfo) ([]Control, error) {
	doc, err := parse(raw)
	if err != nil {
		return nil, err
	}
	if len(doc.Nodes) > workflow.MaxNodes {
		return nil, errLoop
	}
	// Subgraph fields and primitive nodes pass their values along links. Each value is replaced
	// with a marker, and the conversion shows where it arrives.
	var all []Control
	socketsOf, owners := sockets(&doc.Graph), doc.owners()
	promoted := map[*node][]int{} // the controls of inner nodes, which all uses of their subgraph share
	add := func(n *node, widget string, targets ...Target) json.RawMessage {
		c := Control{Node: string(n.ID), Widget: widget, Title: string(n.Title), NodeName: cmp.Or(string(n.Title), n.Type), Sockets: socketsOf[n.ID], Targets: targets, node: n.Index}
		c.Label = string(n.Input(widget).Label)
		all = append(all, c)
		return rawjson.Quote(controlMarker + strconv.Itoa(len(all)-1))
	}
	m := newMaker(doc, info)
	for i := range doc.Nodes {
		n := &doc.Nodes[i]
		switch g := doc.Subgraphs[n.Type]; {
		case n.Disabled() || m.fuel <= 0:
		case n.Type == "PrimitiveNode":
			n.Values = rawjson.List([]json.RawMessage{add(n, "value")})
		case g != nil:
			m.fuel -= len(g.Fields()) + len(n.Properties.ProxyWidgets)
			var markers []json.RawMessage
			for _, f := range g.Fields() {
				markers = append(markers, add(n, f.Name))
				c := &all[len(all)-1]
				c.Label, c.NodeName = cmp.Or(c.Label, string(f.Label)), string(cmp.Or(n.Title, g.Name))
			}
			for _, entry := range n.Properties.ProxyWidgets {
				if len(entry) < 2 {
					continue
				}
				inner, widget := g.Node(entry[0]), string(entry[1])
				if inner == nil || inner.Input(widget).Link != "" || slices.ContainsFunc(promoted[inner], func(i int) bool { return all[i].Widget == widget }) {
					continue
				}
				promoted[inner] = append(promoted[inner], len(all))
				add(inner, widget)
				if c := &all[len(all)-1]; owners[inner.ID] != inner {
					c.Node, c.Sockets = string(n.ID+":"+inner.ID), nil
				}
			}
			n.Values, n.Properties.ProxyWidgets, n.Properties.Quarantine = rawjson.List(markers), nil, nil
		default:
			for _, widget := range slices.Sorted(maps.Keys(m.widgets(n))) {
				if n.Input(widget).Link == "" {
					add(n, widget, Target{string(n.ID), widget})
				}
			}
		}
	}
	if m.walk(&scope{graph: &doc.Graph}); m.fuel <= 0 {
		return nil, errLoop
	}
	for _, p := range m.placed {
		for _, i := range promoted[p.node] {
			all[i].Targets = append(all[i].Targets, Target{p.id, all[i].Widget})
		}
	}
	for _, nodeID := range slices.Sorted(maps.Keys(m.out)) {
		inputs := m.out[nodeID].Inputs
		for _, input := range slices.Sorted(maps.Keys(inputs)) {
			text, _ := rawjson.Text(inputs[input])
			number, marked := strings.CutPrefix(text, controlMarker)
			if i, err := strconv.Atoi(number); marked && err == nil && i >= 0 && i < len(all) {
				all[i].Targets = append(all[i].Targets, Target{nodeID, input})
			}
		}
	}
	choices := map[string][]string{}
	for _, p := range m.placed {
		choices[p.id] = slices.DeleteFunc(customOptions(p.node), func(option string) bool { return option == "" })
	}
	for i, c := range all {
		if len(c.Targets) > 0 {
			all[i].Choices = choices[c.Targets[0].Node]
		}
	}
	return slices.DeleteFunc(all, func(c Control) bool {
		return len(c.Targets) == 0 || m.out[c.Targets[0].Node].Inputs[c.Targets[0].Input] == nil
	}), nil
}

// owners returns the first node with each id. A page gives the others new ids when it opens the workflow.
func (d document) owners() map[id]*node {
	out := map[id]*node{}
	for _, n := range slices.Backward(d.All) {
		out[n.ID] = n
	}
	return out
}

// locate returns the node that Control.Node names, or nil.
func (d document) locate(address string) *node {
	if at := slices.IndexFunc(d.All, func(n *node) bool { return string(n.ID) == address }); at >= 0 {
		return d.All[at]
	}
	outer, inner, _ := strings.Cut(address, ":")
	if n := d.Node(id(outer)); n != nil && d.Subgraphs[n.Type] != nil {
		return d.Subgraphs[n.Type].Node(id(inner))
	}
	return nil
}

// sockets returns, for each node, the labels or names of the inputs that it feeds.
func sockets(g *graph) map[id][]string {
	origins := map[id]id{}
	for _, l := range g.Links {
		origins[l.ID] = l.From
	}
	out := map[id][]string{}
	for _, n := range g.Nodes {
		for _, in := range n.Inputs {
			if from := origins[in.Link]; from != "" {
				out[from] = append(out[from], cmp.Or(string(in.Label), in.Name))
			}
		}
	}
	return out
}

// Label is a new label for a Control.
type Label struct {
	Node, Widget, Text string
	Type               string // of the input, such as INT
}

// Relabel sets the labels that the canvas and App Mode show for widgets. The frontend stores a label on
// the widget's input, so an input that wasn't saved is appended. unlabelled lists those that can't
// have one. raw must be a valid workflow.
func Relabel(raw []byte, labels []Label) (relabelled []byte, unlabelled []Label) {
	doc, err := parse(raw)
	if err != nil {
		return raw, labels
	}
	byNode := map[*node][]Label{}
	for _, l := range labels {
		n := doc.locate(l.Node)
		byNode[n] = append(byNode[n], l)
	}
	var edits []rawjson.Edit
	for _, n := range doc.All {
		own := byNode[n]
		if own == nil {
			continue
		}
		var members rawjson.Object
		var stored struct{ Inputs []rawjson.Object }
		if PageOnly(n.Type) || json.Unmarshal(raw[n.Start:n.End], &members) != nil || json.Unmarshal(raw[n.Start:n.End], &stored) != nil {
			unlabelled = append(unlabelled, own...)
			continue
		}
		inputs := stored.Inputs
		for _, l := range own {
			i := slices.IndexFunc(inputs, func(in rawjson.Object) bool { return in.Text("name") == l.Widget })
			if i < 0 {
				i, inputs = len(inputs), append(inputs, rawjson.Object{
					{Key: "name", Value: rawjson.Quote(l.Widget)},
					{Key: "type", Value: rawjson.Quote(l.Type)},
					{Key: "widget", Value: rawjson.Encode(map[string]string{"name": l.Widget})},
					{Key: "link", Value: json.RawMessage("null")},
				})
			}
			inputs[i].Set("label", rawjson.Quote(l.Text))
		}
		members.Set("inputs", rawjson.Encode(inputs))
		edits = append(edits, rawjson.Edit{Start: n.Start, End: n.End, Value: members.Bytes()})
	}
	return rawjson.Splice(raw, edits), unlabelled
}
