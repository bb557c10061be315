package templates

import (
	"slices"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// MinSlowPasses is above the model passes of distilled workflows.
const MinSlowPasses = 16

// SamplingGraph reads a saved workflow well enough to count its sampling, without a GPU's node
// definitions. It has no outputs if the workflow can't be read.
func SamplingGraph(raw []byte) (g *workflow.Graph, outputs []string) {
	nodes, err := saved.Prompt(raw, workflow.SamplingClasses())
	if err != nil {
		return nil, nil
	}
	if g, err = workflow.ParseGraph(rawjson.Encode(nodes)); err != nil {
		return nil, nil
	}
	for _, n := range g.Nodes {
		if SavedMedia(n.ClassType) != "" || ShownMedia(n.ClassType) != "" {
			outputs = append(outputs, n.ID)
		}
	}
	return g, outputs
}

// isQuickStart reports whether a workflow is known to need few passes, and no input file.
func isQuickStart(raw []byte) bool {
	g, outputs := SamplingGraph(raw)
	if len(outputs) == 0 || slices.ContainsFunc(g.Classes(), func(class string) bool { return LoadedMedia(class) != "" }) {
		return false
	}
	passes := g.Sampling(outputs...).Passes
	return passes > 0 && passes < MinSlowPasses
}
