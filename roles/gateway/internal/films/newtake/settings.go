package newtake

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/widgets"
)

// setting is a value of a graph that a daily can have otherwise: a number, a model or a sampler.
// Seeds and words are none: with others it would be another shot.
type setting struct {
	Node    string          `json:"node"`
	Input   string          `json:"input"`
	Value   json.RawMessage `json:"value"`
	Name    string          `json:"name"` // the input's, or of the one that gets it from a node that only holds it
	Of      string          `json:"of"`   // the node's title
	Main    bool            `json:"main"` // drafts are usually made cheap by it
	Options []string        `json:"options,omitempty"`
	Step    int             `json:"step,omitempty"` // a size that is not a multiple of it may be rounded
}

func (s setting) id() workflow.InputID { return workflow.InputID{Node: s.Node, Input: s.Input} }

// costly are the settings that a render's time grows with, in the order in which the page offers them.
var costly = []string{"steps", "width", "height", "megapixels", "length", "duration"}

// frameAliases are other names that nodes have for "length".
var frameAliases = []string{"frames_number", "num_frames", "video_frames"}

// maxSettings bounds those of one graph.
const maxSettings = 300

// settingsOf lists the main settings of the given output nodes, then all others in the order of the
// graph. info may be nil.
func settingsOf(g *workflow.Graph, outputs []string, info *workflow.ObjectInfo) []setting {
	usage := g.Usage(outputs...)
	out, size := []setting{}, g.ProbeSize(info, outputs...)
	for _, n := range g.Nodes {
		for _, in := range n.Inputs {
			s := setting{Node: n.ID, Input: in.Name, Value: in.Raw, Of: cluster.Clip(cmp.Or(n.Title, n.ClassType), 100)}
			text, isText := rawjson.Text(in.Raw)
			if class, ok := info.Class(n.ClassType); ok && isText && (workflow.IsModel(text) || in.Name == "sampler_name" || in.Name == "scheduler") {
				spec, _ := class.Input(in.Name)
				s.Options = spec.OptionNames()
			}
			if _, ok := number(in.Raw); !ok && len(s.Options) <= 1 || n.ClassType == "CustomCombo" { // the page derives its index
				continue
			}
			s.Name = nameOf(s.id(), usage)
			s.Main = usage.Nodes[n.ID] && slices.Contains(costly, s.Name) && n.ClassType != "ImageFromBatch" // its length only trims
			if s.Main && (s.Name == "width" || s.Name == "height") {
				s.Step = size.Step(s.id())
			}
			if !workflow.IsSeed(s.Name) {
				out = append(out, s)
			}
		}
	}
	rank := func(s setting) int {
		if !s.Main {
			return len(costly)
		}
		return slices.Index(costly, s.Name)
	}
	slices.SortStableFunc(out, func(a, b setting) int { return rank(a) - rank(b) })
	return out[:min(len(out), maxSettings)]
}

// nameOf names a literal after the input that finally receives it, through primitives, switches
// and arithmetic.
func nameOf(id workflow.InputID, usage workflow.Usage) string {
	targets, operands := canonical(usage.Targets[id]), canonical(usage.Operands[id])
	feeds := slices.Concat(targets, operands)
	if i := slices.IndexFunc(feeds, workflow.IsSeed); i >= 0 {
		return feeds[i]
	}
	if i := slices.IndexFunc(feeds, func(name string) bool { return name == "fps" || name == "frame_rate" }); i >= 0 {
		return feeds[i] // it may also multiply a duration
	}
	for _, name := range costly {
		if slices.Contains(targets, name) {
			return name
		}
	}
	switch sized := slices.DeleteFunc(operands, func(name string) bool { return !slices.Contains(costly, name) }); {
	case len(sized) == 1 && sized[0] == "length":
		return "duration" // the frame count is calculated from it
	case len(sized) == 1:
		return sized[0]
	case len(targets) > 0:
		return targets[0]
	}
	return canonical([]string{strings.TrimPrefix(id.Input, "resize_type.")})[0]
}

// canonical returns input names with one name for the frame count, and each name once.
func canonical(names []string) []string {
	var out []string
	for _, name := range names {
		if slices.Contains(frameAliases, name) {
			name = "length"
		}
		if !slices.Contains(out, name) {
			out = append(out, name)
		}
	}
	return out
}

// onePerWidget drops the settings that share their widget with an earlier one.
func onePerWidget(settings []setting, d drawing) []setting {
	seen := map[workflow.InputID]bool{}
	return slices.DeleteFunc(settings, func(s setting) bool {
		first := d.linkedInputs(s.id())[0]
		duplicate := seen[first]
		seen[first] = true
		return duplicate
	})
}

func number(raw json.RawMessage) (float64, bool) {
	n, err := strconv.ParseFloat(strings.TrimSpace(string(raw)), 64)
	return n, err == nil && json.Valid(raw) // Python writes NaN
}

// edit is a setting with its new value.
type edit struct {
	setting
	to json.RawMessage
}

func (e edit) change() dailies.Change {
	return dailies.Change{Name: cluster.Clip(e.Name, 100), From: cluster.Clip(rawjson.Scalar(e.Value), 100), To: cluster.Clip(rawjson.Scalar(e.to), 100)}
}

// editsOf holds what is wanted against what there is. Errors are Invalid.
func editsOf(have, wanted []setting) (out []edit, err error) {
	if len(wanted) > dailies.MaxChanges {
		return nil, cluster.Errorf(cluster.Invalid, "You can change up to %d settings for an overnight render.", dailies.MaxChanges)
	}
	for _, w := range wanted {
		i := slices.IndexFunc(have, func(s setting) bool { return s.Node == w.Node && s.Input == w.Input })
		text, isText := rawjson.Text(w.Value)
		if i < 0 {
			advice := "Schedule its overnight render separately."
			if isText && !workflow.IsModel(text) && w.Input != "sampler_name" && w.Input != "scheduler" {
				advice = "An overnight render keeps the prompt of its draft. To change any text, make a new draft in ComfyUI."
			}
			return nil, cluster.Errorf(cluster.Invalid, "This take's workflow has no %.60q setting in node %.20s. %s", w.Input, w.Node, advice)
		}
		s := have[i]
		have = slices.Delete(have, i, i+1) // it is named once
		if _, ok := number(w.Value); !(ok && s.Options == nil) && !slices.Contains(s.Options, text) {
			return nil, cluster.Errorf(cluster.Invalid, "%.60s is not a valid value for %s.", w.Value, s.Name)
		}
		if !widgets.Equal(s.Value, w.Value) {
			out = append(out, edit{s, w.Value})
		}
	}
	if len(out) == 0 {
		return nil, cluster.Errorf(cluster.Invalid, "Change at least one setting. The same settings would produce the same take.")
	}
	return out, nil
}
