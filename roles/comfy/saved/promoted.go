package saved

import (
	"encoding/json"
	"slices"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// A subgraph node has a field for each subgraph input that feeds a widget. Frontends have stored the values of
// these fields in three ways:
//
//   - widgets_values in the order of the subgraph's inputs. Every frontend reads this correctly.
//   - widgets_values in the order of properties.proxyWidgets, where ["-1", name] stands for such a field and
//     [node id, name] for a widget of an inner node. Frontend 1.37 writes this.
//   - properties.proxyWidgetErrorQuarantine, into which 1.58 and later copy each ["-1", name] entry with its
//     value. That copy is never updated, and overrides widgets_values whenever the workflow is opened.

// ownField is the node id of a proxyWidgets entry that names a field of the subgraph node itself.
const ownField = "-1"

// placeholder names a proxyWidgets entry that every frontend ignores. See repairNode.
const placeholder = "(unused)"

// proxyList is properties.proxyWidgets.
type proxyList [][]id

// UnmarshalJSON also accepts the list inside a string. Like the frontend, it ignores anything else.
func (p *proxyList) UnmarshalJSON(raw []byte) error {
	if text, ok := rawjson.Text(raw); ok {
		raw = []byte(text)
	}
	var list [][]id
	if json.Unmarshal(raw, &list) == nil {
		*p = list
	}
	return nil
}

// fieldOf returns the field that a proxyWidgets entry names, or "" if it names an inner node's widget.
func fieldOf(entry []id) string {
	if len(entry) > 1 && entry[0] == ownField {
		return string(entry[1])
	}
	return ""
}

// quarantined is an entry of properties.proxyWidgetErrorQuarantine.
type quarantined struct {
	field string
	value json.RawMessage
	raw   json.RawMessage
}

func (n *node) quarantine() []quarantined {
	var list []json.RawMessage
	if json.Unmarshal(n.Properties.Quarantine, &list) != nil {
		return nil
	}
	out := make([]quarantined, len(list))
	for i, raw := range list {
		var entry struct {
			OriginalEntry []id
			HostValue     json.RawMessage
		}
		if json.Unmarshal(raw, &entry) == nil {
			out[i].field, out[i].value = fieldOf(entry.OriginalEntry), entry.HostValue
		}
		out[i].raw = raw
	}
	return out
}

// field is a subgraph input that feeds a widget.
type field struct {
	slot
	target *node  // the first node that it feeds, nil if unknown
	input  string // of target
}

// fields lists a subgraph's fields in the order of its inputs. A workflow that was not written by a frontend
// may not mark any widget input; then the inputs' types decide.
func (g *graph) fields() []field {
	if g.knownFields != nil {
		return g.knownFields
	}
	inputOf := map[id]int{}
	for _, l := range g.Links {
		if l.From == inlet {
			inputOf[l.ID] = l.FromSlot.index()
		}
	}
	targets, marked := map[int]nodeInput{}, false
	for i := range g.Nodes {
		for _, in := range g.Nodes[i].Inputs {
			if !isSet(in.Widget) {
				continue
			}
			marked = true
			if input, ok := inputOf[in.Link]; ok && targets[input].node == nil {
				targets[input] = nodeInput{&g.Nodes[i], in}
			}
		}
	}
	g.knownFields = []field{}
	for i, in := range g.Inputs {
		if targets[i].node != nil || !marked && isWidget(string(in.Type)) {
			g.knownFields = append(g.knownFields, field{in, targets[i].node, targets[i].input.Name})
		}
	}
	return g.knownFields
}

func isSet(value json.RawMessage) bool { return len(value) > 0 && !rawjson.IsNull(value) }

// proxyOrder reports whether a subgraph node's values are in the order of its proxyWidgets.
func (n *node) proxyOrder() bool {
	proxies := n.Properties.ProxyWidgets
	return len(proxies) > 0 && fieldOf(proxies[0]) != placeholder
}

// valueNames returns the field of each of a subgraph node's widgets_values, "" for a value that is no field's.
// g is its subgraph.
func (n *node) valueNames(g *graph) (names []string) {
	if n.proxyOrder() {
		for _, entry := range n.Properties.ProxyWidgets {
			names = append(names, fieldOf(entry))
		}
		return names
	}
	for _, f := range g.fields() {
		names = append(names, f.Name)
	}
	return names
}

// storedValues returns a subgraph node's widgets_values by field name. g is its subgraph.
func (n *node) storedValues(g *graph) map[string]json.RawMessage {
	names := n.valueNames(g)
	out := map[string]json.RawMessage{}
	for i, value := range n.list() {
		if i < len(names) && names[i] != "" && isSet(value) {
			out[names[i]] = value
		}
	}
	return out
}

// sentValues returns the values that Run sends for a subgraph node's fields once the workflow has been opened.
func (n *node) sentValues(g *graph) map[string]json.RawMessage {
	out := n.storedValues(g)
	for _, q := range slices.Backward(n.quarantine()) { // the first entry of a name wins
		if q.field != "" && isSet(q.value) {
			out[q.field] = q.value
		}
	}
	return out
}
