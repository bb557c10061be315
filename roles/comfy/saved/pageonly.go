package saved

import (
	"slices"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// PageOnly reports whether a node type is known to exist only in the page, so that Run never sends it.
func PageOnly(nodeType string) bool {
	switch nodeType {
	case "Note", "MarkdownNote", "PrimitiveNode", "Note Plus (mtb)", "easy bookmark",
		"Bookmark (rgthree)", "Label (rgthree)", "Node Collector (rgthree)", "Random Unmuter (rgthree)",
		"Fast Muter (rgthree)", "Fast Bypasser (rgthree)", "Fast Actions Button (rgthree)",
		"Fast Groups Muter (rgthree)", "Fast Groups Bypasser (rgthree)",
		"Mute / Bypass Relay (rgthree)", "Mute / Bypass Repeater (rgthree)":
		return true
	}
	return passesThrough(nodeType) || setterOf(nodeType) != ""
}

// passesThrough reports whether a page-only node's output is its input.
func passesThrough(nodeType string) bool {
	return slices.Contains([]string{"Reroute", "Reroute (rgthree)", "SetNode", "easy setNode"}, nodeType)
}

// setterOf returns the type of node from which a Get node takes its value, or "" for any other type.
func setterOf(nodeType string) string {
	switch nodeType {
	case "GetNode":
		return "SetNode"
	case "easy getNode":
		return "easy setNode"
	}
	return ""
}

// variable is the name in a Set or Get node.
func variable(n *node) string {
	name, _ := rawjson.Text(append(n.List(), nil)[0])
	return name
}

// setter finds the Set node that a Get node reads, in the same graph or in one that encloses it.
func (m *maker) setter(s *scope, get *node) (*scope, *node) {
	m.fuel -= weight(get)
	name, setterType := variable(get), setterOf(get.Type)
	for ; s != nil && name != ""; s = s.outer {
		m.fuel -= len(s.Nodes) / 100
		for i := range s.Nodes {
			if n := &s.Nodes[i]; n.Type == setterType && variable(n) == name {
				return s, n
			}
		}
	}
	return nil, nil
}

// mayBePageOnly reports whether a node of a type that ComfyUI does not list can be taken for a pack's page-only
// node: it has no links, and lacks the property that the frontend gives every node of the server's.
func mayBePageOnly(g *graph, n *node) bool {
	return g.Links != nil && !isSet(n.Properties.ServerClass) && !g.IsLinked(n) // without a list of links, nothing is known of them
}
