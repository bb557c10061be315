package saved

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// bypass returns the input that a bypassed node passes to an output, for a consumer of this type. The page prefers
// the input opposite the output, then one of exactly that type, then any that fits.
func (m *maker) bypass(n *node, out int, kind id) slot {
	inputs, produced := m.pageInputs(n), kind
	m.fuel -= len(inputs) / 10
	if out < len(n.Outputs) {
		produced = n.Outputs[out].Type
	}
	fits := func(in slot) bool { return connects(in.Type, produced) && connects(in.Type, kind) }
	switch {
	case out < len(inputs) && (isWildcard(kind) || fits(inputs[out])):
		return inputs[out]
	case len(inputs) > 0 && isWildcard(kind):
		return inputs[0]
	}
	at := slices.IndexFunc(inputs, func(in slot) bool { return in.Type == kind })
	if at < 0 {
		at = slices.IndexFunc(inputs, fits)
	}
	if at < 0 {
		return slot{}
	}
	return inputs[at]
}

// pageInputs lists a node's inputs in the order that they have in a page. A file leaves some of them out, and
// may be older than the node's definition.
func (m *maker) pageInputs(n *node) []slot {
	var sockets, widgets []slot
	defined := func(name string, kind id) slot {
		in := n.Input(name)
		return slot{Name: name, Type: cmp.Or(in.Type, kind), Link: in.Link}
	}
	if g := m.subgraphs[n.Type]; g != nil {
		for _, in := range g.Inputs {
			sockets = append(sockets, defined(in.Name, in.Type))
		}
		return sockets
	}
	class, known := m.info.Class(n.Type)
	if !known {
		return n.Inputs
	}
	for _, in := range class.Inputs {
		switch o := optionsOf(in); {
		case in.Section == workflow.Hidden || o.Socketless && !o.ForceInput:
		case in.Type == "COMFY_AUTOGROW_V3":
			return n.Inputs
		case o.hasWidget():
			widgets = append(widgets, defined(in.Name, id(in.Type)))
		default:
			sockets = append(sockets, defined(in.Name, id(in.Type)))
		}
	}
	extra := slices.DeleteFunc(slices.Clone(n.Inputs), func(in slot) bool {
		return slices.ContainsFunc(class.Inputs, func(spec workflow.InputSpec) bool { return spec.Name == in.Name })
	})
	return slices.Concat(sockets, widgets, extra)
}

func isWildcard(kind id) bool { return kind == "" || kind == "*" }

// connects reports whether two types, each of which may be a list such as "IMAGE,MASK", can be linked.
func connects(a, b id) bool {
	others := strings.Split(strings.ToLower(string(b)), ",")
	return isWildcard(a) || isWildcard(b) ||
		slices.ContainsFunc(strings.Split(strings.ToLower(string(a)), ","), func(kind string) bool { return slices.Contains(others, kind) })
}
