package shots

import (
	"cmp"
	"encoding/json"
	"hash/maphash"
	"maps"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/redact"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
)

// Shot identifies the takes of one workflow.
type Shot struct {
	Key  string // "" if the job came without a workflow
	Name string // "" if the workflow has no name
}

type workflow struct {
	userdata.Source
	outline
	key string // of the shot that its jobs belong to
}

// List is one user's shots at one moment.
type List struct {
	// Film is the ID of the film for which Assign and NewShot work. It starts as the film last opened.
	Film string

	openedFilm string // has the shots that no film lists
	seed       maphash.Seed
	workflows  []*workflow // templates, then handouts, then the user's own from the oldest
	names      map[string]string
	templates  map[string][]*workflow // by every id with which they were ever served
	opened     []*workflow            // official templates that the user opened recently
	used       map[string]usage
	keysByName map[string]string // the key last used, by the nameKey of a workflow id and a job title

	title   func(name string) string // may be nil
	stored  map[storedAs]bool        // see records
	renamed map[string]string        // titles by key
	planned map[string]string        // titles from prompts, by key
	films   map[string]string        // film IDs, by key
	binned  []storedAs               // see records
	began   map[storedAs]int64       // see records
	filter  *redact.Filter
}

func newList(seed maphash.Seed, workflows []*workflow, used map[string]usage) *List {
	rank := map[userdata.Origin]int{userdata.OriginTemplate: 0, userdata.OriginHandout: 1, userdata.OriginUser: 2}
	slices.SortFunc(workflows, func(a, b *workflow) int {
		return cmp.Or(cmp.Compare(rank[a.Origin], rank[b.Origin]), cmp.Compare(a.Created, b.Created), cmp.Compare(a.Name, b.Name))
	})
	l := &List{
		seed: seed, workflows: workflows, used: used,
		names: map[string]string{}, templates: map[string][]*workflow{}, keysByName: map[string]string{},
	}
	for _, key := range slices.Sorted(maps.Keys(used)) {
		name := nameKey(WorkflowID(key), used[key].name)
		if used[key].last > used[l.keysByName[name]].last {
			l.keysByName[name] = key
		}
	}
	for _, w := range workflows {
		if w.Origin == userdata.OriginTemplate && w.Created == 0 {
			l.addTemplate(w.id, w)
			l.addTemplate(w.formerID, w)
		}
	}
	for _, w := range workflows {
		if w.id != "" {
			w.key = l.keyOf(w)
			l.names[w.key] = w.Name
		}
	}
	for _, w := range workflows {
		// Earlier releases recorded the takes of a handout under its plain id.
		if w.Origin == userdata.OriginHandout && w.id != "" && l.names[w.id] == "" {
			l.names[w.id] = w.Name
		}
	}
	return l
}

func (l *List) addTemplate(id string, w *workflow) {
	if id != "" && !slices.Contains(l.templates[id], w) {
		l.templates[id] = append(l.templates[id], w)
		l.names[id] = cmp.Or(l.names[id], w.Name)
	}
}

// keyOf must be called in the order of l.workflows: the first workflow with an id gets that id as its key.
func (l *List) keyOf(w *workflow) string {
	if w.Origin != userdata.OriginUser {
		if owners := l.templates[w.id]; len(owners) == 1 && owners[0].Name == w.Name {
			return w.id
		}
		return nameKey(w.id, w.Name)
	}
	own := copyKey(w.id, w.Created)
	_, ownUsed := l.used[own]
	original, originalUsed := l.used[w.id]
	// A copy that was saved after the original had run doesn't inherit its takes when the original is deleted.
	isOriginal := l.names[w.id] == "" && (original.name == "" || original.name == w.Name || w.Created <= original.first)
	earlier := l.keysByName[nameKey(w.id, w.Name)]
	switch {
	case l.names[own] != "": // saved in the same millisecond as another copy, by an import for example
		return nameKey(w.id, w.Name)
	case ownUsed:
		return own
	case isOriginal && originalUsed:
		return w.id
	case earlier != "" && l.names[earlier] == "": // saved under the name of its tab, or overwritten by Save As
		return earlier
	case isOriginal:
		return w.id
	}
	return own
}

// Names returns the names of all saved workflows, templates and handouts by their keys. It leaves out an id that
// several templates shared, which does not say which of them is meant.
func (l *List) Names() map[string]string {
	names := maps.Clone(l.names)
	maps.DeleteFunc(names, func(key, _ string) bool { return len(l.templates[key]) > 1 })
	return names
}

// Title returns the name to show for a shot, such as its template's title. Links and exports use the name itself.
func (l *List) Title(name string) string {
	if l.title == nil {
		return name
	}
	return l.title(name)
}

