package names

import (
	"maps"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Listing is what a ComfyUI listed when it was looked at last.
type Listing struct {
	Info    *workflow.ObjectInfo               // without what belongs to single people
	windows map[string]string                  // names with slashes -> as this ComfyUI lists them
	saved   map[cluster.User]map[string]string // what people call what they have saved there -> as it lists that

	shared       map[string]bool           // the models that everyone may use
	privateStems map[string]bool           // the base names, without extension, of all users' own models
	embeddings   map[cluster.User][]string // each user's own, by file name
}

// Sift takes out of a description what people have saved at this ComfyUI, and
// lists it by its owner: nobody else is to read even its name.
func (r Rooms) Sift(c *inventory.Capabilities, info *workflow.ObjectInfo) Listing {
	l := Listing{saved: map[cluster.User]map[string]string{}, privateStems: map[string]bool{}, embeddings: map[cluster.User][]string{}}
	c.Saved = inventory.Saved{}
	private := func(list, name string) bool {
		if workflow.IsModel(name) && private.Named(name) { // also those of other machines on a shared volume
			l.privateStems[modelStem(name)] = true
		}
		if u, own, ok := r.Whose(name); ok {
			if list == "models/"+private.EmbeddingsFolder {
				l.embeddings[u] = append(l.embeddings[u], own)
			}
			c.Saved.Add(string(u), list, own)
			if l.saved[u] == nil {
				l.saved[u] = map[string]string{}
			}
			l.saved[u][own] = name
			return true
		}
		return private.Named(name)
	}
	if l.Info = c.Sift(info, private); l.Info != info {
		c.ObjectInfo = l.Info.Marshal()
	}
	l.shared = l.Info.Models()
	for _, names := range l.saved { // what everybody calls so is meant by the name
		maps.DeleteFunc(names, func(name, _ string) bool { return l.shared[name] })
	}
	l.windows = backslashed(l.Info)
	return l
}

// maxModels bounds what a claim names, in bytes: a request must not be over the
// limit for it.
const maxModels = 512 << 10

// Models are the model files that ComfyUI lists; nil if they are too many to
// be named each time.
func (l Listing) Models() map[string]bool {
	all, size := l.Info.Models(), 0
	for u, names := range l.saved {
		for name := range names {
			all[inventory.SavedBy(string(u), name)] = true
		}
	}
	for name := range all {
		size += len(name) + 4
	}
	if size > maxModels {
		return nil
	}
	return all
}

// backslashed maps the names with slashes that users know to those that a
// ComfyUI on Windows lists.
func backslashed(info *workflow.ObjectInfo) map[string]string {
	out := map[string]string{}
	for _, name := range info.Names() {
		class, _ := info.Class(name)
		for _, in := range class.AllInputs() {
			for _, option := range in.OptionNames() {
				if slashed := workflow.SlashedName(option); slashed != option {
					out[slashed] = option
				}
			}
		}
	}
	return out
}
