package validation

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// checkNode judges one node's inputs.
func (v *validation) checkNode(id string) *verdict {
	d := &verdict{ok: true}
	n, _ := v.graph.Node(id)
	class, ok := v.info.Class(n.ClassType)
	if !ok { // replaced by the server: of its inputs only the links are known
		for _, in := range n.Inputs {
			if in.Link != nil {
				v.checkLink(d, id, nil, workflow.InputSpec{Name: in.Name}, in)
			}
		}
		return d
	}
	if !n.HasInputs() {
		d.raise(workflow.InputSpec{}, "this node has no inputs", nil)
		return d
	}
	v.checkInputs(d, n, class)
	for _, form := range v.opt.Forms[n.ClassType] {
		if !d.complains() {
			break
		}
		other := &verdict{ok: true}
		if v.checkInputs(other, n, form); !other.complains() {
			d = other
		}
	}
	return d
}

// complains reports whether something is wrong with the node itself.
func (d *verdict) complains() bool { return len(d.errors) > 0 || d.raised != nil }

func (v *validation) checkInputs(d *verdict, n *workflow.Node, class *workflow.Class) {
	for _, spec := range class.Live(n) {
		in, given := n.Input(spec.Name)
		switch {
		case !given && spec.Section == workflow.Required && stumbles(class.Name, spec.Name), rawjson.Begins(in.Raw) == '[' && reads(class.Name, spec.Name):
			d.raise(spec, spec.Name+": set this value directly in the node", in.Raw)
		case !given && spec.Section == workflow.Required:
			d.add("required_input_missing", "Required input is missing", spec.Name[strings.LastIndexByte(spec.Name, '.')+1:], spec, nil)
		case !given:
		case rawjson.Begins(in.Raw) == '[':
			v.checkLink(d, n.ID, class, spec, in)
		default:
			v.checkValue(d, class, spec, unwrapped(in.Raw))
		}
	}
}

// unwrapped takes a value out of its {"__value__": ...}: pages wrap lists, which would be links.
func unwrapped(raw json.RawMessage) json.RawMessage {
	if rawjson.Begins(raw) == '{' {
		if o, err := rawjson.ParseObject(raw); err == nil {
			if inner, ok := o.Lookup("__value__"); ok {
				return inner
			}
		}
	}
	return raw
}

// checkLink looks at where a value comes from. class is nil when it is not known.
func (v *validation) checkLink(d *verdict, id string, class *workflow.Class, spec workflow.InputSpec, in workflow.Input) {
	parts, err := rawjson.ParseArray(in.Raw)
	if err != nil || len(parts) != 2 {
		d.add("bad_linked_input", "Bad linked input, must be a length-2 list of [node_id, slot_index]", spec.Name, spec, in.Raw)
		return
	}
	from, isText := rawjson.Text(parts[0])
	source, ok := v.graph.Node(from)
	if !isText || !ok {
		d.raise(spec, fmt.Sprintf("%s: linked node '#%s' is not in the prompt", spec.Name, shown(parts[0])), in.Raw)
		return
	}
	if given, ok := v.info.Class(source.ClassType); ok && class != nil && v.exact(class) && v.exact(given) && len(v.opt.Forms[source.ClassType]) == 0 {
		slot, ok := slotOf(parts[1], len(given.Outputs))
		if !ok {
			d.raise(spec, fmt.Sprintf("%s: node '#%s' has no output %s", spec.Name, from, shown(parts[1])), in.Raw)
			return
		}
		if have := given.Outputs[slot]; !fits(have, spec.RawType) && class.Name != "TripoConversionNode" { // which looks itself
			d.add("return_type_mismatch", "Return type mismatch between linked nodes",
				fmt.Sprintf("%s, received_type(%s) mismatch input_type(%s)", spec.Name, shown(have), shown(spec.RawType)), spec, in.Raw)
			return
		}
	}
	v.needs[id] = append(v.needs[id], from)
	if !v.check(from, "exception_during_inner_validation", "Exception when validating inner node").ok {
		d.ok = false
	}
}

// slotOf is which of n outputs a link means. As in any Python list, -1 is the last one.
func slotOf(raw json.RawMessage, n int) (int, bool) {
	i, ok := readNumber(raw)
	if !ok || i.whole == nil || !i.whole.IsInt64() {
		return 0, false
	}
	slot := i.whole.Int64()
	if slot < 0 {
		slot += int64(n)
	}
	return int(slot), slot >= 0 && slot < int64(n)
}

