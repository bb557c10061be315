package saved

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/internal/savedfile"
)

func isSet(value json.RawMessage) bool { return !rawjson.IsNull(value) }

// weight is the fuel that reading a node's values costs. They are copied for each use of the
// subgraph around the node, so a small file could otherwise take gigabytes.
func weight(n *node) int {
	return (len(n.Values) + len(n.NamedValues) + len(n.Properties.Models)) / 1024
}

// maxRows bounds the rows of a group. ComfyUI allows 20.
const maxRows = 100

// maxCopiedValues bounds the search in a node's values by name.
const maxCopiedValues = 1000

// widgets are a node's values by input. They are saved in the order of its class's inputs, which can change, and
// by recent frontends also by name. That copy takes precedence, as it does in frontend 1.62 and later.
// If they cannot be matched to the inputs, the conversion fails.
func (m *maker) widgets(n *node) map[string]json.RawMessage { return m.read(n).out }

func (m *maker) read(n *node) *widgetReader {
	if m.fuel -= weight(n); m.fuel <= 0 {
		return &widgetReader{node: n, out: map[string]json.RawMessage{}}
	}
	r := &widgetReader{node: n, values: n.List(), out: map[string]json.RawMessage{}}
	_ = json.Unmarshal(n.Values, &r.named) // as some packs save them
	if copied, err := rawjson.ParseObject(n.NamedValues); err == nil && r.named == nil && len(copied) <= maxCopiedValues {
		r.byName, r.copied, r.values = true, copied, nil
	}
	if class, ok := m.info.Class(n.Type); ok {
		r.read("", class.Inputs)
	}
	for _, surplus := range slices.DeleteFunc(r.copied, isCopiedControl) {
		r.values = append(r.values, surplus.Value)
	}
	if r.unmatched != "" && m.err == nil {
		m.err = fmt.Errorf("can't match the saved values of node %s (%s) to its input %q; open the workflow in ComfyUI and save it again",
			cluster.Plain(string(n.ID), 100), cluster.Plain(n.Type, 100), cluster.Plain(r.unmatched, 100))
	}
	return r
}

// widgetReader matches one node's saved values to its inputs.
type widgetReader struct {
	node      *node
	values    []json.RawMessage          // those not yet read
	named     map[string]json.RawMessage // used when values is empty
	byName    bool                       // the values are read from copied
	copied    rawjson.Object             // the members of widgets_values_named not yet read
	out       map[string]json.RawMessage
	unmatched string // the first input whose values could not be found

	widgets  []widget
	consumed []json.RawMessage // the values that were read, with defaults for those that weren't saved
	shifted  bool              // a page would match the values differently
}

// widget is an input that has a saved value.
type widget struct {
	name     string
	spec     workflow.InputSpec
	position int // in widgets_values
}

func (r *widgetReader) widget(name string) (widget, bool) {
	if at := slices.IndexFunc(r.widgets, func(w widget) bool { return w.name == name }); at >= 0 {
		return r.widgets[at], true
	}
	return widget{}, false
}

// inputOptions are the options of an input that decide how a page treats it.
type inputOptions struct {
	ForceInput, Socketless, DynamicPrompts bool
	WidgetType                             string // the input's type unless the definition names another
	Step, Round                            float64
	Control                                json.RawMessage `json:"control_after_generate"`
}

func optionsOf(in workflow.InputSpec) (o inputOptions) {
	_ = json.Unmarshal(in.Config, &o) // it may have none
	o.WidgetType = cmp.Or(o.WidgetType, in.Type)
	return o
}

func (o inputOptions) hasWidget() bool {
	return !o.ForceInput && (o.Socketless || savedfile.IsWidget(o.WidgetType))
}

// displayOnly reports whether a widget only shows something. It has no saved value, and a page sends its initial
// value if it has one. A type's name doesn't tell: LIGHT_INFO_PREVIEW is an editor.
func (o inputOptions) displayOnly() bool {
	return o.WidgetType == "RESOLUTION_PREVIEW" || o.WidgetType == "IMAGECOMPARE"
}

// hasControl reports whether a page adds "control after generate" below the widget of this name.
func (o inputOptions) hasControl(name string) bool {
	if isSet(o.Control) {
		return string(o.Control) != "false"
	}
	return o.WidgetType == "INT" && (name == "seed" || name == "noise_seed")
}

