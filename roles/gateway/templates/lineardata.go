package templates

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/url"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
)

// ComfyUI's App Mode shows the widgets in extra.linearData.inputs, each [node, widget] or
// [node, widget, options], and the results of the nodes in extra.linearData.outputs. A workflow opens in
// App Mode if extra.linearMode is true. Frontend 1.37 ignores linearData.

// linearData is the form that a workflow was saved with.
type linearData struct {
	inputs      [][]json.RawMessage
	outputs     []string
	opensAsForm bool
}

func readLinearData(raw []byte) linearData {
	var doc struct {
		Extra struct {
			LinearMode bool
			ServedForm string `json:"workshopForm"`
			LinearData struct {
				Inputs  [][]json.RawMessage
				Outputs []json.RawMessage
			}
		}
	}
	_ = json.Unmarshal(raw, &doc) // a value of the wrong type counts as absent
	inputs := doc.Extra.LinearData.Inputs
	d := linearData{inputs: inputs[:min(len(inputs), maxControls)], opensAsForm: doc.Extra.LinearMode}
	if doc.Extra.ServedForm == fingerprint(d.inputs) {
		// This is a copy of a served template, whose form nobody has edited since. Its graph may have changed.
		return linearData{opensAsForm: d.opensAsForm}
	}
	for _, output := range doc.Extra.LinearData.Outputs {
		if id := rawjson.Scalar(output); id != "" {
			d.outputs = append(d.outputs, id)
		}
	}
	return d
}

// fingerprint identifies a form's inputs. It is served as extra.workshopForm, unless the form is the workflow's own.
func fingerprint(inputs [][]json.RawMessage) string {
	var text []byte
	for _, entry := range inputs {
		for _, part := range entry[:min(len(entry), 2)] {
			text = append(text, rawjson.Scalar(part)+"\n"...)
		}
	}
	return string(Checksum(text)[:16])
}

// fields finds the saved inputs among a workflow's fields. One that isn't there, such as a node pack's
// own widget, is kept as KindOther.
func (d linearData) fields(all []Field) (out []Field) {
	for _, entry := range d.inputs {
		if len(entry) < 2 {
			continue
		}
		node, widget := widgetAddress(rawjson.Scalar(entry[0]), rawjson.Scalar(entry[1]))
		at := findField(all, node, widget)
		if at < 0 { // older frontends name a subgraph's field by the widget inside it
			at = slices.IndexFunc(all, func(f Field) bool {
				return slices.ContainsFunc(f.Targets, func(t saved.Target) bool { return localID(t.Node) == node && t.Input == widget })
			})
		}
		f := Field{Node: node, Widget: widget, Label: widget, Kind: KindOther}
		if at >= 0 {
			f = all[at]
			if f.Role != RolePrompt || !genericName.MatchString(f.control.Label) {
				f.Label = cmp.Or(f.control.Label, f.Label)
			}
		}
		if len(entry) > 2 {
			f.options = entry[2]
		}
		if findField(out, f.Node, f.Widget) < 0 {
			out = append(out, f)
		}
	}
	return out
}

// widgetAddress removes the workflow id from an entry's "workflow:node:widget". Templates are served
// under another id (see WorkflowID), and App Mode would edit a widget of the original workflow.
func widgetAddress(id, name string) (node, widget string) {
	parts := strings.Split(id, ":")
	if len(parts) != 3 {
		return id, name
	}
	node, nodeErr := url.PathUnescape(parts[1])
	widget, widgetErr := url.PathUnescape(parts[2])
	if nodeErr != nil || widgetErr != nil {
		return id, name
	}
	return node, widget
}

// writeForm stores a form in a valid workflow. Only labels and members of extra change.
func writeForm(raw []byte, form Form) []byte {
	if len(form.Fields) == 0 && form.OpensAsForm == readLinearData(raw).opensAsForm {
		return raw
	}
	var labels, described []saved.Label
	for _, f := range form.Fields {
		switch label := (saved.Label{Node: f.Node, Widget: f.Widget, Text: f.Label, Type: f.inputType}); {
		case len(f.Targets) == 0:
		case localID(f.Targets[0].Node) == f.Node && strings.Contains(f.Widget, "."):
			// The frontend recreates the widgets of a dynamic list, such as resize_type.width, without their labels.
			if !strings.EqualFold(f.Label, words(f.Widget)) {
				described = append(described, label)
			}
		case f.Label != f.control.Label:
			labels = append(labels, label)
		}
	}
	raw, unlabelled := saved.Relabel(raw, labels)
	described = append(described, unlabelled...) // App Mode shows a description below the widget's name
	inputs := [][]json.RawMessage{}
	for _, f := range form.Fields {
		entry := []json.RawMessage{rawjson.Quote(f.Node), rawjson.Quote(f.Widget)}
		if f.options != nil {
			entry = append(entry, f.options)
		} else if slices.ContainsFunc(described, func(l saved.Label) bool { return l.Node == f.Node && l.Widget == f.Widget }) {
			entry = append(entry, rawjson.Encode(map[string]string{"description": f.Label}))
		}
		inputs = append(inputs, entry)
	}

	members, _ := rawjson.ObjectSpans(raw, 0)
	at, exists := rawjson.Find(members, "extra")
	var extra rawjson.Object
	if exists {
		extra, _ = rawjson.ParseObject(raw[at.Start:at.End]) // null becomes empty
	}
	extra.Set("linearData", rawjson.Encode(map[string]any{"inputs": inputs, "outputs": rawjson.NotNil(form.Outputs)}))
	if form.Source != FormSaved {
		extra.Set("workshopForm", rawjson.Quote(fingerprint(inputs)))
	}
	if _, set := extra.Lookup("linearMode"); set || form.OpensAsForm {
		extra.Set("linearMode", rawjson.Encode(form.OpensAsForm))
	}
	if exists {
		return rawjson.Splice(raw, []rawjson.Edit{{Start: at.Start, End: at.End, Value: extra.Bytes()}})
	}
	end := bytes.LastIndexByte(raw, '}')
	return slices.Concat(raw[:end], []byte(`,"extra":`), extra.Bytes(), raw[end:])
}
