package inventory

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Sift leaves names out of all lists of a description, which is changed, and of
// the classes that belong to it. The bare private folder stays: by it is known
// that an input chooses from the folders of input. Markers are recorded in FileLists and removed.
// Private names are then removed from the rest of each class, or the class is withheld.
func (c *Capabilities) Sift(info *workflow.ObjectInfo, drop func(list, name string) bool) *workflow.ObjectInfo {
	if lists := fileListsOf(info); lists != nil {
		c.FileLists = lists
	}
	maps.DeleteFunc(c.FileLists, func(_ string, sources []FileSource) bool { return oversized(sources) })
	owned := privateModelsOf(c.Models)
	c.Embeddings = slices.DeleteFunc(slices.Clone(c.Embeddings), private.Named) // their owners find them in Models
	for folder, names := range c.Models {
		c.Models[folder] = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return drop("models/"+folder, name) })
	}
	for folder, raw := range c.ExperimentModels {
		items, err := rawjson.ParseArray(raw)
		if err != nil || !private.Named(string(raw)) {
			continue
		}
		c.ExperimentModels[folder] = rawjson.List(slices.DeleteFunc(items, func(item json.RawMessage) bool { return private.Named(string(item)) }))
	}
	maps.DeleteFunc(c.Metadata, func(key string, _ json.RawMessage) bool { return private.Named(key) })
	maps.DeleteFunc(c.Previews, func(key string, _ WebFile) bool { return private.Named(key) })
	info, c.Withheld = redactClasses(info.Sift(func(class, input, option string) bool {
		list := class + "." + input
		for _, folder := range owned.folders[option] { // listed without its folder, which says whose it is
			drop(list, folder+option)
		}
		return option == private.Folder || !drop(list, option)
	}), owned.rooms)
	return info
}
