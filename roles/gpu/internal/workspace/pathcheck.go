package workspace

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// PortableDir is an absolute path to the current workspace that is the same on every Linux machine.
const PortableDir = "/proc/self/cwd"

// OutsidePath finds a string in the graph that leads out of the workspace, on a machine without
// Landlock. It cannot see a path that nodes assemble while they run.
func (j *Job) OutsidePath(graph *workflow.Graph) (node *workflow.Node, value string) {
	if j.run.Landlock {
		return nil, ""
	}
	allowed := append([]string{PortableDir, j.host.JobDir()}, j.run.ModelDirs...)
	// The graph has been parsed and the function changes nothing, so this cannot fail.
	_ = graph.Strings(func(n *workflow.Node, _, text string) (string, error) {
		for line := range strings.Lines(text) { // Some nodes take a list of paths.
			if node == nil && leadsOutside(line, allowed) {
				node, value = n, strings.TrimSpace(line)
			}
		}
		return text, nil
	})
	return node, value
}

func leadsOutside(text string, allowed []string) bool {
	name := strings.TrimPrefix(strings.Trim(text, " \t\r\n\"'"), "file://")
	parts := strings.Split(name, "/")
	if slices.Contains(parts, "..") {
		return true
	}
	if !path.IsAbs(name) {
		return false
	}
	name = path.Clean(name)
	if name == "/" || slices.ContainsFunc(allowed, func(dir string) bool { return strings.HasPrefix(name+"/", filepath.Clean(dir)+"/") }) {
		return false
	}
	// Text may begin with a slash. It is a path only if its first folder exists or is a pattern.
	first, _, _ := strings.Cut(name[1:], "/")
	_, err := os.Lstat("/" + first)
	return err == nil || strings.ContainsAny(first, "*?[") && !strings.Contains(first, " ")
}
