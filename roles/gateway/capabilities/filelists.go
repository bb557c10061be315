package capabilities

import (
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Further lists of an offer. They are only filled when a GPU has workspaces.
const (
	offerNestedInputs  files.Area = "input/**"  // files in subfolders
	offerNestedOutputs files.Area = "output/**" // likewise, if any list shows them
	offerOutputFolders files.Area = "output/"   // if any list shows them
	offerModels        files.Area = "models"    // saved models, as loras/a.safetensors
	offerDatasets      files.Area = "datasets"  // saved datasets, by name
)

// nestedUse records which files in subfolders any list shows. The others stay out of an offer, so
// that a new result does not invalidate the user's cached object_info.
type nestedUse struct{ inputs, outputs, outputFolders bool }

func nestedUseOf(lists inventory.FileLists) (use nestedUse) {
	for _, sources := range lists {
		for _, s := range sources {
			isOutput := s.Area == string(files.Output)
			use.inputs = use.inputs || s.Recursive && !isOutput
			use.outputs = use.outputs || s.Recursive && isOutput
			use.outputFolders = use.outputFolders || s.Folders && isOutput
		}
	}
	return use
}

// addNested records a file that is in a subfolder.
func (o offer) addNested(p files.Place, use nestedUse) {
	add := func(list files.Area, name string) { o.files[list] = append(o.files[list], name) }
	if p.Area == files.Input {
		if use.inputs {
			add(offerNestedInputs, p.Path())
		}
		return
	}
	if use.outputs {
		add(offerNestedOutputs, p.Path())
	}
	if use.outputFolders {
		top, _, _ := strings.Cut(p.Subfolder, "/")
		add(offerOutputFolders, top)
	}
	if _, _, ok := resultModel(p); ok {
		add(offerModels, p.Path())
	}
	dataset, ok := strings.CutPrefix(p.Subfolder, workflow.DatasetFolder+"/")
	if ok && (p.Name == "metadata.json" || path.Ext(p.Name) == ".safetensors") { // ComfyUI's own test
		add(offerDatasets, dataset)
	}
}

// listed returns the user's options for a list that markers have identified.
func (o offer) listed(sources []inventory.FileSource) (out []string) {
	for _, s := range sources {
		var paths, folders []string
		switch {
		case s.ModelFolder != "":
			paths = slices.Clone(o.files[offerModels])
			for _, name := range o.wanted[workflow.ModelKind(s.ModelFolder)] {
				paths = append(paths, s.ModelFolder+"/"+name)
			}
		case s.Area == string(files.Output):
			paths, folders = slices.Concat(o.files[files.Output], o.files[offerNestedOutputs]), o.files[offerOutputFolders]
		default:
			paths, folders = slices.Concat(o.files[files.Input], o.files[offerNestedInputs]), o.files[offerFolders]
		}
		for _, p := range paths {
			if option, ok := s.Option(p); ok {
				out = append(out, option)
			}
		}
		if s.Folders {
			out = append(out, folders...)
		}
	}
	return out
}

// resultModel reports whether ComfyUI would list a result as a model, and under which kind and name.
func resultModel(p files.Place) (kind, name string, ok bool) {
	folder, name, _ := strings.Cut(p.Path(), "/")
	return workflow.ModelKind(folder), name, path.Ext(name) == ".safetensors" && slices.Contains(workflow.OutputModelFolders(), folder)
}

// resultModels lists the models of one kind among a user's results.
func (k *Known) resultModels(u cluster.User, kind string) (out []string) {
	if !k.Doc().Workspaces {
		return nil
	}
	k.cfg.Tables.Files(func(t *files.Table) {
		t.Results(u, func(f *files.File) {
			if is, name, ok := resultModel(f.Place); ok && is == kind {
				out = append(out, name)
			}
		})
	})
	return out
}

// IsResult reports whether a model name in a user's workflow means a model that one of their jobs
// saved. Such a model travels with the job. Shared and uploaded models of that name take precedence.
func (k *Known) IsResult(u cluster.User, name string) (found bool) {
	if doc := k.Doc(); doc.Info != nil && !doc.Workspaces || path.Ext(name) != ".safetensors" {
		return false
	}
	k.cfg.Tables.Files(func(t *files.Table) {
		found = slices.ContainsFunc(workflow.OutputModelFolders(), func(folder string) bool {
			_, ok := t.File(u, files.PlaceOf(files.Output, folder+"/"+name))
			return ok
		})
	})
	return found && !k.Shares(name) && !k.Owns(u, name)
}
