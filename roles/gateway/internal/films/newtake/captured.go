package newtake

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/widgets"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

func target(id workflow.InputID) saved.Target { return saved.Target{Node: id.Node, Input: id.Input} }

// useCapture makes a template's source from the prompt that ComfyUI's page produced for it.
func (src *source) useCapture(c *templates.Capture, form templates.Form) {
	src.capture, src.graph = c, c.Graph()
	src.request = comfy.PromptRequest{Prompt: c.Prompt, ExtraData: withWorkflow(nil, c.Workflow).Bytes()}
	src.located = map[workflow.InputID]widgets.Widget{}
	for id, widget := range drawingOf(src.request.ExtraData, src.graph).widgetOf {
		if slices.Contains(c.Editable, target(id)) {
			src.located[id] = widget
		}
	}
	editable := func(all []templates.Field) []field {
		out := []field{}
		for _, f := range src.usable(all, nil) {
			switch {
			case !slices.ContainsFunc(f.Targets, func(t saved.Target) bool { return !src.canChange(inputID(t)) }):
				f.Dynamic = slices.Contains(c.Dynamic, f.Targets[0])
				out = append(out, f)
			case f.Kind.IsFile():
				src.declined = onlyInComfyUI(f.Label)
			}
		}
		return out
	}
	src.fields, src.others = editable(form.Fields), editable(form.Others)
}

// withoutCapture explains why a template that needs a capture can't be queued, or returns "".
func withoutCapture(t templates.Status) string {
	switch c := t.Capture; c.State {
	case status.CaptureNeedsNodes:
		if len(t.Classes) > 0 {
			return "This template can't run yet, because its " + cluster.Plain(t.Classes[0], 60) + " node isn't installed."
		}
	case status.CaptureFailed:
		return "Only ComfyUI can queue this workflow, because " + c.Detail + "."
	case status.CaptureDue, status.CaptureNeedsScripts:
		return "Your instructor hasn't prepared this template for the Film page yet. Until then, you can queue it from ComfyUI."
	}
	return ""
}

// buildCaptured returns a captured template's request with edits, its random choices made and its dates filled in.
func (src *source) buildCaptured(edits []edit, now time.Time) (*comfy.PromptRequest, error) {
	req := src.request
	graph, err := workflow.ParseGraph(req.Prompt)
	if err != nil {
		return nil, err
	}
	drawn, sent := drawingOf(req.ExtraData, graph), map[workflow.InputID]string{}
	edits, seed := slices.Clone(edits), []byte{}
	for _, e := range edits {
		seed = append(seed, e.to...)
	}
	for _, t := range src.capture.Dynamic {
		id := inputID(t)
		at := slices.IndexFunc(edits, func(e edit) bool { return slices.Contains(drawn.linkedInputs(e.id()), id) })
		if _, done := sent[id]; done {
			continue
		}
		if at < 0 {
			value := literal(graph, id)
			at, edits = len(edits), append(edits, edit{setting{Node: t.Node, Input: t.Input, Name: "the prompt", Value: value}, value})
		}
		text := rawjson.Scalar(edits[at].to)
		if !widgets.Equal(edits[at].to, edits[at].Value) {
			text = escapeTyped(text)
		}
		stored, expanded, ok := saved.ExpandText(text, seed)
		if !ok {
			return nil, invalid("The text in %s combines {a|b} choices with slashes in a way that can't be saved. Remove the slashes or the choices.", edits[at].Name)
		}
		edits[at].to = rawjson.Quote(stored)
		for _, linked := range drawn.linkedInputs(id) {
			if slices.Contains(src.capture.Dynamic, target(linked)) {
				sent[linked] = expanded
			}
		}
	}
	if req.ExtraData, err = drawn.apply(edits, graph, req.ExtraData); err != nil {
		return nil, err
	}
	for _, t := range src.capture.Placeholders {
		text, expanded := sent[inputID(t)]
		if !expanded {
			text = rawjson.Scalar(literal(graph, inputID(t)))
		}
		sent[inputID(t)] = saved.FillPlaceholders(text, graph, now)
	}
	for id, text := range sent {
		if err := graph.SetText(id.Node, id.Input, text); err != nil {
			return nil, err
		}
	}
	req.Prompt = graph.Bytes()
	return &req, nil
}

// Prompt returns the prompt of a template with its own files, and with new seeds that depend on id.
func (s *Service) Prompt(name, id string) (*workflow.Graph, error) {
	src, err := s.namedTemplate(name)
	if err != nil {
		return nil, err
	}
	req, err := src.build(src.newSeeds(src.seedGroups(), id, 0), s.Tables.TimeZone().In(s.Now()))
	if err != nil {
		return nil, err
	}
	return workflow.ParseGraph(req.Prompt)
}

// namedTemplate returns a template that the Film page can queue, even if it is hidden.
func (s *Service) namedTemplate(name string) (*source, error) {
	all := s.Catalog.Statuses()
	at := slices.IndexFunc(all, func(t templates.Status) bool { return t.Name == name })
	if at < 0 {
		return nil, cluster.Errorf(cluster.NotFound, "There is no template %.60q.", name)
	}
	src := s.readTemplate(all[at])
	if src.declined != "" {
		return nil, invalid("%s", src.declined)
	}
	return src, nil
}

// unreliableInputs returns a test for the inputs of a take that a pack's script may change when its workflow is
// reopened, as sliders and video loaders do. Seeds, texts and files keep their values, and so do the inputs that
// a template's capture has tried.
func (s *Service) unreliableInputs(src *source) func(workflow.InputID) bool {
	scripted, tried := map[string]bool{}, map[[2]string]bool{}
	if s.Catalog != nil && src.info != nil {
		for _, t := range s.Catalog.Templates.Now().ByName {
			if c := t.Conversion(src.info).Capture; c != nil {
				for _, at := range c.Editable {
					if n, ok := c.Graph().Node(at.Node); ok {
						tried[[2]string{n.ClassType, at.Input}] = true
					}
				}
			}
		}
	}
	return func(id workflow.InputID) bool {
		n, ok := src.graph.Node(id.Node)
		if !ok || workflow.IsSeed(id.Input) || tried[[2]string{n.ClassType, id.Input}] || rawjson.Begins(literal(src.graph, id)) == '"' {
			return false
		}
		if _, known := scripted[n.ClassType]; !known {
			class, _ := src.info.Class(n.ClassType)
			scripted[n.ClassType] = class != nil && saved.FromPack(class) && s.Known.HasScript(class)
		}
		return scripted[n.ClassType]
	}
}

// withoutWorkflow returns extra_data for a job that opens from its prompt.
func withoutWorkflow(extra json.RawMessage) json.RawMessage {
	return changeExtra(extra, func(extra *rawjson.Object) { *extra = withWorkflow(*extra, nil) })
}
