// Package preview describes a workflow before the instructor adds it as a template: what it makes and
// takes as input, and the models, licences, node types and ComfyUI version that it needs. It stores nothing.
package preview

import (
	"context"
	"slices"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gateway"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// Preview describes one workflow. Its strings come from the workflow and from hubs, so they are untrusted.
type Preview struct {
	Media
	Models []Model `json:"models"` // required ones first
	// Download adds up the known sizes of the required models that would be downloaded, in bytes.
	Download     int64     `json:"download"`
	UnknownSizes int       `json:"unknown_sizes"` // how many required downloads have no known size
	Licences     []Licence `json:"licences"`
	ComfyUI      Version   `json:"comfyui"`
	// NodesChecked is false until a GPU has connected. MissingNodes and Paid can't be relied on before.
	NodesChecked bool     `json:"nodes_checked"`
	MissingNodes []string `json:"missing_nodes"`
	Paid         bool     `json:"paid"` // it calls a paid service
	// FP8OnMac is set if it requires an FP8 model and one of the workshop's GPUs is a Mac's.
	FP8OnMac bool `json:"fp8_on_mac"`
	// ListedSize is the size of all its models according to the official catalogue, or 0.
	ListedSize int64 `json:"listed_size,omitempty"`
}

// Version compares the ComfyUI release that a workflow needs with the workshop's. Unknown ones are "".
type Version struct {
	Needed    string `json:"needed"`
	SavedWith string `json:"saved_with"`
	Running   string `json:"running"`
	TooOld    bool   `json:"too_old"` // Running is older than Needed, or lacks one of the built-in nodes
}

// Workshop holds what the workshop already has.
type Workshop struct {
	gateway.Installed
	Library *catalogue.Table
	MacGPU  bool // one of its GPUs is Apple's
}

// Service creates previews. It is safe for concurrent use.
type Service struct{ Source Source }

// Source looks up what the workshop has, and what it would download.
type Source interface {
	Workshop(context.Context) (Workshop, error)
	// Inspect returns the download link and details of the file behind a link; see models.Models.Inspect.
	Inspect(ctx context.Context, id catalogue.ID, link string, inNote bool) (file string, facts catalogue.Facts, err error)
}

// Listed holds what the official catalogue says about a workflow. It is zero for any other workflow.
type Listed struct {
	MinVersion string
	Paid       bool
	Size       int64
}

// Describe returns the preview of a saved workflow in UTF-8 JSON. It waits at most hubTimeout for hubs.
func (s *Service) Describe(ctx context.Context, workflow []byte, listed Listed) (Preview, error) {
	set, err := templates.Single(workflow)
	if err != nil {
		return Preview{}, err
	}
	workshop, err := s.Source.Workshop(ctx)
	if err != nil {
		return Preview{}, err
	}
	p := Preview{Paid: listed.Paid, ListedSize: listed.Size, NodesChecked: len(workshop.Nodes) > 0, MissingNodes: []string{}}
	nodes, err := enabledNodes(set.ByName[templates.SingleName+".json"].Data)
	if err != nil {
		return Preview{}, err
	}
	p.Media = mediaOf(nodes)
	for _, n := range nodes {
		p.Paid = p.Paid || workshop.Nodes[n.Type]
	}
	if p.NodesChecked {
		installed := func(class string) bool {
			_, ok := workshop.Nodes[class]
			return ok
		}
		p.MissingNodes = set.Status(installed, nil)[0].Classes
	}

	stated := gateway.StatedVersion(workflow)
	needed := slices.MaxFunc([]string{stated.Minimum, listed.MinVersion}, operations.CompareVersions)
	p.ComfyUI = Version{Needed: needed, SavedWith: stated.SavedWith, Running: workshop.Version}
	p.ComfyUI.TooOld = workshop.Version != "" && (operations.CompareVersions(needed, workshop.Version) > 0 ||
		slices.ContainsFunc(p.MissingNodes, func(class string) bool { return stated.BuiltIn[class] }))

	p.Models = s.describeModels(ctx, set, workshop)
	p.FP8OnMac = workshop.MacGPU && slices.ContainsFunc(p.Models, func(m Model) bool { return !m.Optional && IsFP8(m.Name) })
	p.Licences = licencesOf(p.Models)
	for _, m := range p.Models {
		if m.State == ToDownload && !m.Optional {
			p.Download += m.Size
			if m.Size == 0 {
				p.UnknownSizes++
			}
		}
	}
	return p, nil
}
