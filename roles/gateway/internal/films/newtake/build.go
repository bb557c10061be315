package newtake

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/widgets"
)

// build returns the source's request with edits made in both its prompt and its workflow.
//
// The form's controls are set by the converter. Other inputs, such as a seed inside a subgraph, are located by their
// value. If that fails, or a pack's script may undo it, a take's job is stored without a workflow and opens from its prompt, and a template is declined.
func (src *source) build(edits []edit, now time.Time) (*comfy.PromptRequest, error) {
	if src.capture != nil {
		return src.buildCaptured(edits, now)
	}
	controls, located, err := src.split(edits)
	if err != nil {
		return nil, err
	}
	req := src.request
	graph, err := workflow.ParseGraph(req.Prompt)
	if err != nil {
		return nil, err
	}
	if len(controls) > 0 || src.draft == nil {
		if graph, err = src.setControls(&req, graph, controls); err != nil {
			return nil, err
		}
	}
	if len(located) > 0 {
		if req.ExtraData, err = drawingOf(req.ExtraData, graph).apply(located, graph, req.ExtraData); err != nil {
			return nil, err
		}
		if slices.ContainsFunc(located, func(e edit) bool { return src.unreliable(e.id()) }) {
			req.ExtraData = withoutWorkflow(req.ExtraData)
		}
		if src.draft == nil {
			flow := comfy.Workflow(req.ExtraData)
			if flow == nil {
				return nil, invalid("%s", onlyInComfyUI(located[0].Name))
			}
			if graph, err = convert(flow, src.info); err != nil {
				return nil, err
			}
		}
	}
	if src.draft != nil && !now.IsZero() {
		src.refillFileNames(graph, comfy.Workflow(req.ExtraData), now)
	}
	req.Prompt = graph.Bytes()
	return &req, nil
}

// refillFileNames fills in a take's file names again, where the page has replaced a date or another node's value.
func (src *source) refillFileNames(graph *workflow.Graph, flow []byte, now time.Time) {
	const input = "filename_prefix"
	if src.info == nil || !bytes.Contains(flow, []byte("%")) || widgets.TooComplex(flow) {
		return
	}
	typed, _ := saved.Prompt(flow, src.info) // If it can't be read, the names stay.
	for _, n := range graph.Nodes {
		name, _ := rawjson.Text(typed[n.ID].Inputs[input])
		if sent, ok := n.Text(input); ok && sent != name && strings.Contains(name, "%") {
			_ = graph.SetText(n.ID, input, saved.FillPlaceholders(name, graph, now)) // It has that input.
		}
	}
}

// split returns the controls to set, with their new values, and the edits of all other inputs.
func (src *source) split(edits []edit) (controls []field, located []edit, err error) {
	for _, e := range edits {
		f, inForm := src.fieldFor(e.id())
		switch {
		case bytes.Equal(e.to, e.Value):
		case f.control:
			if f.Value = rawjson.Scalar(e.to); f.Dynamic {
				f.Value = escapeTyped(f.Value)
			}
			controls = append(controls, f)
		case dynamicPrompt.Match(e.to):
			return nil, nil, invalid("Only ComfyUI can choose between options such as {red|blue} in this workflow. Remove them from %s, or open it in ComfyUI.", e.Name)
		case inForm:
			for _, t := range f.Targets {
				e.Node, e.Input = t.Node, t.Input
				located = append(located, e)
			}
		default:
			located = append(located, e)
		}
	}
	for _, f := range src.allFields() {
		templateFile := src.draft == nil && f.control && f.Kind.IsFile() // If it isn't saved, it defaults to the user's first file.
		if (templateFile || f.expanded && len(edits) > 0) && !slices.ContainsFunc(controls, func(c field) bool { return c.Node == f.Node && c.Widget == f.Widget }) {
			if f.Dynamic {
				f.Value = braceEscaper.Replace(f.Value)
			}
			controls = append(controls, f)
		}
	}
	return controls, located, nil
}

// setControls changes the workflow of req, and returns its prompt. A template's prompt is converted
// whole. In a take's prompt, only the controls' inputs change.
func (src *source) setControls(req *comfy.PromptRequest, graph *workflow.Graph, controls []field) (*workflow.Graph, error) {
	var values []saved.Value
	for _, f := range controls {
		values = append(values, saved.Value{Node: f.Node, Widget: f.Widget, Value: f.Value})
	}
	flow := comfy.Workflow(req.ExtraData)
	if src.draft != nil {
		flow = widgets.Reopenable(flow)
	}
	flow, err := saved.WithValues(flow, src.info, values)
	if err != nil {
		return nil, err
	}
	req.ExtraData = changeExtra(req.ExtraData, func(extra *rawjson.Object) { *extra = withWorkflow(*extra, flow) })
	converted, err := convert(flow, src.info)
	if err != nil || src.draft == nil {
		return converted, err
	}
	for _, f := range controls {
		for _, t := range f.Targets {
			value := literal(converted, inputID(t))
			if value == nil || graph.SetInput(t.Node, t.Input, value) != nil {
				return nil, invalid("%s", onlyInComfyUI(f.Label))
			}
		}
	}
	return graph, nil
}

// changeExtra edits a source's extra_data, which is always an object.
func changeExtra(raw []byte, change func(*rawjson.Object)) []byte {
	extra, _ := rawjson.ParseObject(rawjson.OrEmpty(raw))
	change(&extra)
	return extra.Bytes()
}
