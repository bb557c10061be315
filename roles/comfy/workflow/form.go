package workflow

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// modelEndings are those of the files that loaders load.
var modelEndings = []string{".safetensors", ".sft", ".ckpt", ".pt", ".pth", ".bin", ".gguf", ".onnx"}

// maxModels bounds what Models returns: real workflows load fewer than ten.
const maxModels = 64

// Models are the model files that the graph names, sorted, each once, with
// slashes whatever the page's machine writes. Names in nested values count unless their entry is
// switched off.
func (g *Graph) Models() []string {
	var out []string
	for _, n := range g.Nodes {
		for _, in := range n.Inputs {
			if in.Link == nil {
				out = appendModels(out, in.Raw, maxModelDepth)
			}
		}
	}
	slices.Sort(out)
	out = slices.Compact(out)
	return out[:min(len(out), maxModels)]
}

// maxModelDepth bounds how deeply Models looks into a value.
const maxModelDepth = 6

func appendModels(out []string, raw json.RawMessage, depth int) []string {
	if v, ok := rawjson.Text(raw); ok && IsModel(v) {
		return append(out, strings.ReplaceAll(v, `\`, "/"))
	}
	var values []json.RawMessage
	switch first := rawjson.Begins(raw); {
	case depth == 0:
	case first == '[':
		values, _ = rawjson.ParseArray(raw) // ParseGraph has checked the syntax
	case first == '{':
		fields, _ := rawjson.ParseObject(raw)
		for _, f := range fields {
			if string(f.Value) == "false" && slices.Contains(switchNames, f.Key) {
				return out
			}
			values = append(values, f.Value)
		}
	}
	for _, v := range values {
		out = appendModels(out, v, depth-1)
	}
	return out
}

// Models are the model files that the nodes offer in their lists, with slashes.
func (o *ObjectInfo) Models() map[string]bool {
	out := map[string]bool{}
	for _, name := range o.Names() {
		class, _ := o.Class(name)
		for _, in := range class.AllInputs() {
			for _, option := range in.OptionNames() {
				if IsModel(option) {
					out[SlashedName(option)] = true
				}
			}
		}
	}
	return out
}

// IsModel reports whether a name is that of a model file.
func IsModel(v string) bool {
	return len(v) <= 300 && slices.Contains(modelEndings, strings.ToLower(path.Ext(v)))
}

// Form stands for the graph without its words, seeds and wires: prompts of one
// form have the same nodes, models, sizes and steps, so on one kind of GPU they
// take about equally long.
func (g *Graph) Form() string {
	lines := make([]string, 0, len(g.Nodes))
	for _, n := range g.Nodes {
		var b strings.Builder
		b.WriteString(n.ClassType)
		for _, in := range n.Inputs {
			v, isText := rawjson.Text(in.Raw)
			if in.Link != nil || omittedFromDigests(in.Name) || isText && !IsModel(v) {
				continue
			}
			b.WriteByte(0)
			b.WriteString(in.Name)
			b.WriteByte('=')
			b.Write(in.Raw)
		}
		lines = append(lines, b.String())
	}
	slices.Sort(lines)
	sum := sha256.Sum256([]byte(strings.Join(lines, "\x01")))
	return hex.EncodeToString(sum[:8])
}

// Content is a digest of all that the graph runs but its seeds: pages draw new ones for each
// run of the same workflow.
func (g *Graph) Content() string {
	lines := make([]string, 0, len(g.Nodes))
	for _, n := range g.Nodes {
		ins := make([]string, 0, len(n.Inputs))
		for _, in := range n.Inputs {
			if in.Link != nil || !omittedFromDigests(in.Name) {
				ins = append(ins, in.Name+"="+string(in.Raw))
			}
		}
		slices.Sort(ins)
		lines = append(lines, n.ID+"\x00"+n.ClassType+"\x00"+strings.Join(ins, "\x00"))
	}
	slices.Sort(lines)
	sum := sha256.Sum256([]byte(strings.Join(lines, "\x01")))
	return hex.EncodeToString(sum[:8])
}
