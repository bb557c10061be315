package saved

import (
	"regexp"
	"slices"
)

// A loader that was saved before a file was chosen has null as its file, or no value at all. Both are read as
// an empty name, so that a form can ask for the file.
const emptyFile = `""`

// fileLoader matches ComfyUI's own loaders and their file inputs, for use without node definitions.
var fileLoader = regexp.MustCompile(`^Load(Image|Video|Audio)\w* (image|video|audio|file)$`)

// feedsFile reports whether an input of a subgraph feeds a file input, directly or in a nested subgraph.
func (m *maker) feedsFile(g *graph, name string) bool {
	m.fuel -= 10 + len(g.Nodes)/10 // also bounds the depth
	return m.fuel > 0 && slices.ContainsFunc(fedBy(g, name), func(in nodeInput) bool {
		if inner := m.subgraphs[in.node.Type]; inner != nil {
			return m.feedsFile(inner, in.input.Name)
		}
		return m.isFile(in.node, in.input.Name)
	})
}

func (m *maker) isFile(n *node, input string) bool {
	class, _ := m.info.Class(n.Type)
	spec, _ := class.Input(input)
	return spec.Upload != ""
}

// storesEmptyFile reports whether a subgraph node has null in a field for a file. g is its subgraph.
func (m *maker) storesEmptyFile(n *node, g *graph, name string) bool {
	values, at := n.List(), slices.Index(n.ValueNames(g), name)
	return at >= 0 && at < len(values) && !isSet(values[at]) && m.feedsFile(g, name)
}

// storeUnsavedFiles writes out a loader's values if any weren't saved, so that its file can be located and
// replaced. A page would otherwise give it the first of its user's files.
func (e *editor) storeUnsavedFiles(r *widgetReader) {
	for _, w := range r.widgets {
		if w.spec.Upload != "" && len(r.node.List()) < len(r.consumed) {
			_ = e.set(r.node, w.name, r.out[w.name]) // It fails for values that are saved by name, which stay as they are.
		}
	}
}
