package minversion

import (
	"cmp"

	"github.com/ahelme/comfyume/cluster/operations"
)

// Stated holds what a saved workflow says about the ComfyUI that it needs.
type Stated struct {
	Minimum   string          // "" if it declares none
	SavedWith string          // the newest release recorded on its built-in nodes, or ""
	BuiltIn   map[string]bool // true for each enabled node class that is marked as built in
}

// Read returns what a saved workflow states.
func Read(raw []byte) Stated {
	w := parseWorkflow(raw)
	s := Stated{Minimum: release(cmp.Or(w.MinVersion, w.Extra.MinVersion)), BuiltIn: w.classes()}
	for _, graph := range append([]savedWorkflow{w}, w.Definitions.Subgraphs...) {
		for _, n := range graph.Nodes {
			if version := release(n.Properties.Version); n.Properties.Pack == "comfy-core" && operations.CompareVersions(version, s.SavedWith) > 0 {
				s.SavedWith = version
			}
		}
	}
	return s
}

// Running returns the release that the workshop's GPUs run, or "" if none has reported one.
func (c *Checker) Running() string {
	now, _ := c.compare()
	return now.version
}
