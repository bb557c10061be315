package dailies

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
}

// costly are the settings that a render's time grows with.
var costly = []string{"steps", "width", "height", "length", "megapixels", "frames_number"}

// maxSettings bounds those of one graph.
const maxSettings = 300

// settingsOf lists them in the order of the graph. info may be nil.
func settingsOf(g *workflow.Graph, info *workflow.ObjectInfo) []setting {
	feeds := map[string]string{}
	for _, n := range g.Nodes {
		for _, in := range n.Inputs {
			if in.Link != nil && !slices.Contains(costly, feeds[in.Link.Node]) {
				feeds[in.Link.Node] = in.Name
			}
		}
	}
	out := []setting{}
	for _, n := range g.Nodes {
		for _, in := range n.Inputs {
			s := setting{Node: n.ID, Input: in.Name, Value: in.Raw, Name: in.Name, Of: cluster.Clip(cmp.Or(n.Title, n.ClassType), 100)}
			if in.Name == "value" {
				s.Name = cmp.Or(feeds[n.ID], in.Name)
			}
			text, isText := rawjson.Text(in.Raw)
			if class, ok := info.Class(n.ClassType); ok && isText && (workflow.IsModel(text) || in.Name == "sampler_name" || in.Name == "scheduler") {
				spec, _ := class.Input(in.Name)
				s.Options = spec.OptionNames()
			}
			s.Main = slices.Contains(costly, s.Name)
			if _, ok := number(in.Raw); (ok || len(s.Options) > 1) && !strings.HasSuffix(s.Name, "seed") && len(out) < maxSettings {
				out = append(out, s)
			}
		}
	}
	return out
}

func number(raw json.RawMessage) (float64, bool) {
	n, err := strconv.ParseFloat(strings.TrimSpace(string(raw)), 64)
	return n, err == nil && json.Valid(raw) // Python writes NaN
}

// same compares two plain values: 1 is 1.0.
func same(a, b json.RawMessage) bool {
	x, aNumber := number(a)
	if y, bNumber := number(b); aNumber || bNumber {
		return aNumber == bNumber && x == y
	}
	return rawjson.Scalar(a) == rawjson.Scalar(b)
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
		return nil, cluster.Errorf(cluster.Invalid, "A daily can differ from its draft in %d settings at most.", dailies.MaxChanges)
	}
	for _, w := range wanted {
		i := slices.IndexFunc(have, func(s setting) bool { return s.Node == w.Node && s.Input == w.Input })
		if i < 0 {
			return nil, cluster.Errorf(cluster.Invalid, "This take's workflow has no setting %.60q in node %.20s. Choose the settings for this take by itself.", w.Input, w.Node)
		}
		s := have[i]
		have = slices.Delete(have, i, i+1) // it is named once
		text, _ := rawjson.Text(w.Value)
		if _, ok := number(w.Value); !(ok && s.Options == nil) && !slices.Contains(s.Options, text) {
			return nil, cluster.Errorf(cluster.Invalid, "%.60s is not a value for %s.", w.Value, s.Name)
		}
		if !same(s.Value, w.Value) {
			out = append(out, edit{s, w.Value})
		}
	}
	if len(out) == 0 {
		return nil, cluster.Errorf(cluster.Invalid, "Change at least one setting: the same settings give the same take.")
	}
	return out, nil
}

// guess is how many milliseconds a daily takes whose draft took so many. It is an hour at most:
// a daily that is thought longer than the night would never be tried.
func guess(draft int64, edits []edit) int64 {
	factors := map[string]float64{} // a width that stands in two nodes counts once
	for _, e := range edits {
		from, _ := number(e.Value)
		if to, _ := number(e.to); e.Main && from > 0 && to > 0 {
			factors[e.Name] = min(1000, max(factors[e.Name], to/from))
		}
	}
	millis := float64(draft)
	for _, name := range costly {
		millis *= cmp.Or(factors[name], 1)
	}
	return int64(min(millis, 3_600_000))
}