// fits is ComfyUI's rule for the types of links. Both are texts, or lists of choices.
func fits(have, want json.RawMessage) bool {
	h, hasType := rawjson.Text(have)
	w, wantsType := rawjson.Text(want)
	switch {
	case equal(have, want), matches(h), matches(w), !hasType && w == workflow.TypeCombo:
		return true
	case !hasType || !wantsType:
		return false
	}
	wanted := typesOf(w)
	return slices.ContainsFunc(typesOf(h), func(t string) bool { return t == "*" || slices.Contains(wanted, t) || slices.Contains(wanted, "*") })
}

// matches reports whether any type does: pages look after those that must be alike.
func matches(typ string) bool { return typ == "*" || typ == "COMFY_MATCHTYPE_V3" }

func typesOf(list string) []string {
	all := strings.Split(list, ",")
	for i := range all {
		all[i] = strings.TrimSpace(all[i])
	}
	return all
}

// checkValue looks at what was written or chosen in the node.
func (v *validation) checkValue(d *verdict, class *workflow.Class, spec workflow.InputSpec, raw json.RawMessage) {
	if _, isText := rawjson.Text(raw); !isText && reads(class.Name, spec.Name) {
		d.raise(spec, fmt.Sprintf("%s: %s is not a file name", spec.Name, shown(raw)), raw)
		return
	}
	value, isNumber := readNumber(raw)
	var err error
	switch spec.Type {
	case "INT":
		value, err = toInt(raw)
	case "FLOAT":
		value, err = toFloat(raw)
	}
	if err != nil {
		d.add("invalid_input_type", fmt.Sprintf("Failed to convert an input value to a %s value", spec.Type),
			fmt.Sprintf("%s, %s, %s", spec.Name, shown(raw), err), spec, raw)
		return
	}
	isNumber = isNumber || spec.Type == "INT" || spec.Type == "FLOAT"
	if v.checkFiles(d, class.Name, spec, raw) || itself(class.Name, spec.Name) || !v.exact(class) {
		return
	}
	// Until 2026 a ComfyUI looked only into lists that stand in the place of the type.
	looks := rawjson.Begins(spec.RawType) == '[' || class.Aliases
	if d.checkLimits(spec, value, isNumber, raw) && spec.Type == workflow.TypeCombo && looks {
		d.checkChoice(spec, raw)
	}
}

// exact reports whether a class is checked as it describes itself.
func (v *validation) exact(class *workflow.Class) bool { return v.opt.Strict || class.Core() }

// checkFiles looks for files that the value names, and reports whether it names any by its kind.
func (v *validation) checkFiles(d *verdict, class string, spec workflow.InputSpec, raw json.RawMessage) bool {
	described, _ := v.info.Class(class)
	takes, inPack := described.Takes(class, spec.Name), described != nil && !described.Core()
	if name, ok := rawjson.Text(raw); ok && inPack && takes != workflow.File && v.opt.Missing != nil {
		if missing, checked := v.opt.Missing(described, spec.Name, name); checked {
			if missing && takes == workflow.Folder {
				d.foreign(spec, workflow.Folder, name)
			} else if missing {
				d.foreign(spec, workflow.File, name)
			}
			return true
		}
	}
	exists := v.opt.FileExists
	if takes == workflow.Folder {
		exists = v.opt.FolderExists
	}
	if takes != workflow.File && takes != workflow.Folder || exists == nil {
		return false
	}
	names := []json.RawMessage{raw}
	if rawjson.Begins(raw) == '[' {
		names, _ = rawjson.ParseArray(raw)
	}
	for _, r := range names {
		name, ok := rawjson.Text(r)
		if !ok || takes == workflow.File && (name == "" || name == "none" && !reads(class, spec.Name)) || exists(name) {
			continue
		}
		if inPack && v.opt.FileExists != nil && v.opt.FileExists(name) {
			continue // a pack may list files beside folders
		}
		if spec.Upload == "" && !itself(class, spec.Name) {
			takes = workflow.Folder // ComfyUI looks into its list, and says so
		}
		d.foreign(spec, takes, name)
	}
	return true
}

