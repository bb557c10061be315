package saved

import (
	"maps"
	"slices"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// Notes returns the texts of a workflow's notes, including those in subgraphs. An unreadable workflow has none.
func Notes(raw []byte) (texts []string) {
	doc, err := parse(raw)
	if err != nil {
		return nil
	}
	nodes := doc.Nodes
	for _, id := range slices.Sorted(maps.Keys(doc.Subgraphs)) {
		nodes = append(nodes, doc.Subgraphs[id].Nodes...)
	}
	for _, n := range nodes {
		if n.Type != "Note" && n.Type != "MarkdownNote" {
			continue
		}
		for _, value := range n.List() {
			if text, ok := rawjson.Text(value); ok {
				texts = append(texts, text)
			}
		}
	}
	return texts
}