func (r *widgetReader) read(prefix string, inputs []workflow.InputSpec) {
	for _, in := range inputs {
		switch name, o := prefix+in.Name, optionsOf(in); {
		case in.Section == workflow.Hidden, o.ForceInput:
		case o.displayOnly():
			r.set(name, in.Initial())
		case in.Type == workflow.TypeGroup:
			r.readRows(name, in)
		case in.UnknownKind():
			r.readUnknown(name)
		case o.hasWidget():
			v := r.next(name, in)
			if v == nil {
				v = in.Initial()
			}
			if in.Upload != "" && !isSet(v) {
				v = json.RawMessage(emptyFile)
			}
			r.set(name, v)
			r.read(name+".", in.Brings(v))
		}
	}
}

// next consumes an input's value. It returns nil if none was saved.
func (r *widgetReader) next(name string, in workflow.InputSpec) json.RawMessage {
	v, o := r.named[name], optionsOf(in)
	r.widgets = append(r.widgets, widget{name, in, len(r.consumed)})
	if r.byName {
		return r.nextByName(name, in)
	}
	if len(r.values) > 0 {
		v = r.values[0]
	}
	r.consume(in.Initial())
	switch expected := o.hasControl(name); {
	case len(r.values) == 0:
		if expected {
			r.consume(rawjson.Quote("fixed"))
		}
	case savedfile.IsControl(r.values[0]) && (expected || in.Type == "INT"):
		r.consume(nil)
		r.shifted = r.shifted || !expected
	default:
		r.shifted = r.shifted || expected
	}
	return v
}

// nextByName is next for the copy by name. It keeps consumed in the order of today's inputs.
func (r *widgetReader) nextByName(name string, in workflow.InputSpec) json.RawMessage {
	take := func(matches func(rawjson.Field) bool, fallback json.RawMessage) json.RawMessage {
		if at := slices.IndexFunc(r.copied, matches); at >= 0 {
			fallback = r.copied[at].Value
			r.copied = slices.Delete(r.copied, at, at+1)
		}
		r.consume(fallback)
		return fallback
	}
	value := take(func(f rawjson.Field) bool { return f.Key == name }, in.Initial())
	if optionsOf(in).hasControl(name) {
		take(isCopiedControl, rawjson.Quote("fixed"))
	}
	return value
}

// isCopiedControl recognises "control after generate". A page may name it after its first mode, and numbers the rest.
func isCopiedControl(f rawjson.Field) bool {
	name, _, _ := strings.Cut(f.Key, "#")
	return savedfile.IsControl(f.Value) && (strings.Contains(name, "control") || savedfile.IsControl(rawjson.Quote(name)))
}

// consume moves the next value to consumed, or adds fallback if there is none.
func (r *widgetReader) consume(fallback json.RawMessage) {
	if len(r.values) > 0 {
		fallback, r.values = r.values[0], r.values[1:]
	}
	r.consumed = append(r.consumed, fallback)
}

func (r *widgetReader) set(name string, v json.RawMessage) {
	if bytes.HasPrefix(v, []byte("[")) { // it would be taken for a wire
		v = rawjson.Encode(map[string]any{"__value__": v})
	}
	if v != nil {
		r.out[name] = v
	}
}

// readRows reads a group, which is saved as its number of rows followed by each row's fields.
func (r *widgetReader) readRows(name string, group workflow.InputSpec) {
	count, rows := r.next(name, group), 0
	if count != nil && json.Unmarshal(count, &rows) != nil || rows < 0 || rows > maxRows {
		r.unmatched = cmp.Or(r.unmatched, name)
		return
	}
	for row := range rows {
		for _, field := range group.RowFields() {
			key := fmt.Sprintf("%s.%d.%s", name, row, field.Name)
			v := r.next(key, field)
			if v == nil {
				r.unmatched = cmp.Or(r.unmatched, key)
			}
			r.set(key, v)
		}
	}
}

// readUnknown keeps the values of an input of an unknown kind. There is no telling how many it has, so
// the rest of the node is read from the copy by name that recent frontends save.
func (r *widgetReader) readUnknown(name string) {
	if len(r.values) > 0 || r.byName {
		if json.Unmarshal(r.node.NamedValues, &r.named) != nil || len(r.named) == 0 && len(r.values) > 0 {
			r.unmatched = cmp.Or(r.unmatched, name)
		}
		r.values, r.byName, r.copied = nil, false, nil
	}
	for key, v := range r.named {
		if key == name || strings.HasPrefix(key, name+".") {
			r.set(key, v)
		}
	}
}
