package takes

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

const maxLabelBytes = 80

// labels say what a take is. All their text is from its job's own request.
type labels struct {
	saveNode  string
	savedAs   string // the name of the saved workflow that was run in ComfyUI
	loras     []string
	unapplied map[string]string
}

func labelsOf(g *workflow.Graph, entry *comfy.HistoryEntry, outputs []string) (l labels) {
	if len(outputs) == 1 {
		l.saveNode = saveNodeTitle(g, entry, outputs[0])
	}
	if hint := shots.HintOf(entry.Prompt.ExtraData); hint.Saved {
		l.savedAs = strings.Clone(cluster.Plain(hint.Name, maxLabelBytes))
	}
	used, reported := g.Usage(outputs...).Nodes, entry.Used.UnappliedLoRAs
	var loaders []*workflow.Node
	for _, n := range g.Nodes {
		if used[n.ID] && (strings.Contains(strings.ToLower(n.ClassType), "lora") || reported[n.ID] != nil) {
			loaders = append(loaders, n)
		}
	}
	l.loras, l.unapplied = g.LoadedModels(loaders), map[string]string{}
	for _, n := range loaders {
		for _, name := range l.loras {
			if part := reported[n.ID][path.Base(name)]; part == "all" || part == "most" {
				l.unapplied[name] = part
			}
		}
	}
	return l
}

// saveNodeTitle returns what tells a node apart from the job's other Save nodes, or "" if there are none.
func saveNodeTitle(g *workflow.Graph, entry *comfy.HistoryEntry, id string) (title string) {
	titleOf := func(n *workflow.Node) string {
		return cmp.Or(cluster.Plain(n.Title, maxLabelBytes), cluster.Plain(n.ClassType, maxLabelBytes))
	}
	own, known := g.Node(id)
	for _, output := range entry.Outputs {
		other, ok := g.Node(entry.DisplayNode(output.Key))
		if !known || !ok || other == own {
			continue
		}
		listed, _ := comfy.OutputFiles(output.Value) // an invalid output lists no files
		if !slices.ContainsFunc(listed, func(f comfy.OutputFile) bool { return files.Area(f.Item.Type) == files.Output }) {
			continue
		}
		if title = titleOf(own); title == titleOf(other) {
			return title + " #" + cluster.Plain(id, maxLabelBytes)
		}
	}
	return strings.Clone(title)
}

// describeLabels completes a take's details. linksOf has cached its facts.
func (d *Desk) describeLabels(c *web.Call, names *shots.List, t *Take, view *take) {
	entry, _ := d.facts.Get(factsKeyOf(c, t.History, t.File.Item))
	view.SaveNode, view.LoRAs, view.UnappliedLoRAs = entry.labels.saveNode, entry.labels.loras, entry.labels.unapplied
	ofShot := names.Names()[names.Lookup(t.originalShot, t.Model).Key]
	view.WorkflowTitle = names.Title(strings.TrimPrefix(cmp.Or(t.Provenance.Template, entry.labels.savedAs, ofShot), "workflows/"))
}
