package capture

import (
	"encoding/json"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/widgets"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// testText shows whether a page makes choices in a text, and whether it fills in dates.
const testText = "test {a} %date:yyyy%"

var sentTestText = regexp.MustCompile(`^test (?:\{a\}|(a)) (?:%date:yyyy%|(\d{4}))$`)

// control is a widget with the inputs that it sets.
type control struct {
	widget widgets.Widget
	inputs []saved.Target
	test   json.RawMessage // nil if there is no other value to try
	kind   int
}

// The kinds of control. Each has its own probe, so that a pack that rejects one kind doesn't cost the others.
const (
	numbers = iota
	texts
	choices
	kinds
)

// probe is a set of controls that get their test values together.
type probe []*control

// controls lists the widgets whose place in the workflow is certain.
func (d *draft) controls() (all []*control) {
	flow, _ := widgets.Parse(d.workflow) // verify has parsed it
	byID := map[widgets.ID]*control{}
	for _, n := range d.graph.Nodes {
		class, _ := d.info.Class(n.ClassType)
		specs := class.Live(n)
		for _, in := range n.Inputs {
			if begins := rawjson.Begins(in.Raw); begins == '[' || begins == '{' {
				continue
			}
			widget, ok := flow.Locate(n, in)
			if !ok {
				continue
			}
			c := byID[widget.ID]
			if c == nil {
				at := slices.IndexFunc(specs, func(s workflow.InputSpec) bool { return s.Name == in.Name })
				if at < 0 {
					continue // Only the pack's script knows this input.
				}
				c = &control{widget: widget}
				c.test, c.kind = testValue(n.ClassType, specs[at], in.Raw)
				byID[widget.ID], all = c, append(all, c)
			}
			c.inputs = append(c.inputs, saved.Target{Node: n.ID, Input: in.Name})
		}
	}
	return all
}

// testValue returns the nearest other valid value, because a pack's own rounding shows in small changes.
func testValue(class string, spec workflow.InputSpec, value json.RawMessage) (test json.RawMessage, kind int) {
	switch spec.Type {
	case "INT", "FLOAT":
		var config struct{ Step float64 }
		_ = json.Unmarshal(spec.Config, &config) // It may have none.
		n, err := strconv.ParseFloat(string(value), 64)
		step := config.Step
		if step <= 0 || spec.Type == "INT" && step < 1 {
			step = 1
		}
		for _, other := range []float64{n + step, n - step, 1} {
			other = math.Round(other*1e6) / 1e6
			if err == nil && other != n && math.Abs(other) < 1<<53 && other >= bound(spec.Min, other) && other <= bound(spec.Max, other) {
				return strconv.AppendFloat(nil, other, 'f', -1, 64), numbers
			}
		}
	case "STRING":
		text, _ := rawjson.Text(value)
		if isData := strings.ContainsAny(text, "[{") && json.Valid([]byte(text)); !isData { // A script may fail to parse other text.
			return rawjson.Quote(testText), texts
		}
	case "BOOLEAN":
		return strconv.AppendBool(nil, string(value) != "true"), choices
	case workflow.TypeCombo:
		at := slices.IndexFunc(spec.Options, func(o json.RawMessage) bool { return !widgets.Equal(o, value) })
		if at >= 0 && spec.Upload == "" && templates.FileKind(class, spec) == "" {
			return spec.Options[at], choices
		}
	}
	return nil, kinds
}

func bound(limit *json.Number, otherwise float64) float64 {
	if limit == nil {
		return otherwise
	}
	n, _ := limit.Float64() // Too large a number gives infinity.
	return n
}

// probes depends only on the draft, so a tab's second report gets the same ones.
func (d *draft) probes() (out []probe) {
	all := d.controls()
	for kind := range kinds {
		if p := slices.DeleteFunc(slices.Clone(all), func(c *control) bool { return c.kind != kind }); len(p) > 0 {
			out = append(out, p)
		}
	}
	return out
}

func (d *draft) workflowWith(p probe) json.RawMessage {
	flow, _ := widgets.Parse(d.workflow) // verify has parsed it
	for _, c := range p {
		flow.Set(c.widget, c.test)
	}
	return flow.Bytes()
}

// conclude compares the probes' prompts with their test values.
func (d *draft) conclude(probes []probe, prompts []json.RawMessage) templates.Capture {
	out := templates.Capture{Workflow: d.workflow}
	for _, c := range d.controls() {
		if c.test == nil {
			out.Editable = append(out.Editable, c.inputs...)
		}
	}
	for i, p := range probes {
		if got, err := workflow.ParseGraph(prompts[i]); err == nil {
			d.addSurvivors(p, got, &out)
		}
	}
	for at, sent := range d.sent {
		if !slices.Contains(out.Dynamic, at) && !slices.Contains(out.Placeholders, at) {
			_ = d.graph.SetInput(at.Node, at.Input, sent) // It is that input's own value.
			out.Editable = slices.DeleteFunc(out.Editable, func(other saved.Target) bool { return other == at })
		}
	}
	out.Prompt = d.graph.Bytes()
	return out
}

// addSurvivors adds the controls of a probe whose test value was sent, and had no other effect.
func (d *draft) addSurvivors(p probe, got *workflow.Graph, out *templates.Capture) {
	changes, changedNodes := map[saved.Target]json.RawMessage{}, map[string]bool{}
	dynamic, dated := map[saved.Target]bool{}, map[saved.Target]bool{}
	for _, c := range p {
		for _, at := range c.inputs {
			changes[at], changedNodes[at.Node] = c.test, true
			if n, ok := got.Node(at.Node); ok && c.kind == texts {
				text, _ := n.Text(at.Input)
				if m := sentTestText.FindStringSubmatch(text); m != nil {
					changes[at], dynamic[at], dated[at] = rawjson.Quote(text), m[1] != "", m[2] != ""
				}
			}
		}
	}
	lost, disturbed := map[saved.Target]bool{}, map[string]bool{}
	for _, at := range d.differences(got, changes) {
		switch {
		case changes[at] != nil:
			lost[at] = true
		case changedNodes[at.Node]:
			disturbed[at.Node] = true
		default: // Another node has reacted. Only scripts do that, but it isn't known whose.
			maps.Copy(disturbed, d.packNodes())
		}
	}
	for _, c := range p {
		if slices.ContainsFunc(c.inputs, func(at saved.Target) bool { return lost[at] || disturbed[at.Node] }) {
			continue
		}
		for _, at := range c.inputs {
			if out.Editable = append(out.Editable, at); dynamic[at] {
				out.Dynamic = append(out.Dynamic, at)
			}
			if dated[at] {
				out.Placeholders = append(out.Placeholders, at)
			}
		}
	}
}

func (d *draft) packNodes() map[string]bool {
	ids := map[string]bool{}
	for _, n := range d.graph.Nodes {
		if class, _ := d.info.Class(n.ClassType); saved.FromPack(class) {
			ids[n.ID] = true
		}
	}
	return ids
}
