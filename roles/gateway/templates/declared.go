package templates

import (
	"cmp"
	"encoding/json"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Source is where a template says that a model is, and which file it expects. Either may be empty.
type Source struct {
	Link   string
	SHA256 cluster.Ref
}

// Sources lists the different sources that a template gives for a model, as Loads and OptionalModels name both.
func (t *Set) Sources(template string, m Model) []Source {
	return t.ByName[template+".json"].needs.sources[m]
}

// canonical is the model under the folder name that the catalogue uses.
func (m Model) canonical() Model { return Model{workflow.ModelKind(m.Folder), m.Name} }

// link is the first one that the workflow gives for a model, or "".
func (n needs) link(m Model) (link string) {
	for _, s := range n.sources[m.canonical()] {
		link = cmp.Or(link, s.Link)
	}
	return link
}

// addSources notes what a node says about a model. The workflow's own list fills in what the node leaves out.
func (n needs) addSources(m Model, ofNode, shared []declaredModel) {
	m = m.canonical()
	var s Source
	for _, list := range [][]declaredModel{ofNode, shared} {
		d, ok := findDeclared(list, m.Folder, m.Name)
		if !ok || d.model().canonical().Folder != m.Folder {
			continue
		}
		// A checksum belongs to the link that it is given with.
		if more := d.source(); s.Link == "" || more.Link == "" || more.Link == s.Link {
			s = Source{cmp.Or(s.Link, more.Link), cmp.Or(s.SHA256, more.SHA256)}
		}
	}
	if s != (Source{}) && !slices.Contains(n.sources[m], s) {
		n.sources[m] = append(n.sources[m], s)
	}
}

// declaredModel is an entry of a node's properties.models, or of a workflow's top-level models.
type declaredModel struct {
	Name      string `json:"name"`
	Directory string `json:"directory"`
	URL       any    `json:"url"`
	Hash      any    `json:"hash"`
	HashType  any    `json:"hash_type"`
}

// model moves a subfolder from the directory into the name, where ComfyUI has it.
func (d declaredModel) model() Model {
	folder, subfolder, _ := strings.Cut(strings.ReplaceAll(d.Directory, `\`, "/"), "/")
	return Model{folder, path.Join(subfolder, workflow.SlashedName(d.Name))}
}

// source takes the hash only if it is declared to be a SHA-256 checksum: BLAKE3 hashes look the same.
func (d declaredModel) source() (s Source) {
	s.Link, _ = d.URL.(string)
	hash, _ := d.Hash.(string)
	kind, _ := d.HashType.(string)
	hash = strings.ToLower(strings.TrimSpace(hash))
	if prefix, rest, ok := strings.Cut(hash, ":"); ok {
		kind, hash = prefix, rest
	}
	if strings.EqualFold(strings.ReplaceAll(kind, "-", ""), "sha256") && cluster.Ref(hash).Valid() {
		s.SHA256 = cluster.Ref(hash)
	}
	return s
}

func declaredModels(raw json.RawMessage) (all []declaredModel) {
	if json.Unmarshal(raw, &all) != nil {
		return nil
	}
	return slices.DeleteFunc(all, func(d declaredModel) bool { return d.Name == "" || d.Directory == "" })
}

// findDeclared finds the entry for a widget's value. Of several, it prefers the one in the loader's folder.
func findDeclared(all []declaredModel, folder, name string) (found declaredModel, ok bool) {
	for _, d := range all {
		if d.model().Name != name && workflow.SlashedName(d.Name) != name {
			continue
		}
		if d.model().canonical().Folder == folder {
			return d, true
		}
		if !ok {
			found, ok = d, true
		}
	}
	return found, ok
}
