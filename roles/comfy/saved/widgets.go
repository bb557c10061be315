package saved

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

func (n *node) list() (values []json.RawMessage) {
	_ = json.Unmarshal(n.Values, &values) // an object, or none
	return values
}

func isWidget(kind string) bool {
	return slices.Contains([]string{"INT", "FLOAT", "STRING", "BOOLEAN", workflow.TypeCombo, "COMFY_DYNAMICCOMBO_V3", "COLOR"}, kind)
}

// widgets are a node's values by input. They are saved without names, in the order of its class's inputs.
func (m *maker) widgets(n *node) map[string]json.RawMessage {
	out, named, values := map[string]json.RawMessage{}, map[string]json.RawMessage{}, n.list()
	_ = json.Unmarshal(n.Values, &named) // as some packs save them
	var take func(prefix string, inputs []workflow.InputSpec)
	take = func(prefix string, inputs []workflow.InputSpec) {
		for _, in := range inputs {
			var c struct {
				ForceInput, Socketless bool
				WidgetType             string
			}
			_ = json.Unmarshal(in.Config, &c) // it may have none
			if in.Section == workflow.Hidden || c.ForceInput || !c.Socketless && !isWidget(cmp.Or(c.WidgetType, in.Type)) {
				continue
			}
			v := named[prefix+in.Name]
			if len(values) > 0 {
				v, values = values[0], values[1:]
			}
			if in.Type == "INT" && len(values) > 0 && isControl(values[0]) {
				values = values[1:]
			}
			if v == nil {
				v = in.Initial()
			}
			if bytes.HasPrefix(v, []byte("[")) { // it would be taken for a wire
				v = rawjson.Encode(map[string]any{"__value__": v})
			}
			if v != nil {
				out[prefix+in.Name] = v
			}
			take(prefix+in.Name+".", in.Brings(v))
		}
	}
	if class, ok := m.info.Class(n.Type); ok {
		take("", class.Inputs)
	}
	return out
}

// isControl reports whether a value says what becomes of the number before it after each run.
func isControl(v json.RawMessage) bool {
	return slices.Contains([]string{`"fixed"`, `"increment"`, `"decrement"`, `"randomize"`}, string(v))
}
