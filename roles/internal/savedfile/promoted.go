package savedfile

import (
	"encoding/json"
	"slices"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// A subgraph node has a field for each subgraph input that feeds a widget. Frontends have stored the values of
// these fields in three ways:
//
//   - widgets_values in the order of the subgraph's inputs. Every frontend reads this correctly.
//   - widgets_values in the order of properties.proxyWidgets, where ["-1", name] stands for such a field and
//     [node id, name] for a widget of an inner node. Frontend 1.37 writes this.
//   - properties.proxyWidgetErrorQuarantine, into which 1.58 and later copy each ["-1", name] entry with its
//     value. That copy is never updated, and overrides widgets_values whenever the workflow is opened.

// OwnField is the node id of a proxyWidgets entry that names a field of the subgraph node itself.
const OwnField = "-1"

// Placeholder names a proxyWidgets entry that every frontend ignores. saved.Repair writes it.
const Placeholder = "(unused)"

// ProxyList is properties.proxyWidgets.
type ProxyList [][]Scalar

// UnmarshalJSON also accepts the list inside a string. Like the frontend, it ignores anything else.
func (p *ProxyList) UnmarshalJSON(raw []byte) error {
	if text, ok := rawjson.Text(raw); ok {
		raw = []byte(text)
	}
	var list [][]Scalar
	if json.Unmarshal(raw, &list) == nil {
		*p = list
	}
	return nil
}

// FieldOf returns the field that a proxyWidgets entry names, or "" if it names an inner node's widget.
func FieldOf(entry []Scalar) string {
	if len(entry) > 1 && entry[0] == OwnField {
		return string(entry[1])
	}
	return ""
}

// Quarantined is an entry of properties.proxyWidgetErrorQuarantine.
type Quarantined struct {
	Field string
	Value json.RawMessage
	Raw   json.RawMessage
}

// Quarantine returns the entries of the node's quarantine list.
func (n *Node) Quarantine() []Quarantined {
	var list []json.RawMessage
	if json.Unmarshal(n.Properties.Quarantine, &list) != nil {
		return nil
	}
	out := make([]Quarantined, len(list))
	for i, raw := range list {
		var entry struct {
			OriginalEntry []Scalar
			HostValue     json.RawMessage
		}
		if json.Unmarshal(raw, &entry) == nil {
			out[i].Field, out[i].Value = FieldOf(entry.OriginalEntry), entry.HostValue
		}
		out[i].Raw = raw
	}
	return out
}

// Field is a subgraph input that feeds a widget.
type Field struct {
	Slot
	Target      *Node // the first node that it feeds, nil if unknown
	TargetInput string
}

// Fields lists a subgraph's fields in the order of its inputs. A workflow that was not written by a frontend
// may not mark any widget input; then the inputs' types decide.
func (g *Graph) Fields() []Field {
	if g.knownFields != nil {
		return g.knownFields
	}
	inputOf := map[Scalar]int{}
	for _, l := range g.Links {
		if l.From == Inlet {
			inputOf[l.ID] = l.FromSlot.Index()
		}
	}
	targets, marked := map[int]Field{}, false
	for i := range g.Nodes {
		for _, in := range g.Nodes[i].Inputs {
			if rawjson.IsNull(in.Widget) {
				continue
			}
			marked = true
			if input, ok := inputOf[in.Link]; ok && targets[input].Target == nil {
				targets[input] = Field{Target: &g.Nodes[i], TargetInput: in.Name}
			}
		}
	}
	g.knownFields = []Field{}
	for i, in := range g.Inputs {
		if targets[i].Target != nil || !marked && IsWidget(string(in.Type)) {
			g.knownFields = append(g.knownFields, Field{in, targets[i].Target, targets[i].TargetInput})
		}
	}
	return g.knownFields
}

// IsWidget reports whether the frontend shows a widget for an input of this type.
func IsWidget(kind string) bool {
	return slices.Contains([]string{"INT", "FLOAT", "STRING", "BOOLEAN", workflow.TypeCombo, "COMFY_DYNAMICCOMBO_V3", "COLOR"}, kind)
}

// ProxyOrder reports whether a subgraph node's values are in the order of its proxyWidgets.
func (n *Node) ProxyOrder() bool {
	proxies := n.Properties.ProxyWidgets
	return len(proxies) > 0 && FieldOf(proxies[0]) != Placeholder
}

// ValueNames returns the field of each of a subgraph node's widgets_values, "" for a value that is no field's.
// g is its subgraph.
func (n *Node) ValueNames(g *Graph) (names []string) {
	if n.ProxyOrder() {
		for _, entry := range n.Properties.ProxyWidgets {
			names = append(names, FieldOf(entry))
		}
		return names
	}
	for _, f := range g.Fields() {
		names = append(names, f.Name)
	}
	return names
}

// StoredValues returns a subgraph node's widgets_values by field name. g is its subgraph.
func (n *Node) StoredValues(g *Graph) map[string]json.RawMessage {
	names := n.ValueNames(g)
	out := map[string]json.RawMessage{}
	for i, value := range n.List() {
		if i < len(names) && names[i] != "" && !rawjson.IsNull(value) {
			out[names[i]] = value
		}
	}
	return out
}

// SentValues returns the values that Run sends for a subgraph node's fields once the workflow has been opened.
func (n *Node) SentValues(g *Graph) map[string]json.RawMessage {
	out := n.StoredValues(g)
	for _, q := range slices.Backward(n.Quarantine()) { // the first entry of a name wins
		if q.Field != "" && !rawjson.IsNull(q.Value) {
			out[q.Field] = q.Value
		}
	}
	return out
}
