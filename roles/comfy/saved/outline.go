package saved

import (
	"encoding/json"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Instance is a node in one use of its graph, as far as it can be read without ComfyUI's node definitions.
type Instance struct {
	Type string
	// Disabled is set if the node, or a subgraph around it, is bypassed or muted.
	Disabled bool
	// MayBePageOnly is set if Run works although no ComfyUI has this type.
	MayBePageOnly bool
	// Values are its own widget values, and Models is its properties.models.
	Values []json.RawMessage
	Models json.RawMessage
	// ModelInputs are, by input name, the model files that it gets from a subgraph field, a primitive node or
	// a differing copy by name. They replace its own values.
	ModelInputs map[string]string
}

// Outline lists a workflow's nodes, including disabled ones. It enters subgraphs and omits page-only types.
func Outline(raw []byte) ([]Instance, error) {
	doc, err := parse(raw)
	if err != nil {
		return nil, err
	}
	m := newMaker(doc, workflow.NewObjectInfo())
	var out []Instance
	var walk func(s *scope, disabled bool)
	walk = func(s *scope, disabled bool) {
		for i := range s.Nodes {
			n := &s.Nodes[i]
			if m.fuel -= 1 + weight(n); m.fuel <= 0 {
				return
			}
			if inside := m.into(s, n); inside != nil {
				walk(inside, disabled || n.Disabled())
			} else if !PageOnly(n.Type) {
				out = append(out, Instance{
					Type: n.Type, Disabled: disabled || n.Disabled(), MayBePageOnly: mayBePageOnly(s.graph, n),
					Values: n.List(), Models: n.Properties.Models, ModelInputs: m.modelInputs(s, n),
				})
			}
		}
	}
	if walk(&scope{graph: &doc.Graph}, false); m.fuel <= 0 {
		return nil, errLoop
	}
	return out, nil
}

func (m *maker) modelInputs(s *scope, n *node) map[string]string {
	out, listed := map[string]string{}, map[string]bool{}
	for _, value := range n.List() {
		listed[rawjson.Scalar(value)] = true
	}
	copied, _ := rawjson.ParseObject(n.NamedValues) // Most nodes have none.
	for _, f := range copied {
		if name, _ := rawjson.Text(f.Value); name != "" && !listed[name] && workflow.Loads(n.Type, f.Key) != "" {
			out[f.Key] = name
		}
	}
	for _, in := range n.Inputs {
		if in.Link == "" || workflow.Loads(n.Type, in.Name) == "" {
			continue
		}
		if name, ok := rawjson.Text(m.follow(s, in.Link, in.Type)); ok && name != "" {
			out[in.Name] = name
		}
	}
	return out
}