// Titles returns the titles of the workflows in Names, by the same keys, and those of renamed shots.
func (l *List) Titles() map[string]string {
	titles := l.Names()
	for key, name := range titles {
		titles[key] = l.Title(name)
	}
	maps.Copy(titles, l.renamed)
	return titles
}

// Lookup returns the shot of a stored take or job, given its stored key and its main model.
//
// Earlier releases recorded a template's takes under the id in its file. They belong to the template's present shot.
// Where templates shared that id, the model tells them apart.
func (l *List) Lookup(key, model string) Shot {
	id, name, _ := strings.Cut(key, nameMark)
	owners := l.templates[id]
	i := slices.IndexFunc(owners, func(w *workflow) bool {
		return w.Name == name || name == "" && model != "" && w.mentions(l.seed, model)
	})
	if i >= 0 || name == "" && len(owners) > 0 {
		owner := owners[max(i, 0)]
		return Shot{cmp.Or(owner.key, key), owner.Name}
	}
	return Shot{l.filter.Text(key), l.filter.Text(cmp.Or(l.names[key], name, l.used[key].name))}
}

// Assign returns the name of a job that is being queued and the key to store, given its extra_data and its main model.
// The name is the shot's title if the user renamed it.
func (l *List) Assign(extraData json.RawMessage, model string) Shot {
	s := l.assign(extraData, model)
	s.Name = cmp.Or(l.Renamed(l.Lookup(s.Key, model)), s.Name)
	return s
}

func (l *List) assign(extraData json.RawMessage, model string) Shot {
	h, id := HintOf(extraData), cluster.Clip(comfy.WorkflowID(extraData), maxKey)
	_, known := l.used[h.Shot]
	if h.Shot != "" && len(h.Shot) <= maxKey && (known || WorkflowID(h.Shot) == id || strings.Contains(h.Shot, newShotMark)) {
		return Shot{h.Shot, l.Lookup(h.Shot, model).Name}
	}
	var candidates []*workflow
	for _, w := range l.workflows {
		if id != "" && (w.id == id || w.formerID == id) {
			candidates = append(candidates, w)
		}
	}
	for _, w := range l.opened {
		if w.id == id && h.Name == "" {
			candidates = append(candidates, w)
		}
	}
	name := h.workflowName()
	for _, wanted := range []string{h.Name, name} {
		if i := slices.IndexFunc(candidates, func(w *workflow) bool { return w.Name == wanted }); i >= 0 {
			return l.shotOf(candidates[i], id)
		}
	}
	switch {
	case name != "" && (!h.Saved || len(candidates) == 0):
		return Shot{cmp.Or(l.preferFilm(l.keyNamed(name), name), nameKey(id, name)), name}
	case len(candidates) == 0:
		return Shot{Key: id}
	}
	return l.shotOf(l.closest(candidates, comfy.Workflow(extraData)), id)
}

// keyNamed returns the key of an existing shot with this name, or "". ComfyUI generates a new id for a workflow that
// has none, and newer frontends may do so for a reopened take; the jobs still belong to the shot of that name.
func (l *List) keyNamed(name string) string {
	for _, w := range l.workflows {
		if w.Name == name && w.key != "" {
			return w.key
		}
	}
	for _, key := range slices.Sorted(maps.Keys(l.used)) {
		if key != "" && l.Lookup(key, "").Name == name {
			return key
		}
	}
	return ""
}

// preferFilm replaces the key of another film's shot if l.Film has a shot with the same name or title.
func (l *List) preferFilm(key, name string) string {
	if key == "" || l.filmOf(key) == l.Film {
		return key
	}
	for _, own := range l.Keys() {
		if s := l.Lookup(own, ""); own != "" && l.filmOf(own) == l.Film && (s.Name == name || l.TitleOf(s) == name) {
			return own
		}
	}
	return key
}

func (l *List) filmOf(key string) string { return cmp.Or(l.films[key], l.openedFilm) }

// shotOf returns the shot of a job that was queued from w with this id. A tab that has been open since an earlier
// release still has a template's former id.
func (l *List) shotOf(w *workflow, id string) Shot {
	switch {
	case w.id == id:
		return Shot{w.key, w.Name}
	case len(l.templates[id]) == 1:
		return Shot{id, w.Name}
	}
	return Shot{nameKey(id, w.Name), w.Name}
}

// closest picks the workflow that differs least from the queued one, and among equals the one saved last.
func (l *List) closest(candidates []*workflow, queued []byte) *workflow {
	if len(candidates) == 1 {
		return candidates[0]
	}
	o := outlineOf(l.seed, queued)
	slices.Reverse(candidates) // MinFunc returns the first of equals
	return slices.MinFunc(candidates, func(a, b *workflow) int {
		return cmp.Or(cmp.Compare(o.distance(a.outline), o.distance(b.outline)), cmp.Compare(b.Modified, a.Modified))
	})
}
