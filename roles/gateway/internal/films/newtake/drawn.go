package newtake

import (
	"encoding/json"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/widgets"
)

// drawing is the editable workflow of a draft, with the widget behind each literal input.
type drawing struct {
	workflow *widgets.Workflow // nil if the draft has none, or if it is too complex
	widgetOf map[workflow.InputID]widgets.Widget
	inputsOf map[widgets.ID][]workflow.InputID // in the order of the graph
}

func drawingOf(extra json.RawMessage, g *workflow.Graph) drawing {
	saved, ok := widgets.Parse(comfy.Workflow(extra))
	if !ok {
		return drawing{}
	}
	d := drawing{saved, map[workflow.InputID]widgets.Widget{}, map[widgets.ID][]workflow.InputID{}}
	for _, n := range g.Nodes {
		for _, in := range n.Inputs {
			if in.Link != nil {
				continue
			}
			if widget, ok := saved.Locate(n, in); ok {
				id := workflow.InputID{Node: n.ID, Input: in.Name}
				d.widgetOf[id] = widget
				d.inputsOf[widget.ID] = append(d.inputsOf[widget.ID], id)
			}
		}
	}
	if saved.Exhausted() {
		return drawing{}
	}
	return d
}

// linkedInputs returns the inputs that share one widget with id, including id itself. LTX-2, for
// example, has one checkpoint widget for three loaders.
func (d drawing) linkedInputs(id workflow.InputID) []workflow.InputID {
	if widget, ok := d.widgetOf[id]; ok {
		return d.inputsOf[widget.ID]
	}
	return []workflow.InputID{id}
}

// apply makes the edits in the graph, and returns extra_data with the same edits in its workflow.
// As in ComfyUI, an edit changes every input that its widget feeds. If the widget of an edit is not
// certain the workflow is left out, so that the draft's values are never taken for the render's.
func (d drawing) apply(edits []edit, g *workflow.Graph, extra json.RawMessage) (json.RawMessage, error) {
	complete := d.workflow != nil
	applied := map[workflow.InputID]json.RawMessage{}
	for _, e := range edits {
		for _, id := range d.linkedInputs(e.id()) {
			if earlier, ok := applied[id]; ok && !widgets.Equal(earlier, e.to) {
				return nil, cluster.Errorf(cluster.Invalid, "%s is linked to another setting in this workflow, but you entered different values for them. Use the same value for both.", e.Name)
			}
			applied[id] = e.to
			if err := g.SetInput(id.Node, id.Input, e.to); err != nil {
				return nil, err
			}
			widget, located := d.widgetOf[id]
			complete = complete && located
			if complete {
				d.workflow.Set(widget, e.to)
			}
		}
	}
	all, err := rawjson.ParseObject(rawjson.OrEmpty(extra))
	if err != nil {
		return nil, err
	}
	if !complete {
		return withWorkflow(all, nil).Bytes(), nil
	}
	all = withWorkflow(all, d.workflow.Bytes())
	return all.Bytes(), nil
}
