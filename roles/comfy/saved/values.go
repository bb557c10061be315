package saved

import (
	"cmp"
	"encoding/json"
	"math"
	"math/big"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/internal/savedfile"
)

// Value is a new value for the Control with this Node and Widget. Numbers and booleans are text too.
type Value struct {
	Node   string `json:"node"`
	Widget string `json:"widget"`
	Value  string `json:"value"`
}

// WithValues returns a repaired workflow (see Repair) with these controls set. A page that opens the result
// sends the same prompt every time, and ExactPrompt returns that prompt. For this reason:
//
//   - An integer is rounded as a page rounds it: above 2^53 to the nearest number that a page can hold, and
//     to its widget's step unless a subgraph node shows it.
//   - Each {a|b} that a page would choose from is replaced with one option. Equal arguments give equal choices.
//
// Whether a file or a list's option exists is left to the validation of the prompt. Errors are Invalid.
func WithValues(raw []byte, info *workflow.ObjectInfo, values []Value) ([]byte, error) {
	raw, _ = Repair(raw) // ExactPrompt reports the problems
	controls, err := Controls(raw, info)
	if err != nil {
		return nil, unreadable(err)
	}
	e, err := newEditor(raw, info)
	if err != nil {
		return nil, err
	}
	for _, v := range values {
		at := slices.IndexFunc(controls, func(c Control) bool { return c.Node == v.Node && c.Widget == v.Widget })
		if at < 0 {
			return nil, cluster.Errorf(cluster.Invalid, "This workflow has no setting %.60q in node %.20q.", v.Widget, v.Node)
		}
		if err := e.setControl(controls[at], v.Value); err != nil {
			return nil, err
		}
	}
	if raw, err = e.bytes(); err != nil {
		return nil, err
	}
	return withoutChoices(raw, info)
}

func unreadable(err error) error {
	return cluster.Errorf(cluster.Invalid, "This workflow can't be read: %v.", err)
}

// withoutChoices replaces the choices in a workflow's dynamic prompts.
func withoutChoices(raw []byte, info *workflow.ObjectInfo) ([]byte, error) {
	e, err := newEditor(raw, info)
	if err != nil {
		return nil, err
	}
	expander, promoted := newExpander(raw), e.doc.promoted()
	for _, p := range e.placed {
		r := e.read(p.node)
		e.storeUnsavedFiles(r)
		for _, w := range r.widgets {
			text, isText := rawjson.Text(e.out[p.id].Inputs[w.name])
			if !isText || !optionsOf(w.spec).DynamicPrompts {
				continue
			}
			holder := e.holder(p, w.name, promoted)
			if holder == nil {
				continue
			}
			settled, ok := expander.settle(text)
			if !ok {
				return nil, cluster.Errorf(cluster.Invalid, "The text in %s combines {a|b} choices with slashes in a way that can't be saved. Remove the slashes or the choices.", nodeName(p.node))
			}
			if settled == text {
				continue
			}
			if err := e.set(holder, w.name, rawjson.Quote(settled)); err != nil {
				return nil, err
			}
		}
	}
	return e.bytes()
}

// editor changes the values of a workflow's nodes. Its maker holds the prompt from before the changes.
type editor struct {
	*maker
	raw     []byte
	doc     document
	changed map[*node][]json.RawMessage // the new widgets_values
}

func newEditor(raw []byte, info *workflow.ObjectInfo) (*editor, error) {
	doc, err := parse(raw)
	if err != nil {
		return nil, unreadable(err)
	}
	m, err := convert(doc, info)
	if err != nil {
		return nil, unreadable(err)
	}
	return &editor{m, raw, doc, map[*node][]json.RawMessage{}}, nil
}

func (e *editor) setControl(c Control, text string) error {
	n, target := e.doc.All[c.node], e.out[c.Targets[0].Node]
	value := target.Inputs[c.Targets[0].Input]
	if value == nil || text != rawjson.Scalar(value) {
		stepped := c.node < len(e.doc.Nodes) && e.subgraphs[n.Type] == nil
		var problem string
		if value, problem = encodeValue(e.controlSpec(c), text, stepped); problem != "" {
			return cluster.Errorf(cluster.Invalid, "%.60q %s.", cmp.Or(c.Label, c.Widget), problem)
		}
	} else if e.changed[n] == nil {
		return nil
	}
	return e.set(n, c.Widget, value)
}

// controlSpec returns the definition of a control's first target that has a widget. A switch's input has none.
func (e *editor) controlSpec(c Control) workflow.InputSpec {
	for _, t := range c.Targets {
		if spec := e.spec(t); optionsOf(spec).hasWidget() {
			return spec
		}
	}
	return e.spec(c.Targets[0])
}

