package templates

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/internal/savedfile"
)

// optionalShape marks an input that may be left open.
const optionalShape = "7"

// typeText is the type's name; of a list of choices, the newer word for one.
func typeText(in savedfile.Slot) string {
	switch kind := string(in.Type); {
	case strings.HasPrefix(kind, "["):
		return workflow.TypeCombo
	case strings.Trim(kind, "-0123456789") != "":
		return kind
	}
	return "*"
}

// inferred is a class of node as workflows show it: what a page needs to open
// and edit them before any ComfyUI has said what it has.
type inferred struct {
	inputs  []savedfile.Slot
	outputs []savedfile.Slot
	values  [][]json.RawMessage // of the widgets, one list for each node seen
}

// inferClasses makes descriptions of the classes that workflows use, out of the
// workflows themselves. Choices are those that were made there. A class whose
// widgets a workflow does not name (old ones do not) is left out: guessed names
// would lose what was typed.
func inferClasses(workflows [][]byte) *workflow.ObjectInfo {
	seen := map[string]*inferred{}
	var order []string
	for _, raw := range workflows {
		doc, _ := savedfile.Parse(raw) // loadTemplates has refused those with errors
		for _, n := range doc.All {
			if doc.Subgraphs[n.Type] != nil || n.Type == "" || saved.PageOnly(n.Type) {
				continue
			}
			if seen[n.Type] == nil {
				seen[n.Type] = &inferred{}
				order = append(order, n.Type)
			}
			seen[n.Type].add(n)
		}
	}
	slices.Sort(order)
	var classes []*workflow.Class
	for _, name := range order {
		if raw, ok := seen[name].describe(name); ok {
			classes = append(classes, workflow.ParseClass(name, raw))
		}
	}
	return workflow.NewObjectInfo(classes...)
}

func (d *inferred) add(n *savedfile.Node) {
	for _, in := range n.Inputs {
		if !slices.ContainsFunc(d.inputs, func(have savedfile.Slot) bool { return have.Name == in.Name }) {
			d.inputs = append(d.inputs, in)
		}
	}
	if len(d.outputs) == 0 {
		d.outputs = n.Outputs
	}
	d.values = append(d.values, n.List())
}

func (d *inferred) describe(name string) (json.RawMessage, bool) {
	widgets := slices.ContainsFunc(d.inputs, func(in savedfile.Slot) bool { return !rawjson.IsNull(in.Widget) })
	if !widgets && slices.ContainsFunc(d.values, func(v []json.RawMessage) bool { return len(v) > 0 }) {
		return nil, false
	}
	required, optional := rawjson.Object{}, rawjson.Object{}
	at := 0 // in the widgets' values
	for i, in := range d.inputs {
		section := &required
		if in.Shape == optionalShape {
			section = &optional
		}
		if rawjson.IsNull(in.Widget) {
			section.Set(in.Name, rawjson.Encode([]any{typeText(in)}))
			continue
		}
		spec, took := d.widget(i, at)
		at += took
		if spec != nil {
			section.Set(in.Name, spec)
		}
	}
	types, names, lists := []string{}, []string{}, []bool{}
	for _, out := range d.outputs {
		types, names, lists = append(types, typeText(out)), append(names, out.Name), append(lists, false)
	}
	return rawjson.Encode(rawjson.Object{
		{Key: "input", Value: rawjson.Encode(rawjson.Object{{Key: "required", Value: rawjson.Encode(required)}, {Key: "optional", Value: rawjson.Encode(optional)}})},
		{Key: "input_order", Value: rawjson.Encode(map[string][]string{"required": keys(required), "optional": keys(optional)})},
		{Key: "output", Value: rawjson.Encode(types)},
		{Key: "output_is_list", Value: rawjson.Encode(lists)},
		{Key: "output_name", Value: rawjson.Encode(names)},
		{Key: "name", Value: rawjson.Encode(name)},
		{Key: "display_name", Value: rawjson.Encode(name)},
		{Key: "description", Value: rawjson.Encode("Only the options used in the workshop's templates are shown for this node. The full list will appear once a GPU is online.")},
		{Key: "python_module", Value: rawjson.Encode("nodes")},
		{Key: "category", Value: rawjson.Encode("workshop")},
		{Key: "output_node", Value: rawjson.Encode(len(types) == 0)},
	}), true
}

// widget describes input i, whose values stand at the index at, and says how
// many values it takes: a seed is followed by what becomes of it.
func (d *inferred) widget(i, at int) (spec json.RawMessage, took int) {
	in := d.inputs[i]
	var seen []json.RawMessage
	controlled := false
	for _, v := range d.values {
		if at < len(v) && !slices.ContainsFunc(seen, func(s json.RawMessage) bool { return string(s) == string(v[at]) }) {
			seen = append(seen, v[at])
		}
		controlled = controlled || at+1 < len(v) && savedfile.IsControl(v[at+1])
	}
	config := map[string]any{}
	if len(seen) > 0 {
		config["default"] = seen[0]
	}
	switch typ := typeText(in); typ {
	case workflow.TypeCombo:
		if i+1 < len(d.inputs) && strings.HasSuffix(typeText(d.inputs[i+1]), "UPLOAD") {
			kind := strings.ToLower(strings.TrimSuffix(typeText(d.inputs[i+1]), "UPLOAD"))
			return rawjson.Encode([]any{[]string{}, map[string]any{kind + "_upload": true}}), 1
		}
		choices := slices.DeleteFunc(seen, func(s json.RawMessage) bool { return string(s) == "null" })
		return rawjson.Encode([]any{append([]json.RawMessage{}, choices...), config}), 1
	case "IMAGEUPLOAD", "AUDIOUPLOAD", "VIDEOUPLOAD", "FILEUPLOAD":
		return nil, 1 // a button of the page, not an input
	case "INT":
		config["min"], config["max"] = json.RawMessage("-2147483648"), json.RawMessage("2147483647")
		if controlled {
			config["min"], config["max"], config["control_after_generate"] = json.RawMessage("0"), json.RawMessage("18446744073709551615"), true
			return rawjson.Encode([]any{typ, config}), 2
		}
		return rawjson.Encode([]any{typ, config}), 1
	case "FLOAT":
		config["min"], config["max"], config["step"] = -1e6, 1e6, 0.01
		return rawjson.Encode([]any{typ, config}), 1
	case "STRING":
		config["multiline"] = slices.ContainsFunc(seen, func(s json.RawMessage) bool { return len(s) > 40 }) || in.Name == "text" || in.Name == "prompt"
		return rawjson.Encode([]any{typ, config}), 1
	default:
		return rawjson.Encode([]any{typ, config}), 1
	}
}

func keys(o rawjson.Object) []string {
	out := make([]string, len(o))
	for i, f := range o {
		out[i] = f.Key
	}
	return out
}
