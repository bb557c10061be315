package saved

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/internal/savedfile"
)

// Repair rewrites the values of subgraph nodes into the form that every supported frontend reads correctly: in
// the order of the subgraph's inputs, with no copy that overrides them (see package savedfile). In the other forms,
// frontend 1.58 and later show one value in a text box and send another, and discard edits on reopening.
//
// All other bytes stay as they are, and so does a node whose values cannot be placed with certainty. problems
// has a phrase for each such node. Input that is not a workflow is returned unchanged.
func Repair(raw []byte) (repaired []byte, problems []string) {
	doc, err := parse(raw)
	if err != nil || len(doc.Subgraphs) == 0 {
		return raw, nil
	}
	var edits []rawjson.Edit
	budget := maxRepairFields
	for _, n := range doc.All {
		g := doc.Subgraphs[n.Type]
		if g == nil {
			continue
		}
		if budget -= len(g.Fields()); budget < 0 {
			return raw, []string{"there are too many subgraph fields to check"}
		}
		fixed, problem := repairNode(raw[n.Start:n.End], n, g)
		switch {
		case problem != "":
			problems = append(problems, fmt.Sprintf("in node %.20s (%.60q), %s", n.ID, string(cmp.Or(n.Title, g.Name)), problem))
		case fixed != nil:
			edits = append(edits, rawjson.Edit{Start: n.Start, End: n.End, Value: fixed})
		}
	}
	return rawjson.Splice(raw, edits), problems
}

// maxRepairFields bounds the fields of all subgraph nodes in one workflow.
const maxRepairFields = 100_000

// repairNode returns the repaired JSON of a subgraph node, nil if it needs no repair, or why it cannot be repaired.
func repairNode(raw []byte, n *node, g *graph) (fixed []byte, problem string) {
	fields, values := g.Fields(), n.StoredValues(g)
	isField := map[string]bool{}
	for _, f := range fields {
		isField[f.Name] = true
	}
	quarantine := n.Quarantine()
	overrides := func(q savedfile.Quarantined) bool { return isField[q.Field] && isSet(q.Value) }
	reorder := n.ProxyOrder() && slices.ContainsFunc(fields, func(f field) bool { return values[f.Name] != nil })
	overridden := slices.ContainsFunc(quarantine, overrides)
	if overridden {
		// Stored values are the author's latest edits, unless an earlier frontend saved them in the wrong fields.
		scrambled := misfit(fields, values) != "" || inQuarantineOrder(n, quarantine)
		for name, value := range n.SentValues(g) {
			if scrambled || values[name] == nil {
				values[name] = value
			}
		}
	}
	if problem := misfit(fields, values); problem != "" || !reorder && !overridden {
		return nil, problem
	}
	list, problem := inInputOrder(fields, values)
	if problem != "" {
		return nil, problem
	}
	if fixed = storeFields(raw, n, list, overrides); fixed == nil {
		return nil, "the stored values cannot be read"
	}
	return fixed, ""
}

// storeFields returns the JSON of a subgraph node with list, which is in the order of its fields, as its values.
// It removes the quarantined entries that would override them. It returns nil if the node can't be read.
func storeFields(raw []byte, n *node, list []json.RawMessage, overrides func(savedfile.Quarantined) bool) []byte {
	object, err := rawjson.ParseObject(raw)
	if err != nil {
		return nil
	}
	rawProperties, _ := object.Lookup("properties")
	properties, err := rawjson.ParseObject(rawjson.OrEmpty(rawProperties))
	if err != nil {
		return nil
	}
	properties.Delete("proxyWidgets")
	if proxies := n.Properties.ProxyWidgets; slices.ContainsFunc(proxies, showsInnerWidget) {
		// Frontend 1.58 gives entry i the value i. Placeholders move the real entries past the last value.
		proxies = slices.DeleteFunc(slices.Clone(proxies), func(entry []id) bool { return savedfile.FieldOf(entry) == savedfile.Placeholder })
		padding := slices.Repeat(savedfile.ProxyList{{savedfile.OwnField, savedfile.Placeholder}}, len(list))
		properties.Set("proxyWidgets", rawjson.Encode(slices.Concat(padding, proxies)))
	}
	if quarantine := n.Quarantine(); slices.ContainsFunc(quarantine, overrides) {
		var kept []json.RawMessage
		for _, q := range slices.DeleteFunc(quarantine, overrides) {
			kept = append(kept, q.Raw)
		}
		properties.Set("proxyWidgetErrorQuarantine", rawjson.List(kept))
	}
	object.Set("properties", properties.Bytes())
	return storeValues(object, list)
}

