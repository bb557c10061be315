package workspace

import (
	"path"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

const (
	maxOutputFolders    = 100 // in one job
	maxOutputPathLength = 300 // in bytes
)

// createOutputFolders creates the folders below output that node packs' path inputs name. Many nodes
// only save to a folder that exists, and a user has no other way to create one.
func (j *Job) createOutputFolders(graph *workflow.Graph, info *workflow.ObjectInfo) {
	constant, created := graph.Constants(), map[string]bool{}
	for _, n := range graph.Nodes {
		if class, _ := info.Class(n.ClassType); class == nil || class.Core() {
			continue
		}
		for i := range n.Inputs {
			value, _ := constant(&n.Inputs[i])
			folder := outputFolder(n.Inputs[i].Name, value)
			if folder == "" || created[folder] || len(created) >= maxOutputFolders {
				continue
			}
			created[folder] = true
			_ = j.tree.mkdirAll(folder) // The node reports a folder that it needs and cannot find.
		}
	}
}

// outputFolder returns the folder below output that an input names, or that holds the file that it
// names. It returns "" if there is none.
func outputFolder(input, value string) string {
	if !workflow.IsPathName(input) || len(value) > maxOutputPathLength {
		return ""
	}
	name := path.Clean(strings.TrimPrefix(value, PortableDir+"/"))
	input = strings.ToLower(input)
	isFolder := strings.HasSuffix(value, "/") || strings.Contains(input, "dir") || strings.Contains(input, "folder")
	if !isFolder && (strings.Contains(input, "file") || strings.ContainsAny(path.Base(name), ".%#*")) {
		name = path.Dir(name)
	}
	if !strings.HasPrefix(name, "output/") {
		return ""
	}
	return name
}
