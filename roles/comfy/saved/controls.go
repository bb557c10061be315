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
	// promoted by frontend 1.37.
	Node, Widget string
	Label        string   // its label in the workflow, or ""
	Title        string   // its node's title, or ""
	NodeName     string   // its node's title, subgraph name or type
	Sockets      []string // the labels or names of the top-level inputs that its node feeds
	Targets      []Target // never empty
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
	sockets := doc.sockets()
	add := func(n *node, widget string, targets ...Target) json.RawMessage {
		c := Control{Node: string(n.ID), Widget: widget, Title: string(n.Title), NodeName: cmp.Or(string(n.Title), n.Type), Sockets: sockets[n.ID], Targets: targets}
		c.Label = string(n.input(widget).Label)
		all = append(all, c)
		return rawjson.Quote(controlMarker + strconv.Itoa(len(all)-1))
	}
	m := newMaker(doc, info)
	for i := range doc.Nodes {
		n := &doc.Nodes[i]
		switch g := doc.subgraphs[n.Type]; {
		case n.disabled() || m.fuel <= 0:
		case n.Type == "PrimitiveNode":
			n.Values = rawjson.List([]json.RawMessage{add(n, "value")})
		case g != nil:
			m.fuel -= len(g.fields()) + len(n.Properties.ProxyWidgets)
			var markers []json.RawMessage
			for _, f := range g.fields() {
				markers = append(markers, add(n, f.Name))
				c := &all[len(all)-1]
				c.Label, c.NodeName = cmp.Or(c.Label, string(f.Label)), string(cmp.Or(n.Title, g.Name))
			}
			for _, entry := range n.Properties.ProxyWidgets {
				// App Mode looks for the id among the top-level nodes first.
				if len(entry) < 2 || doc.node(entry[0]) != nil {
					continue
				}
				if inner, widget := g.node(entry[0]), string(entry[1]); inner != nil && inner.input(widget).Link == "" {
					add(inner, widget, Target{string(n.ID + ":" + inner.ID), widget})
				}
			}
			n.Values, n.Properties.ProxyWidgets, n.Properties.Quarantine = rawjson.List(markers), nil, nil
		default:
			for _, widget := range slices.Sorted(maps.Keys(m.widgets(n))) {
				if n.input(widget).Link == "" {
					add(n, widget, Target{string(n.ID), widget})
				}
			}
		}
	}
	if m.walk(&scope{graph: &doc.graph}); m.fuel <= 0 {
		return nil, errLoop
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
	return slices.DeleteFunc(all, func(c Control) bool {
		return len(c.Targets) == 0 || m.out[c.Targets[0].Node].Inputs[c.Targets[0].Input] == nil
	}), nil
}

// input returns the saved input of this name, or the zero value.
func (n *node) input(name string) slot {
	if at := slices.IndexFunc(n.Inputs, func(in slot) bool { return in.Name == name }); at >= 0 {
		return n.Inputs[at]
	}
	return slot{}
}

// sockets returns, for each node, the labels or names of the inputs that it feeds.
func (g *graph) sockets() map[id][]string {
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
	byNode := map[id][]Label{}
	for _, l := range labels {
		byNode[id(l.Node)] = append(byNode[id(l.Node)], l)
	}
	var edits []rawjson.Edit
	for _, at := range nodeSpans(raw) { // top-level nodes come first
		var n node
		if json.Unmarshal(raw[at.Start:at.End], &n) != nil || byNode[n.ID] == nil {
			continue
		}
		own := byNode[n.ID]
		delete(byNode, n.ID)
		var members rawjson.Object
		var stored struct{ Inputs []rawjson.Object }
		if PageOnly(n.Type) || json.Unmarshal(raw[at.Start:at.End], &members) != nil || json.Unmarshal(raw[at.Start:at.End], &stored) != nil {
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
		edits = append(edits, rawjson.Edit{Start: at.Start, End: at.End, Value: members.Bytes()})
	}
	return rawjson.Splice(raw, edits), unlabelled
}
