package newtake

import (
	"encoding/json"
	"math"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// maxSizeStep excludes steps that no model has.
const maxSizeStep = 512

// sizeStep returns the multiple that a width or height should be, or 0 if no node states one. It is the
// largest step among the used inputs of that name which the setting feeds.
func sizeStep(s setting, g *workflow.Graph, usage workflow.Usage, info *workflow.ObjectInfo) (largest int) {
	if !s.Main || s.Name != "width" && s.Name != "height" {
		return 0
	}
	for _, n := range g.Nodes {
		class, known := info.Class(n.ClassType)
		if !known || !usage.Nodes[n.ID] {
			continue
		}
		spec, _ := class.Input(s.Name)
		var config struct{ Step float64 }
		if json.Unmarshal(spec.Config, &config) != nil || config.Step <= 1 {
			continue
		}
		for _, in := range n.Inputs {
			if in.Name != s.Name {
				continue
			}
			scale := scaleBetween(g, s.id(), n.ID, in, map[string]bool{})
			if step := config.Step / scale; scale > 0 && step <= maxSizeStep && step == math.Trunc(step) {
				largest = max(largest, int(step))
			}
		}
	}
	return largest
}

// scaleBetween returns the factor by which a size is scaled between source and an input of node, or 0
// if source doesn't feed that input. LTX-2, for example, generates at half size and then upscales.
func scaleBetween(g *workflow.Graph, source workflow.InputID, node string, in workflow.Input, seen map[string]bool) float64 {
	if source == (workflow.InputID{Node: node, Input: in.Name}) {
		return 1
	}
	if in.Link == nil || seen[in.Link.Node] {
		return 0
	}
	seen[in.Link.Node] = true
	from, ok := g.Node(in.Link.Node)
	if !ok {
		return 0
	}
	upstream, own := 0.0, 1.0
	for _, next := range from.Inputs {
		upstream = max(upstream, scaleBetween(g, source, from.ID, next, seen))
		if factor, ok := number(next.Raw); ok && next.Name == "scale_by" {
			own = factor
		}
	}
	return upstream * own
}
