package capabilities

import (
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// WithFolders adds the folder to those of a job's models whose name several folders have, so that the job waits
// for, reads ahead and counts as loaded the right file. If a loader's folder is uncertain, the job needs the
// file in every folder that the loader may read.
func (k *Known) WithFolders(graph *workflow.Graph, models []string) (out []string) {
	for _, name := range models {
		folders, _ := k.neededFolders(graph, name)
		if len(folders) == 0 {
			out = append(out, name)
		}
		for _, folder := range folders {
			out = append(out, catalogue.ID{Folder: folder, Name: name}.Qualified())
		}
	}
	return out
}

// CheckFolders refuses a job that WithFolders would leave waiting forever: a loader's folder is
// uncertain, and no machine has or will download all the files that it could mean.
func (k *Known) CheckFolders(graph *workflow.Graph, models []string) error {
	table := k.cfg.Tables.Catalogue()
	for _, name := range models {
		folders, uncertain := k.neededFolders(graph, name)
		if uncertain == nil {
			continue
		}
		hasAll := func(h catalogue.Holding) bool {
			return !slices.ContainsFunc(folders, func(folder string) bool {
				id := catalogue.ID{Folder: folder, Name: name}
				_, has := h.Copy(id)
				return !has && !table.Wanted(id.Qualified())
			})
		}
		if !hasAll(catalogue.Holding{}) && !slices.ContainsFunc(table.Holdings(), hasAll) {
			return cluster.Errorf(cluster.Invalid, "Several model folders (%s) have a file named %s, and it isn't clear which one the %s node loads. Ask your instructor to rename one of the files, or to download them all to one machine.",
				strings.Join(folders, ", "), name, cluster.Plain(uncertain.ClassType, 100))
		}
	}
	return nil
}

// neededFolders returns the folders in which a job needs a model, or none if its name is enough.
// uncertain is a node that may read more than one of them.
func (k *Known) neededFolders(graph *workflow.Graph, name string) (needed []string, uncertain *workflow.Node) {
	table := k.cfg.Tables.Catalogue()
	held := table.Folders(name)
	if len(held) < 2 {
		return nil, nil
	}
	info, loaders := k.Info(), k.modelLoaders()
	for _, n := range graph.Nodes {
		class, _ := info.Class(n.ClassType)
		for _, in := range n.Inputs {
			alone := workflow.Graph{Nodes: []*workflow.Node{{Inputs: []workflow.Input{in}}}}
			if !slices.Contains(alone.Models(), name) {
				continue
			}
			usual, loader := workflow.Loads(n.ClassType, in.Name), loaders.Of(n.ClassType, in.Name)
			if usual != "" && class != nil && class.Core() {
				loader = inventory.Loader{Folders: []string{usual}}
			}
			folders := foldersRead(loader, usual, held)
			if len(folders) == 0 {
				return nil, nil
			}
			if needed = append(needed, folders...); len(folders) > 1 {
				uncertain = n
			}
		}
	}
	if uncertain != nil && !table.Wanted(name) && !info.Models()[name] {
		return nil, nil // no node lists the file, so no worker would ever report having it
	}
	slices.Sort(needed)
	return slices.Compact(needed), uncertain
}

// foldersRead returns those of the folders holding a model that an input may read. It returns none
// if the input gets the file from a folder that the agent doesn't manage.
func foldersRead(loader inventory.Loader, usual string, held []string) []string {
	among := func(folders ...string) []string {
		return slices.DeleteFunc(slices.Clone(held), func(folder string) bool { return !slices.Contains(folders, folder) })
	}
	standard := func(folder string) bool { return slices.Contains(workflow.ModelKinds(), folder) }
	if folders := among(loader.Folders...); len(folders) > 0 || slices.ContainsFunc(loader.Folders, standard) {
		return folders
	}
	// Nothing was inferred, or only a pack's own name for a folder, such as unet_gguf.
	if usual != "" {
		return among(usual)
	}
	return held
}

func (k *Known) modelLoaders() inventory.Loaders {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return k.loaders
}
