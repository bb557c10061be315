package templates

import (
	"cmp"
	"embed"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

//go:embed workflows/*.json workflows/*.jpg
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
	Order    []string             // Names in the instructor's order
	Hidden   map[string]bool      // those that participants don't see

	sources map[string]string                  // see Status.Source; examples have none
	forms   map[string]*classroom.TemplateForm // the instructor's changes
}

// Template is one of them. It never changes.
type Template struct {
	Data    []byte // repaired, but with any API keys; see WithoutKeys
	ModTime time.Time

	problems []string    // stored values that open in the wrong fields and could not be repaired
	source   []byte      // the file's content, which gateways exchange
	version  cluster.Ref // the checksum of source
	added    int64       // when it was added from the dashboard
	needs    needs
	keyless  *keylessCopy
	served   *servedCopy
	preview  []byte

	capture    *Capture
	conversion *conversionCache
	namesPack  bool
	quickStart func() bool // Computed on first use, because it converts the workflow.
}

// Preview returns the JPEG that comes with a built-in example, or nil.
func (t *Template) Preview() []byte { return t.preview }

// Model is a file that a workflow loads.
type Model struct {
	Folder string `json:"folder"`
	Name   string `json:"name"`
}

// templateName is what pages accept in their address: no space, no slash.
var templateName = regexp.MustCompile(`^[a-zA-Z0-9_.-]+$`)

// examples returns copies of the built-in templates.
func examples(omitSketch bool) map[string]*Template {
	all := map[string]*Template{}
	for name, template := range parsedOwn() {
		if !omitSketch || !slices.ContainsFunc(template.needs.classes, func(class string) bool { return strings.HasPrefix(class, "Sketch") }) {
			all[name] = new(*template)
		}
	}
	return all
}

// newSet makes a Set. It still has to be arranged.
func newSet(all map[string]*Template, sources map[string]string) *Set {
	t := &Set{ByName: all, Names: slices.Sorted(maps.Keys(all)), Files: map[string][]string{}, sources: sources}
	raw := make([][]byte, len(t.Names))
	for i, name := range t.Names {
		raw[i] = all[name].Data
		all[name].needs.list(t.Files)
	}
	t.Inferred = inferClasses(raw)
	return t
}

// parsedOwn caches own, whose files are part of the program.
var parsedOwn = sync.OnceValue(own)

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
		out[path.Base(p)].preview, _ = ownWorkflows.ReadFile(stem(p) + ".jpg") // only some have one
	}
	if err != nil {
		panic("templates: " + err.Error()) // they are part of the program
	}
	return out
}

// Opens refuses what cannot open first: a name without .json.
func (t *Set) Opens(first string) error {
	switch {
	case t.ByName[first+".json"] == nil:
		return cluster.Errorf(cluster.Invalid, "Template %q not found. Available templates: %s.", first, strings.Join(t.stems(), ", "))
	case !CanOpen(first):
		return cluster.Errorf(cluster.Invalid, "The template %q can't be the default because of its file name. Rename it using only letters, digits, underscores, hyphens and dots.", first)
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

// Status is what the present workers lack for one template.
type Status struct {
	Name    string   `json:"name"`
	Empty   bool     `json:"empty"` // has no nodes at all
	Default bool     `json:"default"`
	Models  []Model  `json:"missing_models"`
	Classes []string `json:"missing_classes"`
	Ready   bool     `json:"ready"`

	Title     string      `json:"title"`
	Thumbnail cluster.Ref `json:"thumbnail,omitempty"` // changes when the image does
	Purpose   string      `json:"purpose,omitempty"`

	Hidden     bool              `json:"-"`
	Source     string            `json:"-"` // SourceAdded, SourceReplaced, SourceFolder or SourceExample
	Makes      string            `json:"makes,omitempty"`
	LoadsImage bool              `json:"-"`
	FP8File    string            `json:"-"` // see status.Template
	Paid       bool              `json:"-"` // it calls a paid service
	PaidOnly   bool              `json:"-"` // it calls a paid service and needs no GPU
	Rehearsal  operations.Result `json:"-"` // see Template.Result
	Version    cluster.Ref       `json:"-"`
	Changed    int64             `json:"-"` // milliseconds since 1970
	Capture    status.Capture    `json:"-"`
	LinksAgree bool              `json:"-"` // see status.Template
}

func (n needs) loads(kind string) bool {
	return slices.ContainsFunc(n.classes, func(class string) bool { return n.required[class] && LoadedMedia(class) == kind })
}

// lacking is what a worker with these classes and models lacks.
func (n needs) lacking(has func(class string) bool, there map[string][]string) (lacked []Model, classes []string) {
	lacked, classes = []Model{}, []string{}
	for _, class := range n.classes {
		if n.required[class] && !has(class) {
			classes = append(classes, class)
		}
	}
	for _, m := range n.models {
		if !slices.ContainsFunc(slices.Concat(there[m.Folder], there[workflow.ModelKind(m.Folder)]), func(have string) bool {
			return workflow.SlashedName(have) == m.Name
		}) {
			lacked = append(lacked, m)
		}
	}
	return lacked, classes
}

// Loads calls f for each model that a template loads when it runs, in the order of the templates' names.
// link is "" if the template names none. It leaves out hidden templates.
func (t *Set) Loads(f func(template string, m Model, link string)) {
	for _, name := range t.Names {
		if t.Hidden[name] {
			continue
		}
		n := t.ByName[name].needs
		for _, m := range n.models {
			f(stem(name), m.canonical(), n.link(m))
		}
	}
}

// OptionalModels is like Loads, for the models that a template loads only in bypassed or muted nodes,
// and for all models of hidden templates, so that they are not downloaded unasked.
func (t *Set) OptionalModels(f func(template string, m Model, link string)) {
	for _, name := range t.Names {
		n := t.ByName[name].needs
		optional := n.optional
		if t.Hidden[name] {
			optional = slices.Concat(n.models, optional)
		}
		for _, m := range optional {
			f(stem(name), m.canonical(), n.link(m))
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

// Status compares each template with the classes and models that workers have, in the instructor's order.
func (t *Set) Status(has func(class string) bool, there map[string][]string) []Status {
	out := make([]Status, 0, len(t.Names))
	for _, name := range t.Order {
		n := t.ByName[name].needs
		s := Status{Name: stem(name), Empty: len(n.classes) == 0, Hidden: t.Hidden[name], Source: cmp.Or(t.sources[name], SourceExample), Makes: t.ByName[name].Makes()}
		s.Default, s.LoadsImage, s.FP8File = s.Name == t.First, n.loads(MakesImage), n.fp8File()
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
