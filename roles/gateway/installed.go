package gateway

import (
	"encoding/json"

	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/internal/comfyui/minversion"
)

// Installed describes the GPUs' ComfyUI. It is empty until a GPU has connected.
type Installed struct {
	Version   string
	Templates string              // the release of comfyui-workflow-templates that it requires, or ""
	Nodes     map[string]bool     // every node type, with whether it calls a paid service
	Models    map[string][]string // file names by folder
}

// Installed returns the ComfyUI version, node types and models that the GPUs have reported.
func (g *Gateway) Installed() Installed {
	doc := g.caps.Doc()
	if doc.Info == nil {
		return Installed{}
	}
	in := Installed{Version: g.versions.Running(), Nodes: map[string]bool{}, Models: doc.Models}
	var stats comfy.SystemStats
	_ = json.Unmarshal(doc.SystemStats, &stats) // Unreadable ones name no release.
	in.Templates = stats.System.RequiredTemplatesVersion
	for name := range g.caps.OldNodeNames() {
		in.Nodes[name] = false
	}
	for _, name := range doc.Info.Names() {
		class, _ := doc.Info.Class(name)
		in.Nodes[name] = class.APINode
	}
	return in
}

// StatedVersion returns what a saved workflow says about the ComfyUI that it needs.
func StatedVersion(workflow []byte) minversion.Stated { return minversion.Read(workflow) }
