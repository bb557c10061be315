package inventory

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Voice is what one machine says through its ComfyUIs.
type Voice struct {
	// Core says that the machine holds the workshop's data. Others run participants'
	// code: what they say is a claim.
	Core bool
	Says []*Description // the newest first, at least one
}

// Agree makes one ComfyUI of all machines', which stand in the order in which they
// joined. Whatever only one has is there. Where they differ, core machines are
// believed before the others, then what most say, then who joined first: the
// newest would let one machine change what everybody sees, and a single honest
// one be outvoted by none.
func Agree(voices []Voice) *Description {
	e := &election{voices: voices, forms: map[string][]*workflow.Class{}}
	c := *e.first().Capabilities
	out := &Description{Capabilities: &c, Info: e.classes(), Forms: e.forms}
	c.Models, c.Embeddings, c.Saved = map[string][]string{}, nil, Saved{}
	c.Extensions, c.Web = nil, nil // a page gets these only as they were allowed: see PackOf
	c.ExperimentModels = map[string]json.RawMessage{}
	c.Metadata = elected(e, func(d *Description) map[string]json.RawMessage { return d.Metadata }, plain)
	c.Previews = elected(e, func(d *Description) map[string]WebFile { return d.Previews }, func(f WebFile) string { return f.Type + string(f.Body) })
	c.Subgraphs = elected(e, func(d *Description) map[string]json.RawMessage { return d.Subgraphs }, plain)
	replacements := elected(e, func(d *Description) map[string]json.RawMessage { return members(d.NodeReplacements) }, plain)
	maps.DeleteFunc(replacements, func(old string, _ json.RawMessage) bool { _, lives := out.Info.Class(old); return lives })
	c.NodeReplacements = rawjson.Encode(replacements)
	c.I18n = nil
	c.FileLists = elected(e, func(d *Description) map[string][]FileSource { return d.FileLists }, func(s []FileSource) string { return string(rawjson.Encode(s)) })
	for _, v := range e.believed() {
		for _, d := range v.Says {
			for folder, names := range d.Models {
				c.Models[folder] = append(c.Models[folder], names...)
			}
			c.Embeddings = append(c.Embeddings, d.Embeddings...)
			for folder, list := range d.ExperimentModels {
				c.ExperimentModels[folder] = addModels(c.ExperimentModels[folder], list)
			}
			c.Saved.Join(d.Saved)
			c.Workspaces = c.Workspaces || d.Workspaces // a worker without them checks each job itself
			own := d.I18n
			if !v.Core {
				own = translated(own, func(class string) bool { c, ok := out.Info.Class(class); return ok && c.Core() })
			}
			c.I18n = rawjson.Merge(c.I18n, own)
		}
	}
	for folder, names := range c.Models {
		c.Models[folder] = unique(names)
	}
	c.Embeddings = unique(c.Embeddings)
	return out
}

