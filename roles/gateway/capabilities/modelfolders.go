package capabilities

import (
	"cmp"
	"encoding/json"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/valyala/fasthttp"
)

// modelNames are the model files by folder, as pages see them: what the workers have.
// Before any was seen it is what the workshop's workflows name, like the kinds of node:
// a page that knows no folder greets everybody with red errors. Every folder that a
// workflow names is known, also when nothing is in it.
func (k *Known) modelNames() map[string][]string {
	out := map[string][]string{}
	known := k.Doc().Models
	if len(known) == 0 {
		known = k.cfg.Templates().Files
		for _, folder := range workflow.ModelKinds() {
			out[folder] = []string{}
		}
	}
	for folder := range k.cfg.Templates().Files {
		out[folder] = []string{}
	}
	for folder, names := range known {
		if folder != "custom_nodes" && folder != "configs" {
			out[folder] = web.NotNil(names)
		}
	}
	return out
}

// UploadFolders are the model folders to which participants may add models: ComfyUI's standard ones, and those
// that a GPU's ComfyUI or its node packs report, unless they are for something other than models.
func (k *Known) UploadFolders() []string {
	out := workflow.ModelKinds()
	for folder, names := range k.Doc().Models {
		if folder == workflow.ModelKind(folder) && holdsModels(folder, names) && (catalogue.ID{Folder: folder, Name: "a.safetensors"}).Check() == nil {
			out = append(out, folder)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// holdsModels is false for folders of code, configuration and other data. Node packs register those too.
func holdsModels(folder string, names []string) bool {
	folder = strings.ToLower(folder)
	if slices.Contains([]string{"custom_nodes", workflow.DatasetFolder, workflow.LUTFolder}, folder) || strings.Contains(folder, "config") {
		return false
	}
	isSource := func(name string) bool {
		return slices.Contains([]string{".py", ".js", ".sh", ".json", ".yaml", ".yml", ".toml", ".ini", ".ttf", ".otf"}, strings.ToLower(path.Ext(name)))
	}
	return slices.ContainsFunc(names, workflow.IsModel) || !slices.ContainsFunc(names, isSource)
}

// ModelFolders is GET /models.
func (k *Known) ModelFolders(c *web.Call) {
	c.Answer(slices.Sorted(maps.Keys(k.modelNames())))
}

// ModelsIn is GET /models/{folder}: what everybody may choose, and what this user's own
// nodes saved there.
func (k *Known) ModelsIn(c *web.Call) {
	folder := c.Params["folder"]
	names, ok := k.modelNames()[folder]
	if !ok {
		c.Empty(fasthttp.StatusNotFound)
		return
	}
	c.Answer(web.NotNil(slices.Concat(names, k.savedModels(c.User, folder))))
}

// savedModels are the model files that a user's nodes saved, and those that are on their way.
func (k *Known) savedModels(u cluster.User, folder string) []string {
	return beyond(k.modelNames()[folder], k.Doc().Saved[string(u)]["models/"+folder], k.wanted(u)[folder], k.resultModels(u, folder))
}

// wanted are, by folder, the models that machines are to fetch for everybody or for this user. They can be
// chosen before any machine has them: jobs wait.
func (k *Known) wanted(u cluster.User) map[string][]string {
	out := map[string][]string{}
	for _, m := range k.cfg.Tables.Catalogue().Models() {
		if m.Wanted != 0 && (m.Owner == "" || m.Owner == u) {
			out[m.Folder] = append(out[m.Folder], m.Name)
		}
	}
	return out
}

// Owns reports whether a name in a user's workflow means a model that they have brought.
func (k *Known) Owns(u cluster.User, name string) bool {
	return k.cfg.Tables.Catalogue().Wanted(inventory.SavedBy(string(u), name)) && !k.Shares(name)
}

// Shares reports whether workers offer everybody a model of that name: in a job it means that one.
func (k *Known) Shares(name string) bool {
	for _, names := range k.Doc().Models {
		if slices.Contains(names, name) {
			return true
		}
	}
	return false
}

// beyond are the names of some lists that another lacks, sorted, each once.
func beyond(have []string, lists ...[]string) []string {
	out := slices.DeleteFunc(slices.Concat(lists...), func(name string) bool { return slices.Contains(have, name) })
	slices.Sort(out)
	return slices.Compact(out)
}

// FolderPaths is GET /internal/folder_paths: pages ask it whether there is such a folder
// at all. Where it is on a worker is nobody's business.
func (k *Known) FolderPaths(c *web.Call) {
	out := map[string][]string{}
	for folder := range k.modelNames() {
		out[folder] = []string{"models/" + folder}
	}
	c.Answer(out)
}

// ExperimentModels lists the folders without where they are on the worker.
func (k *Known) ExperimentModels(c *web.Call) {
	type folder struct {
		Name    string   `json:"name"`
		Folders []string `json:"folders"`
	}
	out := []folder{}
	for name := range k.modelNames() {
		out = append(out, folder{name, []string{}})
	}
	slices.SortFunc(out, func(a, b folder) int { return cmp.Compare(a.Name, b.Name) })
	c.Answer(out)
}

// ExperimentModelsIn lists a folder with what the worker says of each file.
func (k *Known) ExperimentModelsIn(c *web.Call) {
	folder := c.Params["folder"]
	names := k.savedModels(c.User, folder)
	out, err := rawjson.ParseArray(k.Doc().ExperimentModels[folder])
	if err != nil { // no worker was seen, or one of before there was this list
		shared, ok := k.modelNames()[folder]
		if !ok {
			c.Empty(fasthttp.StatusNotFound)
			return
		}
		out, names = []json.RawMessage{}, slices.Concat(shared, names)
	}
	seen := map[string]bool{}
	out = slices.DeleteFunc(out, func(raw json.RawMessage) bool { // ComfyUI finds a model both in its folder and through its link.
		var model struct{ Name string }
		repeated := json.Unmarshal(raw, &model) == nil && seen[model.Name]
		seen[model.Name] = true
		return repeated
	})
	for _, n := range names {
		out = append(out, rawjson.Encode(map[string]any{"name": n, "pathIndex": 0}))
	}
	c.Answer(out)
}