// spec returns the definition of a target. That of a nested input depends on the node's other values.
func (e *editor) spec(t Target) workflow.InputSpec {
	at := slices.IndexFunc(e.placed, func(p placement) bool { return p.id == t.Node })
	if at < 0 {
		return workflow.InputSpec{}
	}
	if w, ok := e.read(e.placed[at].node).widget(t.Input); ok {
		return w.spec
	}
	class, _ := e.info.Class(e.placed[at].node.Type)
	spec, _ := class.Input(t.Input)
	return spec
}

// encodeValue returns the JSON of a widget's value, or a phrase that says what is wrong with it.
func encodeValue(spec workflow.InputSpec, text string, stepped bool) (value json.RawMessage, problem string) {
	switch kind := optionsOf(spec).WidgetType; {
	case kind == "INT" || kind == "FLOAT":
		return encodeNumber(spec, strings.TrimSpace(text), kind == "INT", stepped)
	case kind == "BOOLEAN" && (text == "true" || text == "false"):
		return json.RawMessage(text), ""
	case kind == "BOOLEAN":
		return nil, "must be true or false"
	case kind == workflow.TypeCombo && !spec.Multiselect:
		if at := slices.IndexFunc(spec.Options, func(o json.RawMessage) bool { return rawjson.Scalar(o) == text }); at >= 0 {
			return spec.Options[at], ""
		}
		return rawjson.Quote(text), ""
	case kind == "STRING":
		return rawjson.Quote(text), ""
	}
	return nil, "can only be changed in ComfyUI"
}

func encodeNumber(spec workflow.InputSpec, text string, whole, stepped bool) (value json.RawMessage, problem string) {
	n, ok := numberOf([]byte(text))
	low, high := limit(spec.Min, math.Inf(-1)), limit(spec.Max, math.Inf(1))
	switch {
	case whole && (!ok || n != math.Trunc(n)):
		return nil, "must be a whole number"
	case !ok:
		return nil, "must be a number"
	case n < low:
		return nil, "must be at least " + spec.Min.String()
	case n > high:
		return nil, "must be at most " + spec.Max.String()
	case !whole:
		return pageNumber(n), ""
	}
	if stepped {
		n = nearestStep(spec, n)
	}
	if n > high {
		n -= max(1, optionsOf(spec).Step)
	}
	if spec.Max != nil { // A page writes the largest seed as 18446744073709552000, which ComfyUI rejects.
		written, _ := new(big.Int).SetString(string(pageNumber(n)), 10)
		if largest, ok := new(big.Int).SetString(spec.Max.String(), 10); ok && written != nil && written.Cmp(largest) > 0 {
			n = math.Nextafter(n, 0)
		}
	}
	return pageNumber(n), ""
}

// set changes one of a node's values. A primitive node has only one, whatever its name.
func (e *editor) set(n *node, name string, value json.RawMessage) error {
	var list []json.RawMessage
	position := -1
	if g := e.subgraphs[n.Type]; g != nil {
		for i, f := range g.Fields() {
			if list = append(list, e.fieldValue(n, g, f.Name)); f.Name == name {
				position = i
			}
		}
	} else if n.Type == "PrimitiveNode" {
		list, position = n.List(), 0
	} else {
		r := e.read(n)
		if w, ok := r.widget(name); ok && len(r.named) == 0 {
			list, position = slices.Concat(r.consumed, r.values), w.position
		}
	}
	if earlier := e.changed[n]; earlier != nil {
		list = earlier
	}
	if position < 0 || position >= len(list) {
		return needsPage(n)
	}
	list[position] = value
	e.changed[n] = list
	return nil
}

func needsPage(n *node) error {
	return cluster.Errorf(cluster.Invalid, "The settings of %s can only be changed in ComfyUI.", nodeName(n))
}

// bytes returns the changed workflow. The bytes of all other nodes stay as they are.
func (e *editor) bytes() ([]byte, error) {
	var edits []rawjson.Edit
	for _, n := range e.doc.All {
		list := e.changed[n]
		if list == nil {
			continue
		}
		for list[len(list)-1] == nil { // a page gives these their defaults
			list = list[:len(list)-1]
		}
		if slices.ContainsFunc(list, func(v json.RawMessage) bool { return v == nil }) {
			return nil, needsPage(n)
		}
		var changed []byte
		if e.subgraphs[n.Type] != nil {
			changed = storeFields(e.raw[n.Start:n.End], n, list, func(q savedfile.Quarantined) bool { return q.Field != "" && isSet(q.Value) })
		} else if object, err := rawjson.ParseObject(e.raw[n.Start:n.End]); err == nil {
			changed = storeValues(object, list)
		}
		if changed == nil {
			return nil, needsPage(n)
		}
		edits = append(edits, rawjson.Edit{Start: n.Start, End: n.End, Value: changed})
	}
	return rawjson.Splice(e.raw, edits), nil
}