// unique sorts names, with slashes between folders, and leaves out doubles.
func unique(names []string) []string {
	for i, s := range names {
		names[i] = workflow.SlashedName(s)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// fill adds what is not there.
func fill[V any](to, from map[string]V) {
	for k, v := range from {
		if _, ok := to[k]; !ok {
			to[k] = v
		}
	}
}

// addModels joins two answers of /experiment/models/{folder}, keeping the first entry with each name.
func addModels(list, more json.RawMessage) json.RawMessage {
	first, err := rawjson.ParseArray(list)
	if err != nil {
		return more
	}
	second, _ := rawjson.ParseArray(more) // An invalid list adds nothing.
	seen := map[string]bool{}
	return rawjson.List(slices.DeleteFunc(append(first, second...), func(raw json.RawMessage) bool {
		model, _ := rawjson.ParseObject(raw)
		name := workflow.SlashedName(model.Text("name"))
		repeated := seen[name]
		seen[name] = true
		return repeated
	}))
}

// members is an object as a map; what is none is empty.
func members(raw json.RawMessage) map[string]json.RawMessage {
	o, _ := rawjson.ParseObject(raw)
	out := make(map[string]json.RawMessage, len(o))
	for _, f := range o {
		out[f.Key] = f.Value
	}
	return out
}

// election finds out whose word counts.
type election struct {
	voices []Voice
	forms  map[string][]*workflow.Class
}

// believed is the order in which machines speak where one value is as good as
// another.
func (e *election) believed() []Voice {
	out := slices.Clone(e.voices)
	slices.SortStableFunc(out, func(a, b Voice) int {
		switch {
		case a.Core == b.Core:
			return 0
		case a.Core:
			return -1
		}
		return 1
	})
	return out
}

// first is the ComfyUI that speaks for the rest where there can be only one: of the
// version that most have.
func (e *election) first() *Description {
	return e.voices[e.winner(func(i int) (string, bool) {
		var s comfy.SystemStats
		_ = json.Unmarshal(e.voices[i].Says[0].SystemStats, &s) // then it is of no version
		return s.System.ComfyUIVersion, true
	})].Says[0]
}

// winner is the machine whose word counts; word is false for one that has none.
// It is -1 when nobody has.
func (e *election) winner(word func(machine int) (string, bool)) int {
	words, spoke := make([]string, len(e.voices)), make([]bool, len(e.voices))
	for _, core := range []bool{true, false} {
		votes, best := map[string]int{}, -1
		for i, v := range e.voices {
			if v.Core == core {
				if words[i], spoke[i] = word(i); spoke[i] {
					votes[words[i]]++
				}
			}
		}
		for i, v := range e.voices {
			if v.Core == core && spoke[i] && (best < 0 || votes[words[i]] > votes[words[best]]) {
				best = i
			}
		}
		if best >= 0 {
			return best
		}
	}
	return -1
}

func plain(raw json.RawMessage) string { return string(raw) }

// elected joins maps: each value is the elected one. Values are the same if their
// words are.
func elected[V any](e *election, of func(*Description) map[string]V, word func(V) string) map[string]V {
	all := make([]map[string]V, len(e.voices))
	out := map[string]V{}
	for i, v := range e.voices {
		all[i] = map[string]V{}
		for _, d := range v.Says {
			fill(all[i], of(d))
		}
		fill(out, all[i])
	}
	for key := range out {
		out[key] = all[e.winner(func(i int) (string, bool) { v, ok := all[i][key]; return word(v), ok })][key]
	}
	return out
}

// classes are those of all machines. Models of all can be chosen.
func (e *election) classes() *workflow.ObjectInfo {
	var all []*workflow.Class
	seen := map[string]bool{}
	for _, v := range e.believed() {
		for _, d := range v.Says {
			for _, name := range d.Info.Names() {
				if !seen[name] {
					seen[name] = true
					all = append(all, e.class(name))
				}
			}
		}
	}
	return workflow.NewObjectInfo(all...)
}

// class is one class as it is agreed on.
func (e *election) class(name string) *workflow.Class {
	all := make([]*workflow.Class, len(e.voices)) // nil where a machine has none
	same := true
	var some *workflow.Class
	for i, v := range e.voices {
		for _, d := range v.Says {
			c, ok := d.Info.Class(name)
			switch {
			case !ok:
			case all[i] == nil:
				all[i] = c.Slashed()
			default: // another ComfyUI of this machine: it may have more models
				all[i] = all[i].Joined(c.Slashed())
			}
		}
		if all[i] != nil {
			same = same && (some == nil || string(some.Raw) == string(all[i].Raw))
			some = all[i]
		}
	}
	if same {
		return some
	}
	shapes := make([]string, len(all))
	for i, c := range all {
		if c != nil {
			shapes[i] = c.Shape()
		}
	}
	out := all[e.winner(func(i int) (string, bool) { return shapes[i], all[i] != nil })]
	if !out.Core() { // what a custom node lists may be files that only it knows
		for _, c := range all {
			if c != nil {
				out = out.Joined(c)
			}
		}
		return out
	}
	for _, in := range out.Inputs {
		if in.Type != workflow.TypeCombo || in.Options == nil {
			continue
		}
		agreed := e.withPackOptions(e.choices(all, in.Name), name, in.Name)
		if !slices.EqualFunc(agreed, in.Options, func(a, b json.RawMessage) bool { return string(a) == string(b) }) {
			out = out.WithRawOptions(in.Name, agreed)
		}
	}
	e.forms[name] = others(out, all)
	return out
}

// maxForms bounds what is kept of one class: versions, not machines, make forms.
const maxForms = 8

// others are the classes that take what the agreed one does not.
func others(agreed *workflow.Class, all []*workflow.Class) (out []*workflow.Class) {
	kept := map[string]bool{string(agreed.Raw): true}
	for _, c := range all {
		if c != nil && len(out) < maxForms && !kept[string(c.Raw)] && (c.Shape() != agreed.Shape() || offersMore(c, agreed)) {
			kept[string(c.Raw)] = true
			out = append(out, workflow.ParseClass(c.Name, slices.Clone(c.Raw))) // not the whole document with it
		}
	}
	return out
}

// offersMore reports whether a class has choices that another lacks. Files of input are no
// matter: each person has their own.
func offersMore(c, than *workflow.Class) bool {
	for _, in := range c.Inputs {
		known := map[string]bool{}
		other, _ := than.Input(in.Name)
		for _, o := range other.Options {
			known[string(o)] = true
		}
		if in.Upload == "" && slices.ContainsFunc(in.Options, func(o json.RawMessage) bool { return !known[string(o)] }) {
			return true
		}
	}
	return false
}

// choices is one list of a core class as it is agreed on, and the models of all.
func (e *election) choices(all []*workflow.Class, input string) []json.RawMessage {
	lists := make([][]json.RawMessage, len(all))
	for i, c := range all {
		in, _ := c.Input(input)
		lists[i] = in.Options
	}
	isFile := func(raw json.RawMessage) bool { name, ok := rawjson.Text(raw); return ok && workflow.IsModel(name) }
	at := e.winner(func(i int) (string, bool) {
		var fixed strings.Builder
		for _, v := range lists[i] {
			if !isFile(v) {
				fixed.Write(v)
				fixed.WriteByte(0)
			}
		}
		return fixed.String(), lists[i] != nil
	})
	if at < 0 {
		return nil
	}
	out := slices.Clone(lists[at])
	if len(out) > maxExtras && !slices.ContainsFunc(out, isFile) {
		return out // of samplers, say: no file belongs there
	}
	have := make(map[string]bool, len(out))
	for _, v := range out {
		have[string(v)] = true
	}
	for _, l := range lists {
		for _, v := range l {
			if isFile(v) && !have[string(v)] {
				have[string(v)] = true
				out = append(out, v)
			}
		}
	}
	return out
}

// maxPackOptions bounds the options that one machine's packs add to one list of a core class.
const maxPackOptions = 500

// withPackOptions adds the options that only some of a machine's ComfyUIs have, such as a pack's samplers.
// Like the pack's nodes, they are offered even if most machines do not have it.
func (e *election) withPackOptions(agreed []json.RawMessage, class, input string) []json.RawMessage {
	have := map[string]bool{}
	for _, option := range agreed {
		have[string(option)] = true
	}
	for _, v := range e.believed() {
		var options []string
		count, lists := map[string]int{}, 0
		for _, d := range v.Says {
			c, _ := d.Info.Class(class)
			if in, ok := c.Input(input); ok {
				lists++
				for _, option := range fixedOptions(in) {
					options, count[option] = append(options, option), count[option]+1
				}
			}
		}
		limit := len(agreed) + maxPackOptions
		for _, option := range options {
			if raw := rawjson.Encode(option); count[option] < lists && !have[string(raw)] && len(agreed) < limit {
				agreed, have[string(raw)] = append(agreed, raw), true
			}
		}
	}
	return agreed
}

// maxExtras is how many choices stand in a list of models that are none, "None" and
// the like.
const maxExtras = 3

// translated leaves of a machine's translations the names of custom nodes. All the
// rest would be written over the page's own words.
func translated(raw json.RawMessage, core func(class string) bool) json.RawMessage {
	out := rawjson.Object{}
	for language, all := range members(raw) {
		names := members(members(all)["nodeDefs"])
		maps.DeleteFunc(names, func(class string, _ json.RawMessage) bool { return core(class) })
		if len(names) > 0 {
			out = append(out, rawjson.Field{Key: language, Value: rawjson.Encode(map[string]any{"nodeDefs": names})})
		}
	}
	slices.SortFunc(out, func(a, b rawjson.Field) int { return strings.Compare(a.Key, b.Key) })
	return out.Bytes()
}
