package carry

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/parcel"
	"github.com/ahelme/comfyume/roles/gateway/takes"
)

// reusedResult is the area of a second copy of a result that a workflow loads. ComfyUI's page reports
// "name.png [output]" as missing unless that server made it, so exported workflows load this copy from
// the input folder. The first copy stays in the output folder, for the workflow embedded in a take.
const reusedResult files.Area = "reused" // sorts after the inputs, which keep their names

// inputs collects the files that exported workflows load, and gives them their names in the ZIP.
type inputs struct {
	find    func(value string) (files.File, bool)
	folders map[string][]files.File // the uploads in or below each folder
	packed  map[files.Place]files.File
	values  map[string]files.Place // the strings with which workflows name packed files

	// Set by assignPaths.
	order   []files.Place
	paths   map[files.Place]string // below comfyui
	renamed map[string]string      // what a string in a workflow must become
}

func newInputs(uploads []files.File, find func(string) (files.File, bool)) *inputs {
	in := &inputs{find: find, folders: map[string][]files.File{}, packed: map[files.Place]files.File{}, values: map[string]files.Place{}}
	for _, f := range uploads {
		for dir := f.Place.Subfolder; dir != "" && dir != "."; dir = path.Dir(dir) {
			in.folders[dir] = append(in.folders[dir], f)
		}
	}
	return in
}

// add packs the file or upload folder that a string in a workflow names, and reports whether it
// names one.
func (in *inputs) add(value string) bool {
	if _, known := in.values[value]; known {
		return true
	}
	if f, ok := in.find(value); ok {
		in.packed[f.Place], in.values[value] = f, f.Place
		if kind := takes.KindOf(f.Place.Name); f.Place.Area == files.Output && kind != "other" && kind != "model" {
			at := f.Place
			at.Area = reusedResult
			in.packed[at], in.values[value] = f, at
		}
		return true
	}
	for _, f := range in.folders[value] {
		in.packed[f.Place] = f
	}
	return len(in.folders[value]) > 0
}

// assignPaths keeps each name that every system can write, and records how workflows must refer
// to the other files. Of two files that contest a name, the older one keeps it.
func (in *inputs) assignPaths() {
	in.order = slices.SortedFunc(maps.Keys(in.packed), func(a, b files.Place) int {
		return cmp.Or(cmp.Compare(a.Area, b.Area), cmp.Compare(in.packed[a].Created, in.packed[b].Created), cmp.Compare(a.Path(), b.Path()))
	})
	proposed := make([]string, len(in.order))
	for i, at := range in.order {
		proposed[i] = string(exportedArea(at.Area)) + "/" + at.Path()
		if at.Area == reusedResult {
			proposed[i] = string(files.Input) + "/" + at.Name
		}
	}
	in.paths, in.renamed = map[files.Place]string{}, map[string]string{}
	for i, p := range parcel.PortablePaths(proposed) {
		in.paths[in.order[i]] = p
	}
	for folder, contents := range in.folders {
		if p, ok := in.paths[contents[0].Place]; ok {
			parts := strings.Split(p, "/")[1:]
			if now := strings.Join(parts[:strings.Count(folder, "/")+1], "/"); now != folder {
				in.renamed[folder] = now
			}
		}
	}
	for value, at := range in.values {
		area, name, _ := strings.Cut(in.paths[at], "/")
		if _, annotation := workflow.SplitAnnotation(value); annotation != "" && at.Area != reusedResult {
			name += " [" + area + "]"
		}
		if name != value {
			in.renamed[value] = name
		}
	}
}

// exportedArea moves temporary files among the inputs: ComfyUI empties its temp folder at startup.
func exportedArea(a files.Area) files.Area {
	if a == files.Temp {
		return files.Input
	}
	return a
}