// storeValues returns the JSON of a node with list as its values.
func storeValues(object rawjson.Object, list []json.RawMessage) []byte {
	object.Set("widgets_values", rawjson.List(list))
	object.Delete("widgets_values_named") // it may hold the values from before; a frontend writes it again
	return object.Bytes()
}

// showsInnerWidget reports whether a proxyWidgets entry puts an inner node's widget on the subgraph node. The
// control of a seed does not count: frontend 1.58 and later do not show it there.
func showsInnerWidget(entry []id) bool {
	return len(entry) > 1 && entry[0] != savedfile.OwnField && entry[1] != "control_after_generate"
}

// inQuarantineOrder reports whether the stored values are still in the order of the former proxyWidgets. Frontend
// 1.47 saves them that way.
func inQuarantineOrder(n *node, quarantine []savedfile.Quarantined) bool {
	stored := n.List()
	for i, q := range quarantine {
		if isSet(q.Value) && i < len(stored) && !sameValue(q.Value, stored[i]) {
			return false
		}
	}
	return true
}

func sameValue(a, b json.RawMessage) bool {
	decode := func(raw json.RawMessage) (value any) {
		d := json.NewDecoder(bytes.NewReader(raw))
		d.UseNumber()
		if d.Decode(&value) != nil {
			return nil
		}
		return value
	}
	return reflect.DeepEqual(decode(a), decode(b))
}

// inInputOrder lists the values in the order of the fields. A field without a value shows that of the widget
// it feeds, which has to be written out if another value follows.
func inInputOrder(fields []field, values map[string]json.RawMessage) (list []json.RawMessage, problem string) {
	for len(fields) > 0 && values[fields[len(fields)-1].Name] == nil {
		fields = fields[:len(fields)-1]
	}
	for _, f := range fields {
		value := values[f.Name]
		if value == nil && f.Target != nil {
			if inner := slices.DeleteFunc(f.Target.List(), savedfile.IsControl); len(inner) == 1 && isSet(inner[0]) && accepts(f, inner[0]) {
				value = inner[0]
			} else if fileLoader.MatchString(f.Target.Type + " " + f.TargetInput) {
				value = json.RawMessage(emptyFile)
			}
		}
		if value == nil {
			return nil, fmt.Sprintf("the field %.40q has no stored value", fieldLabel(f))
		}
		list = append(list, value)
	}
	return list, ""
}

// misfit describes the first field whose value has the wrong type, or returns "". It never quotes the value,
// which may be a prompt.
func misfit(fields []field, values map[string]json.RawMessage) string {
	for _, f := range fields {
		if value := values[f.Name]; value != nil && !accepts(f, value) {
			return fmt.Sprintf("the field %.40q holds a value that belongs to another field", fieldLabel(f))
		}
	}
	return ""
}

func fieldLabel(f field) string { return cmp.Or(string(f.Label), f.Name) }

func accepts(f field, value json.RawMessage) bool {
	text, isText := rawjson.Text(value)
	switch f.Type {
	case "INT", "FLOAT":
		if !isText {
			text = string(value)
		}
		_, err := strconv.ParseFloat(text, 64)
		return err == nil
	case "STRING":
		return isText
	case "BOOLEAN":
		return slices.Contains([]string{"true", "false", "0", "1"}, string(value))
	}
	return true
}
