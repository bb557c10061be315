package capture

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/widgets"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// draft is a verified report, before its probes.
type draft struct {
	info     *workflow.ObjectInfo
	workflow json.RawMessage
	graph    *workflow.Graph
	// sent holds the page's values of the inputs for which graph has the text as it was typed.
	sent map[saved.Target]json.RawMessage
}

var errUnreadable = errors.New("ComfyUI's page sent something that isn't a workflow")

// verify checks that a report is of this template, and that reopening it gave the same prompt. It removes API keys.
func verify(t *templates.Template, info *workflow.ObjectInfo, r *report) (*draft, error) {
	flow, _ := saved.RemoveKeys(widgets.Reopenable(r.Reopened.Workflow), info, r.Reopened.Prompt)
	parse := func(prompt []byte) (*workflow.Graph, error) {
		prompt, _ = saved.RemoveKeys(prompt, info, r.Reopened.Workflow)
		return workflow.ParseGraph(prompt)
	}
	first, errFirst := parse(r.First)
	graph, err := parse(r.Reopened.Prompt)
	if _, editable := widgets.Parse(flow); !editable || errFirst != nil || err != nil {
		return nil, errUnreadable
	}
	if err := checkNodes(t.Data, flow, graph, info); err != nil {
		return nil, err
	}
	d := &draft{info: info, workflow: flow, graph: graph, sent: map[saved.Target]json.RawMessage{}}
	d.restoreTypedText()
	if changed := d.differences(first, nil); len(changed) > 0 {
		n, ok := graph.Node(changed[0].Node)
		if !ok {
			n, _ = first.Node(changed[0].Node)
		}
		return nil, fmt.Errorf("node %.20s (%.60s) changes when the workflow is reopened", n.ID, n.ClassType)
	}
	return d, nil
}

// checkNodes refuses a workflow or prompt with nodes that the template doesn't have, and a prompt that can't run.
func checkNodes(template, flow []byte, g *workflow.Graph, info *workflow.ObjectInfo) error {
	own, err := saved.Outline(template)
	reported, errReported := saved.Outline(flow)
	if err != nil || errReported != nil {
		return errUnreadable
	}
	inWorkflow, inPrompt := map[string]int{}, map[string]int{}
	for _, n := range own {
		inWorkflow[n.Type]++
		inPrompt[n.Type]++ // A pack's script may enable a node that was saved disabled.
	}
	added := func(class string) error { return fmt.Errorf("ComfyUI's page added a %.60q node to it", class) }
	for _, n := range reported {
		if inWorkflow[n.Type]--; inWorkflow[n.Type] < 0 {
			return added(n.Type)
		}
	}
	hasOutput := false
	for _, n := range g.Nodes {
		class, known := info.Class(n.ClassType)
		if !known {
			return fmt.Errorf("node %.20s isn't installed, or needs a node pack's scripts", n.ID)
		}
		if inPrompt[n.ClassType]--; inPrompt[n.ClassType] < 0 {
			return added(n.ClassType)
		}
		hasOutput = hasOutput || class.OutputNode
	}
	if class := templates.Unfit(g, info); class != "" {
		return fmt.Errorf("its %.60s node lacks a required setting", class)
	}
	if !hasOutput {
		return errors.New("it has no output node")
	}
	return nil
}

// restoreTypedText puts back the texts in which the page has made choices or filled in dates.
func (d *draft) restoreTypedText() {
	nodes, _ := saved.Prompt(d.workflow, d.info) // If it can't be converted, no text is restored.
	for _, n := range d.graph.Nodes {
		for i := range n.Inputs {
			in := n.Inputs[i]
			sent, isText := rawjson.Text(in.Raw)
			typed, _ := rawjson.Text(nodes[n.ID].Inputs[in.Name])
			if isText && typed != sent && strings.ContainsAny(typed, `{}%/`) && d.graph.SetText(n.ID, in.Name, typed) == nil {
				d.sent[saved.Target{Node: n.ID, Input: in.Name}] = in.Raw
			}
		}
	}
}

// differences lists the inputs in which a prompt differs from the draft's with some changes. A missing or added
// node has no Input. Seeds and restored texts vary by themselves, so they only count if they were changed.
func (d *draft) differences(got *workflow.Graph, changes map[saved.Target]json.RawMessage) (out []saved.Target) {
	for _, n := range got.Nodes {
		if own, ok := d.graph.Node(n.ID); !ok || own.ClassType != n.ClassType {
			out = append(out, saved.Target{Node: n.ID})
		}
	}
	for _, n := range d.graph.Nodes {
		other, ok := got.Node(n.ID)
		if !ok || len(other.Inputs) != len(n.Inputs) {
			out = append(out, saved.Target{Node: n.ID})
			continue
		}
		for _, in := range n.Inputs {
			at := saved.Target{Node: n.ID, Input: in.Name}
			want, changed := changes[at]
			if !changed {
				want = in.Raw
			}
			varies := !changed && in.Link == nil && (d.sent[at] != nil || workflow.IsSeed(in.Name))
			if value, ok := other.Input(in.Name); !ok || !varies && !sameJSON(value.Raw, want) {
				out = append(out, at)
			}
		}
	}
	return out
}

func sameJSON(a, b json.RawMessage) bool {
	var x, y any
	return json.Unmarshal(a, &x) == nil && json.Unmarshal(b, &y) == nil && reflect.DeepEqual(x, y)
}

// modelsOf lists a prompt's models whose folder is known.
func modelsOf(g *workflow.Graph, w *capabilities.Known) (out []templates.Model) {
	required := g.Models()
	for _, n := range g.Nodes {
		for _, in := range n.Inputs {
			folder := w.ModelFolder(n.ClassType, in.Name)
			if folder == "" && strings.Contains(strings.ToLower(in.Name), "lora") {
				folder = "loras"
			}
			alone := workflow.Graph{Nodes: []*workflow.Node{{Inputs: []workflow.Input{in}}}}
			for _, name := range alone.Models() {
				m := templates.Model{Folder: folder, Name: name}
				if (catalogue.ID{Folder: folder, Name: name}).Check() == nil && slices.Contains(required, name) && !slices.Contains(out, m) {
					out = append(out, m)
				}
			}
		}
	}
	return out
}
