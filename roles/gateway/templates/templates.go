package templates

import (
	"bytes"
	"cmp"
	"embed"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

//go:embed workflows/*.json
var ownWorkflows embed.FS

// Pack is the name under which a page finds the workshop's templates.
const Pack = "workshop"

// Set is the workshop's workflows. They appear in every user's
// workflows folder as if they were files there, and are never written to: a
// user's own file of the same name hides one, deleting one hides it for them.
type Set struct {
	ByName   map[string]*Template // "name.json"
	Names    []string
	First    string               // opens on the first visit, without .json
	Inferred *workflow.ObjectInfo // the classes that they use, as far as they show them
	Files    map[string][]string  // the model files that they name, by folder
}

// Template is one of them. It never changes.
type Template struct {
	Data    []byte // the copy that is served
	ModTime time.Time
	source  []byte // the file's content, which gateways exchange
	needs   needs
}

// needs are what a workflow wants of a worker.
type needs struct {
	classes []string
	models  []Model
	named   []Model // models, and those that nodes name which do not run: a page looks for all
	links   map[Model]string
}

// list adds the files that the workflow names to lists by folder.
func (n needs) list(files map[string][]string) {
	for _, m := range slices.Concat(n.models, n.named) {
		if !slices.Contains(files[m.Folder], m.Name) {
			files[m.Folder] = append(files[m.Folder], m.Name)
			slices.Sort(files[m.Folder])
		}
	}
}

// Model is a file that a workflow loads.
type Model struct {
	Folder string `json:"folder"`
	Name   string `json:"name"`
}

// templateName is what pages accept in their address: no space, no slash.
var templateName = regexp.MustCompile(`^[a-zA-Z0-9_.-]+$`)

// newSet makes a Set; of none it is the small ones of this package. first is the name of the
// one that opens first, "" = the usual one.
func newSet(all map[string]*Template, first string) *Set {
	if len(all) == 0 {
		all = own()
	}
	t := &Set{ByName: all, Names: slices.Sorted(maps.Keys(all)), Files: map[string][]string{}}
	raw := make([][]byte, len(t.Names))
	for i, name := range t.Names {
		raw[i] = all[name].Data
		all[name].needs.list(t.Files)
	}
	t.Inferred = inferClasses(raw)
	t.First = t.choose(strings.TrimSuffix(first, ".json"))
	return t
}

// own are the small ones of this package.
func own() map[string]*Template {
	out := map[string]*Template{}
	paths, err := fs.Glob(ownWorkflows, "workflows/*.json")
	for _, p := range paths {
		var raw []byte
		if raw, err = ownWorkflows.ReadFile(p); err == nil {
			out[path.Base(p)], err = newTemplate(path.Base(p), raw, time.Unix(0, 0))
		}
		if err != nil {
			break
		}
	}
	if err != nil {
		panic("templates: " + err.Error()) // they are part of the program
	}
	return out
}

// choose is what opens on the first visit: what was asked for, else the workshop's usual
// one, else the first that is not empty.
func (t *Set) choose(first string) string {
	if t.Opens(first) == nil {
		return first
	}
	for _, name := range append([]string{"flux2_klein_9b_text_to_image.json", "first_picture.json"}, t.Names...) {
		if one := t.ByName[name]; one != nil && len(one.needs.classes) > 0 && t.Opens(stem(name)) == nil {
			return stem(name)
		}
	}
	return ""
}

// Opens refuses what cannot open first: a name without .json.
func (t *Set) Opens(first string) error {
	switch {
	case t.ByName[first+".json"] == nil:
		return cluster.Errorf(cluster.Invalid, "There is no template %q. There are: %s.", first, strings.Join(t.stems(), ", "))
	case !CanOpen(first):
		return cluster.Errorf(cluster.Invalid, "The template %q cannot open first, because of its name. Rename its file: only letters, digits, _, - and dots.", first)
	}
	return nil
}

func (t *Set) stems() (out []string) {
	for _, name := range t.Names {
		out = append(out, stem(name))
	}
	return out
}

// CanOpen reports whether pages take a template's name in their address.
func CanOpen(name string) bool { return templateName.MatchString(name) }

// graph is the part of a saved workflow that says what it needs.
type savedNode struct {
	Type       string          `json:"type"`
	Mode       int             `json:"mode"`
	Values     json.RawMessage `json:"widgets_values"`
	Inputs     []savedInput    `json:"inputs"`
	Outputs    []savedInput    `json:"outputs"`
	Properties struct {
		Models []struct {
			Name      string `json:"name"`
			Directory string `json:"directory"`
			URL       any    `json:"url"`
		} `json:"models"`
	} `json:"properties"`
}

type savedWorkflow struct {
	Nodes       []savedNode `json:"nodes"`
	Definitions struct {
		Subgraphs []struct {
			ID    string      `json:"id"`
			Nodes []savedNode `json:"nodes"`
		} `json:"subgraphs"`
	} `json:"definitions"`
}

// Modes of a node that is not executed.
const (
	modeNever  = 2
	modeBypass = 4
)

// pageOnly are node types that live in the page and are never sent.
func pageOnly() []string { return []string{"Note", "MarkdownNote", "Reroute", "PrimitiveNode"} }

// loaders name the folder of the model in a loader's first widget, for
// templates that do not say it.
func loaders() map[string]string {
	return map[string]string{"UNETLoader": "diffusion_models", "CheckpointLoaderSimple": "checkpoints", "VAELoader": "vae", "CLIPLoader": "text_encoders", "LoraLoaderModelOnly": "loras", "LatentUpscaleModelLoader": "latent_upscale_models"}
}

// Why a file is no template.
var (
	errDamaged  = errors.New("it is cut off or damaged")
	errExported = errors.New("it was exported for programs; in ComfyUI use Save or Export, not Export (API)")
	errOther    = errors.New("ComfyUI did not save it")
)

// needsOf walks the nodes that would run, into subgraphs that are used.
func needsOf(raw []byte) (needs, error) {
	var w savedWorkflow
	err := json.Unmarshal(raw, &w)
	switch {
	case !json.Valid(raw):
		return needs{}, errDamaged
	case err == nil && w.Nodes == nil && bytes.Contains(raw, []byte(`"class_type"`)):
		return needs{}, errExported
	case err != nil || w.Nodes == nil:
		return needs{}, errOther
	}
	sub := map[string][]savedNode{}
	for _, s := range w.Definitions.Subgraphs {
		sub[s.ID] = s.Nodes
	}
	n := needs{links: map[Model]string{}}
	entered := map[string]bool{}
	var walk func([]savedNode)
	walk = func(nodes []savedNode) {
		for _, node := range nodes {
			if node.Mode == modeBypass || node.Mode == modeNever || slices.Contains(pageOnly(), node.Type) {
				continue
			}
			if inner, ok := sub[node.Type]; ok {
				if !entered[node.Type] {
					entered[node.Type] = true
					walk(inner)
				}
				continue
			}
			n.classes = append(n.classes, node.Type)
			n.addModels(node)
		}
	}
	walk(w.Nodes)
	for _, nodes := range append(slices.Collect(maps.Values(sub)), w.Nodes) {
		for _, node := range nodes {
			for _, m := range node.Properties.Models {
				if m.Name != "" && m.Directory != "" {
					n.named = append(n.named, Model{m.Directory, m.Name})
					link, _ := m.URL.(string)
					n.links[Model{m.Directory, m.Name}] = max(link, n.links[Model{m.Directory, m.Name}]) // the same in whatever order
				}
			}
		}
	}
	slices.Sort(n.classes)
	n.classes = slices.Compact(n.classes)
	slices.SortFunc(n.models, func(a, b Model) int { return cmp.Or(cmp.Compare(a.Folder, b.Folder), cmp.Compare(a.Name, b.Name)) })
	n.models = slices.Compact(n.models)
	return n, nil
}

func (n *needs) addModels(node savedNode) {
	var values []any
	_ = json.Unmarshal(node.Values, &values) // an object, or none: it names no file
	named := func(name string) bool { return slices.Contains(values, any(name)) }
	found := false
	for _, m := range node.Properties.Models {
		if m.Name != "" && m.Directory != "" && (named(m.Name) || len(values) == 0) {
			n.models = append(n.models, Model{m.Directory, m.Name})
			found = true
		}
	}
	if folder, ok := loaders()[node.Type]; ok && !found && len(values) > 0 {
		if name, ok := values[0].(string); ok && name != "" {
			n.models = append(n.models, Model{folder, name})
		}
	}
}

// Status is what the present workers lack for one template.
type Status struct {
	Name    string   `json:"name"`
	Empty   bool     `json:"empty"` // has no nodes at all
	Default bool     `json:"default"`
	Models  []Model  `json:"missing_models"`
	Classes []string `json:"missing_classes"`
	Ready   bool     `json:"ready"`
}

// lacking is what a worker with these classes and models lacks.
func (n needs) lacking(has func(class string) bool, there map[string][]string) (lacked []Model, classes []string) {
	lacked, classes = []Model{}, []string{}
	for _, class := range n.classes {
		if !has(class) {
			classes = append(classes, class)
		}
	}
	for _, m := range n.models {
		if !slices.ContainsFunc(there[m.Folder], func(have string) bool { return path.Base(strings.ReplaceAll(have, `\`, "/")) == m.Name }) {
			lacked = append(lacked, m)
		}
	}
	return lacked, classes
}

// Loads calls f for each model that a template loads when it runs, in the order of the templates' names.
// link is "" if the template names none.
func (t *Set) Loads(f func(template string, m Model, link string)) {
	for _, name := range t.Names {
		n := t.ByName[name].needs
		for _, m := range n.models {
			f(stem(name), Model{workflow.ModelKind(m.Folder), workflow.SlashedName(m.Name)}, n.links[m])
		}
	}
}

// stem is a template's name without its ending.
func stem(file string) string { return strings.TrimSuffix(file, ".json") }

// WorkerLacks is what one worker lacks for one template.
type WorkerLacks struct {
	Worker   cluster.WorkerID
	Template string
	Models   []Model
	Classes  []string
}

// Status compares each template with the classes and models that workers have.
func (t *Set) Status(has func(class string) bool, there map[string][]string) []Status {
	out := make([]Status, 0, len(t.Names))
	for _, name := range t.Names {
		n := t.ByName[name].needs
		s := Status{Name: stem(name), Empty: len(n.classes) == 0}
		s.Default = s.Name == t.First
		s.Models, s.Classes = n.lacking(has, there)
		s.Ready = !s.Empty && len(s.Models)+len(s.Classes) == 0
		out = append(out, s)
	}
	return out
}

// Compare lists what a worker that describes itself so lacks.
func (t *Set) Compare(info *workflow.ObjectInfo, c *inventory.Capabilities) (out []WorkerLacks) {
	renamed := inventory.OldNames(c.NodeReplacements)
	has := func(class string) bool {
		_, ok := info.Class(class)
		return ok || renamed[class]
	}
	for _, name := range t.Names {
		if m, classes := t.ByName[name].needs.lacking(has, c.Models); len(m)+len(classes) > 0 {
			out = append(out, WorkerLacks{Template: stem(name), Models: m, Classes: classes})
		}
	}
	return out
}
