package carry

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// services says what a job sent to paid services.
type services struct {
	Paid      []paidCall
	MoreCalls int      // past maxSourceItems
	Unchecked []string // nodes from node packs, or no longer installed: any of them could call a service
}

type paidCall struct {
	Service  string
	Received []string
}

// Only text inputs that are named like prompts are printed, because another one may hold an API key.
var (
	promptInput = regexp.MustCompile(`(?i)prompt|text|lyrics|script|instruction|caption`)
	secretInput = regexp.MustCompile(`(?i)key|token|secret|password|auth`)
)

// servicesOf looks at every node that a job ran, because material is also sent for the job's other
// outputs. info may be nil. labels describe input files by their names in the graph.
func servicesOf(g *workflow.Graph, entry *comfy.HistoryEntry, info *workflow.ObjectInfo, labels map[string]string) (s services) {
	info = cmp.Or(info, workflow.NewObjectInfo())
	unchecked := map[string]bool{}
	for _, n := range upstream(g, entry.Prompt.Outputs...) {
		switch class, known := info.Class(n.ClassType); {
		case known && class.APINode && len(s.Paid) == maxSourceItems:
			s.MoreCalls++
		case known && class.APINode:
			s.Paid = append(s.Paid, paidCall{serviceName(class), excerpts(received(g, n, entry.Used.Inputs, labels))})
		case !known || !class.Core():
			unchecked[cluster.Clip(n.ClassType, 100)] = true
		}
	}
	s.Unchecked = excerpts(slices.Sorted(maps.Keys(unchecked)))
	return s
}

// serviceName uses the category of ComfyUI's own paid nodes, such as "partner/video/Kling", which ends with the provider.
func serviceName(class *workflow.Class) string {
	name := cmp.Or(class.DisplayName, class.Name)
	switch {
	case !class.Core():
		return name + " (provider unknown)"
	case strings.Count(class.Category, "/") < 2:
		return name + " (through Comfy.org)"
	}
	return fmt.Sprintf("%s (%s, through Comfy.org)", name, path.Base(class.Category))
}

// received describes the text and media among a node's inputs. loaded has the job's input files.
func received(g *workflow.Graph, n *workflow.Node, loaded, labels map[string]string) (out []string) {
	constant := g.Constants()
	for i := range n.Inputs {
		in := &n.Inputs[i]
		text, isText := constant(in)
		switch {
		case secretInput.MatchString(in.Name):
		case isText && loaded[text] != "":
			out = append(out, in.Name+": "+cmp.Or(labels[text], text))
		case isText && text != "" && promptInput.MatchString(in.Name):
			out = append(out, in.Name+": “"+text+"”")
		case !isText && in.Link != nil && len(out) <= maxSourceItems:
			out = append(out, in.Name+": "+linkedMaterial(g, in.Link.Node, loaded, labels))
		}
	}
	return out
}

// linkedMaterial describes the output of a node by the input files that feed it.
func linkedMaterial(g *workflow.Graph, id string, loaded, labels map[string]string) string {
	from, ok := g.Node(id)
	if !ok {
		return "unknown"
	}
	nodes := upstream(g, id)
	var files []string
	for _, n := range nodes {
		for _, in := range n.Inputs {
			if value, ok := rawjson.Text(in.Raw); ok && loaded[value] != "" {
				files = append(files, cmp.Or(labels[value], value))
			}
		}
	}
	slices.Sort(files)
	list := strings.Join(slices.Compact(files), "; ")
	switch {
	case list == "":
		return "the output of " + from.ClassType
	case len(nodes) == 1:
		return list
	}
	return "the output of " + from.ClassType + ", made from " + list
}
