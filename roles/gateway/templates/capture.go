package templates

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"sync"

	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Capture is a template as ComfyUI's page queues it. It is stored as JSON, and never changes.
type Capture struct {
	Prompt   json.RawMessage `json:"prompt"`
	Workflow json.RawMessage `json:"workflow"`
	// Editable lists the inputs that keep a new value when the workflow is reopened.
	Editable []saved.Target `json:"editable"`
	// Dynamic and Placeholders list the inputs of Prompt that hold their text as typed. A page would choose
	// from {a|b} in the former, and fill in %date:yyyy% and the like in the latter.
	Dynamic      []saved.Target `json:"dynamic,omitempty"`
	Placeholders []saved.Target `json:"placeholders,omitempty"`
	Models       []Model        `json:"models,omitempty"`

	graph *workflow.Graph
}

// Graph returns the parsed prompt, which must not be changed.
func (c *Capture) Graph() *workflow.Graph { return c.graph }

// withCapture returns a copy of t that has a stored capture, or t itself if that isn't of this version.
func (t *Template) withCapture(name string, stored *classroom.TemplateCapture) *Template {
	if stored == nil || stored.Version != t.version || len(stored.Data) == 0 {
		return t
	}
	c := &Capture{}
	raw, err := comfy.Unpack(stored.Data)
	if err == nil {
		err = json.Unmarshal(raw, c)
	}
	if err == nil {
		c.graph, err = workflow.ParseGraph(c.Prompt)
	}
	if err != nil {
		return t // It is captured again.
	}
	c.Workflow = withID(c.Workflow, WorkflowID(name))
	next := *t
	next.capture, next.served = c, &servedCopy{}
	next.needs = t.needs.withModels(c.Models)
	return &next
}

// withModels returns a copy that also requires these models.
func (n needs) withModels(models []Model) needs {
	n.models, n.optional, n.sources = slices.Clone(n.models), slices.Clone(n.optional), maps.Clone(n.sources)
	for _, m := range models {
		if !slices.ContainsFunc(n.models, func(listed Model) bool { return listed.Name == m.Name }) {
			n.models = append(n.models, m)
			n.optional = slices.DeleteFunc(n.optional, func(listed Model) bool { return listed.Name == m.Name })
		}
	}
	return n
}

// Conversion says how a template becomes a prompt, given one set of node definitions.
type Conversion struct {
	// Inexact is why the converter isn't enough, or nil if it is.
	Inexact error
	// Capture is nil unless the converter is inexact and the stored capture still fits the definitions.
	Capture *Capture
	// Classes are the node types that ComfyUI has to run, and Packs those of them that come from node packs.
	Classes []string
	Packs   []*workflow.Class
}

// conversionCache holds the last result of Template.Conversion.
type conversionCache struct {
	mu      sync.Mutex
	info    *workflow.ObjectInfo
	inexact error
}

// Conversion must be given node definitions.
func (t *Template) Conversion(info *workflow.ObjectInfo) (out Conversion) {
	c := t.conversion
	if c == nil {
		c = &conversionCache{}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.info != info {
		flow, _ := t.WithoutKeys(info)
		_, c.inexact = saved.ExactPrompt(flow, info)
		c.info = info
	}
	if out.Inexact = c.inexact; c.inexact != nil && t.capture != nil && Unfit(t.capture.graph, info) == "" {
		out.Capture = t.capture
	}
	for _, name := range t.needs.classes {
		if class, known := info.Class(name); known {
			if out.Classes = append(out.Classes, name); saved.FromPack(class) {
				out.Packs = append(out.Packs, class)
			}
		}
	}
	return out
}

// Unfit names a node of a prompt that ComfyUI would refuse whatever its files and models, or returns "".
func Unfit(g *workflow.Graph, info *workflow.ObjectInfo) (class string) {
	var outputs []string
	for _, n := range g.Nodes {
		c, known := info.Class(n.ClassType)
		if !known {
			return n.ClassType
		}
		if c.OutputNode {
			outputs = append(outputs, n.ID)
		}
	}
	used := g.Usage(outputs...).Nodes
	for _, n := range g.Nodes {
		c, _ := info.Class(n.ClassType)
		for _, spec := range c.Inputs {
			isSetting := slices.Contains([]string{"INT", "FLOAT", "STRING", "BOOLEAN", workflow.TypeCombo}, spec.Type)
			if _, given := n.Input(spec.Name); used[n.ID] && isSetting && spec.Section == workflow.Required && !given {
				return n.ClassType
			}
		}
	}
	return ""
}

var packOrigin = regexp.MustCompile(`"(cnr|aux)_id"\s*:\s*"([^"]*)"`)

// namesPack reports whether a workflow says that one of its nodes comes from a node pack.
func namesPack(raw []byte) bool {
	return slices.ContainsFunc(packOrigin.FindAllSubmatch(raw, -1), func(m [][]byte) bool { return string(m[2]) != "comfy-core" })
}

// NamesPack reports whether the template uses a node pack, as far as that is known before any GPU has connected.
func (t *Template) NamesPack() bool { return t.namesPack }
