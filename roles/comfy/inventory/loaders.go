package inventory

import (
	"bytes"
	"maps"
	"slices"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Loaders says which model folders each list of models is filled from, by "Class.input".
// ComfyUI reports that nowhere, so it is inferred; inputs that reveal nothing are missing.
type Loaders map[string]Loader

// Of returns what is known about one input.
func (l Loaders) Of(class, input string) Loader { return ForInput(l, class, input) }

// Loader describes one input that chooses a model.
type Loader struct {
	// Folders are those that it may read, sorted. There are several if it combines folders,
	// or if their contents are too similar to tell apart.
	Folders []string
	// Unfiltered reports that it offers every file in those folders.
	Unfiltered bool
}

// maxHolders bounds the work for a file name that a machine lists in many folders.
const maxHolders = 32

// folderIndex is one ComfyUI's model folders, indexed by file name.
type folderIndex struct {
	*Description
	holders map[string][]string // the folders that have each name
	sizes   map[string]int      // the number of models in each folder
}

func indexFolders(d *Description) folderIndex {
	index := folderIndex{d, map[string][]string{}, map[string]int{}}
	for _, folder := range slices.Sorted(maps.Keys(d.Models)) {
		for name := range modelSet(d.Models[folder]) {
			index.sizes[folder]++
			if len(index.holders[name]) < maxHolders {
				index.holders[name] = append(index.holders[name], folder)
			}
		}
	}
	return index
}

func modelSet(names []string) map[string]bool {
	set := map[string]bool{}
	for _, name := range names {
		if workflow.IsModel(name) {
			set[workflow.SlashedName(name)] = true
		}
	}
	return set
}

// modelList is one input's choices on one ComfyUI.
type modelList struct {
	folderIndex
	names map[string]bool
}

// InferLoaders compares each input's choices with the model folders of the same ComfyUI. It needs
// the separate descriptions: merging hides that a machine has a file which its loader doesn't offer.
func InferLoaders(docs []*Description) Loaders {
	type evidence struct {
		lists  []modelList
		marked []string // folders whose markers the input listed
		usual  string   // the folder that the input's name suggests
	}
	inputs := map[string]evidence{}
	for _, d := range docs {
		index := indexFolders(d)
		for _, name := range d.Info.Names() {
			class, _ := d.Info.Class(name)
			for _, in := range class.AllInputs() {
				if in.Type != workflow.TypeCombo || in.Upload != "" {
					continue
				}
				e := inputs[name+"."+in.Key]
				e.lists, e.usual = append(e.lists, modelList{index, modelSet(in.OptionNames())}), workflow.Loads(name, in.Name)
				for _, source := range d.FileLists.Of(name, in.Key) {
					if source.ModelFolder != "" {
						e.marked = append(e.marked, workflow.ModelKind(source.ModelFolder))
					}
				}
				inputs[name+"."+in.Key] = e
			}
		}
	}
	out := Loaders{}
	for key, e := range inputs {
		if loader := inferLoader(e.lists, unique(e.marked), e.usual); len(loader.Folders) > 0 {
			out[key] = loader
		}
	}
	return out
}

func inferLoader(lists []modelList, marked []string, usual string) Loader {
	possible, complete, unfiltered := compareFolders(lists)
	switch exact := common(complete, unfiltered); {
	case len(possible) == 0 || len(marked) == 1 && slices.Contains(complete, marked[0]):
		return Loader{marked, true}
	case len(marked) > 0 || len(complete) == 0: // it combines folders
		if explains(unfiltered, lists) {
			return Loader{unique(slices.Concat(marked, unfiltered)), true}
		}
		return Loader{unique(slices.Concat(marked, possible)), false}
	case slices.Contains(exact, usual):
		return Loader{[]string{usual}, true}
	case len(exact) > 0:
		return Loader{exact, true}
	case slices.Contains(complete, usual):
		return Loader{[]string{usual}, false}
	}
	return Loader{complete, false}
}

// compareFolders returns the folders that can be the source of some of an input's choices. Of those,
// complete ones have all of its choices, and unfiltered ones have nothing else, on every ComfyUI.
func compareFolders(lists []modelList) (possible, complete, unfiltered []string) {
	offered := map[string]bool{}
	for _, list := range lists {
		maps.Copy(offered, list.names)
	}
	counts, excluded := make([]map[string]int, len(lists)), map[string]bool{}
	for i, list := range lists {
		counts[i] = map[string]int{}
		for name := range offered {
			for _, folder := range list.holders[name] {
				if list.names[name] {
					counts[i][folder]++
				} else { // the input accepts this name elsewhere, so it doesn't look in this folder
					excluded[folder] = true
				}
			}
		}
		possible = slices.AppendSeq(possible, maps.Keys(counts[i]))
	}
	possible = slices.DeleteFunc(unique(possible), func(folder string) bool { return excluded[folder] })
	for _, folder := range possible {
		hasAll, hasOnly := true, true
		for i, list := range lists {
			hasAll = hasAll && counts[i][folder] == len(list.names)
			hasOnly = hasOnly && counts[i][folder] == list.sizes[folder]
		}
		if hasAll {
			complete = append(complete, folder)
		}
		if hasOnly {
			unfiltered = append(unfiltered, folder)
		}
	}
	return possible, complete, unfiltered
}

// explains reports whether every choice is in one of the folders.
func explains(folders []string, lists []modelList) bool {
	for _, list := range lists {
		for name := range list.names {
			if len(common(list.holders[name], folders)) == 0 {
				return false
			}
		}
	}
	return true
}

// common returns the elements of a that are also in b, which must be sorted.
func common(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(s string) bool { _, found := slices.BinarySearch(b, s); return !found })
}

// JoinNestedModels adds the models in every machine's nested lists to the agreed classes.
func JoinNestedModels(agreed *workflow.ObjectInfo, voices []Voice) *workflow.ObjectInfo {
	var changed []*workflow.Class
	for _, name := range agreed.Names() {
		class, _ := agreed.Class(name)
		joined := class
		for _, v := range voices {
			for _, d := range v.Says {
				if other, ok := d.Info.Class(name); ok && !bytes.Equal(other.Raw, class.Raw) {
					joined = joined.WithNestedModels(other.Slashed())
				}
			}
		}
		if joined != class {
			changed = append(changed, joined)
		}
	}
	return agreed.With(changed...)
}
