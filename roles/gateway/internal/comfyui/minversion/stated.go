package minversion

import (
	"cmp"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/widgets"
	"github.com/ahelme/comfyume/roles/internal/savedfile"
)

// Stated holds what a saved workflow says about the ComfyUI that it needs.
type Stated struct {
	Minimum   string          // "" if it declares none
	SavedWith string          // the newest release recorded on its built-in nodes, or ""
	BuiltIn   map[string]bool // the enabled classes that belong to no node pack; true if marked as built in
}

// Read returns what a saved workflow states.
func Read(raw []byte) Stated {
	if widgets.TooComplex(raw) {
		return Stated{}
	}
	doc, _ := savedfile.Parse(raw) // Members of an unexpected type are skipped, and the rest is still read.
	extra, _ := rawjson.ParseObject(doc.Extra)
	s := Stated{Minimum: release(cmp.Or(string(doc.MinVersion), extra.Text("minComfyUIVersion"))), BuiltIn: map[string]bool{}}
	for _, n := range doc.All {
		builtIn := n.Properties.Pack == "comfy-core"
		if version := release(string(n.Properties.Version)); builtIn && operations.CompareVersions(version, s.SavedWith) > 0 {
			s.SavedWith = version
		}
		fromPack := !builtIn && n.Properties.Pack+n.Properties.Repository != ""
		if !n.Disabled() && !fromPack && !saved.PageOnly(n.Type) && doc.Subgraphs[n.Type] == nil {
			s.BuiltIn[n.Type] = s.BuiltIn[n.Type] || builtIn
		}
	}
	return s
}

// Running returns the release that the workshop's GPUs run, or "" if none has reported one.
func (c *Checker) Running() string {
	now, _ := c.compare()
	return now.version
}