func fileNoun(upload string) string {
	noun := strings.TrimPrefix(strings.TrimSuffix(upload, "_upload"), "animated_")
	if noun == "file" || noun == "" {
		return "input"
	}
	return noun
}

// checkLimits reports whether a value is within them.
func (d *verdict) checkLimits(spec workflow.InputSpec, value number, isNumber bool, raw json.RawMessage) bool {
	for _, limit := range []*json.Number{spec.Min, spec.Max} {
		if limit == nil {
			continue
		}
		bound, ok := readNumber(json.RawMessage(*limit))
		switch {
		case !ok:
		case !isNumber:
			d.raise(spec, fmt.Sprintf("%s: %s is not a number", spec.Name, shown(raw)), raw)
			return false
		case limit == spec.Min && value.less(bound):
			d.add("value_smaller_than_min", fmt.Sprintf("Value %s smaller than min of %s", clip(value.String()), bound), spec.Name, spec, raw)
			return false
		case limit == spec.Max && bound.less(value):
			d.add("value_bigger_than_max", fmt.Sprintf("Value %s bigger than max of %s", clip(value.String()), bound), spec.Name, spec, raw)
			return false
		}
	}
	return true
}

// checkChoice looks for a value in the list, if the class has one.
func (d *verdict) checkChoice(spec workflow.InputSpec, raw json.RawMessage) {
	if spec.Options == nil {
		return
	}
	wrong := []json.RawMessage{raw}
	if spec.Multiselect && rawjson.Begins(raw) == '[' {
		wrong, _ = rawjson.ParseArray(raw)
	}
	wrong = slices.DeleteFunc(wrong, func(value json.RawMessage) bool { return offers(spec.Options, value) })
	if len(wrong) == 0 {
		return
	}
	list := fmt.Sprintf("(list of length %d)", len(spec.Options))
	if len(spec.Options) <= maxListed {
		list = representAll(spec.Options)
	}
	said := strings.TrimSuffix(strings.TrimPrefix(representAll(wrong), "["), "]")
	d.add("value_not_in_list", "Value not in list", fmt.Sprintf("%s: %s not in %s", spec.Name, clip(said), list), spec, raw)
}

// maxListed is how many choices an error lists; ComfyUI's own bound.
const maxListed = 20

// offers reports whether a list holds a value. Files of models are the same however their
// folders are parted: machines differ in it.
func offers(options []json.RawMessage, value json.RawMessage) bool {
	if s, ok := rawjson.Text(value); ok {
		value = rawjson.Quote(workflow.SlashedName(s))
	}
	return slices.ContainsFunc(options, func(o json.RawMessage) bool { return string(o) == string(value) }) ||
		slices.ContainsFunc(options, func(o json.RawMessage) bool { return oddlyWritten(o, value) && equal(o, value) })
}

// oddlyWritten reports whether two values can be equal although their bytes differ. Lists are
// long, and most of what is in them need not be decoded.
func oddlyWritten(a, b json.RawMessage) bool {
	return a[0] != '"' && b[0] != '"' || strings.Contains(string(a), `\`)
}

// add notes an error in ComfyUI's shape. Pages mark the input by its name.
func (d *verdict) add(typ, message, details string, spec workflow.InputSpec, received json.RawMessage) {
	d.errors = append(d.errors, comfy.ErrorDetail{Type: typ, Message: message, Details: details, ExtraInfo: extraInfo(spec, received)})
}

// raise notes what a ComfyUI stumbles over. The first counts.
func (d *verdict) raise(spec workflow.InputSpec, details string, received json.RawMessage) {
	if d.raised == nil {
		d.raised = &comfy.ErrorDetail{Details: details, ExtraInfo: extraInfo(spec, received)}
	}
}

func extraInfo(spec workflow.InputSpec, received json.RawMessage) json.RawMessage {
	extra := rawjson.Object{}
	if spec.Name != "" {
		extra.Set("input_name", rawjson.Quote(spec.Name))
	}
	// A long list would only be a burden.
	if spec.RawType != nil && len(spec.Options) <= maxListed && len(spec.Config) <= 4096 {
		extra.Set("input_config", rawjson.List([]json.RawMessage{spec.RawType, rawjson.OrEmpty(spec.Config)}))
	}
	if received != nil && len(received) <= 1024 {
		extra.Set("received_value", received)
	}
	return extra.Bytes()
}
