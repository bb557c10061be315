package newtake

import (
	"encoding/json"
	"math"
	"slices"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

const (
	// maxSizeStep excludes steps that no model has.
	maxSizeStep = 512
	// maxDemands limits how often one node is visited. A real workflow has a few.
	maxDemands = 32
)

// sizeInput is an input that feeds a dimension: "width" or "height".
type sizeInput struct {
	id        workflow.InputID
	dimension string
}

// demand is the step of a width or height further down the graph, and the factor by which the size is
// scaled on its way there. LTX-2, for example, generates at half size and then upscales.
type demand struct {
	dimension   string
	step, scale float64
}

// sizeSteps returns the multiple that each size should be, if a node states one. It is the largest step
// among the used inputs of that dimension which the size feeds.
func sizeSteps(g *workflow.Graph, usage workflow.Usage, info *workflow.ObjectInfo) map[sizeInput]int {
	steps, visited := map[sizeInput]int{}, map[string][]demand{}
	var trace func(node string, in workflow.Input, d demand)
	trace = func(node string, in workflow.Input, d demand) {
		if in.Link == nil {
			key := sizeInput{workflow.InputID{Node: node, Input: in.Name}, d.dimension}
			if step := d.step / d.scale; step <= maxSizeStep && step == math.Trunc(step) {
				steps[key] = max(steps[key], int(step))
			}
			return
		}
		from, ok := g.Node(in.Link.Node)
		if !ok || len(visited[from.ID]) == maxDemands || slices.Contains(visited[from.ID], d) {
			return
		}
		visited[from.ID] = append(visited[from.ID], d)
		if scaleBy, scales := from.Input("scale_by"); scales {
			if factor, isNumber := number(scaleBy.Raw); isNumber {
				d.scale *= factor
			}
		}
		if d.scale <= 0 {
			return
		}
		for _, next := range from.Inputs {
			trace(from.ID, next, d)
		}
	}
	for _, n := range g.Nodes {
		class, _ := info.Class(n.ClassType)
		for _, in := range n.Inputs {
			if !usage.Nodes[n.ID] || in.Name != "width" && in.Name != "height" {
				continue
			}
			spec, _ := class.Input(in.Name)
			var config struct{ Step float64 }
			if json.Unmarshal(spec.Config, &config) == nil && config.Step > 1 {
				trace(n.ID, in, demand{in.Name, config.Step, 1})
			}
		}
	}
	return steps
}
