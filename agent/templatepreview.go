package agent

import (
	"context"
	"runtime"
	"slices"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/internal/officialtemplates"
	"github.com/ahelme/comfyume/agent/internal/preview"
	"github.com/ahelme/comfyume/agent/internal/templatespeed"
	"github.com/ahelme/comfyume/agent/models"
	"github.com/ahelme/comfyume/cluster"
	workers "github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/roles/gateway"
	"github.com/ahelme/comfyume/roles/gateway/wheels"
)

const verbInstalled peer.Verb = "preview/installed"

// appleDevice is ComfyUI's name for a Mac's GPU.
const appleDevice = "mps"

// templateSource implements preview.Source and templatespeed.Workshop.
type templateSource struct {
	*clusterStage
	*models.Models
}

func (a templateSource) Workshop(ctx context.Context) (w preview.Workshop, err error) {
	if err := a.node.AtGateway(ctx, verbInstalled, struct{}{}, &w.Installed); err != nil {
		return w, err
	}
	w.Library = a.node.Core.Machine.Catalogue()
	w.MacGPU = runtime.GOOS == "darwin" && a.cfg.Starts() && !a.cfg.OnCPU() // Its ComfyUI may still be installing.
	a.node.Core.Machine.Models(func(t *workers.Table) {
		w.MacGPU = w.MacGPU || slices.ContainsFunc(t.Workers(), func(row workers.Worker) bool { return row.Device == appleDevice })
	})
	return w, nil
}

// catalogueOperations serves template previews, their speed and the official catalogue.
func (a *serviceStage) catalogueOperations() api.Table {
	if a.cfg.Has(cluster.Gateway) {
		peer.Handle(a.node.Server, verbInstalled, peer.CoreOnly, func(context.Context, peer.Who, struct{}) (gateway.Installed, error) {
			if gw := a.roles.gateway.Load(); gw != nil {
				return gw.Installed(), nil
			}
			return gateway.Installed{}, cluster.Errorf(cluster.Unavailable, "The server is still starting. Try again in a moment.")
		})
	}
	search, _ := wheelFolders(&a.cfg) // without them the package is downloaded
	source := templateSource{a.clusterStage, a.models}
	official := &officialtemplates.Catalogue{Source: a.wheelSource(search), Wheel: wheels.TemplateWorkflows(), Preview: &preview.Service{Source: source}}
	type named struct {
		Name string `json:"name"`
	}
	describe := func(ctx context.Context, in named) (officialtemplates.Choice, error) {
		return official.Describe(ctx, in.Name)
	}
	speeds := &templatespeed.Service{Workshop: source, Official: official}
	return slices.Concat(official.Preview.Operations(), speeds.Operations(), api.Table{
		api.Op("catalogue.list", "GET /api/templates/official", api.Software, api.Get(official.List), "List ComfyUI's official templates, which are downloaded on first use."),
		api.Op("catalogue.preview", "POST /api/templates/official/preview", api.Software, api.JSON(describe), "Get an official template's preview and file.").Needs("name"),
	})
}

// Templates returns nothing on a machine without the gateway role.
func (a templateSource) Templates() (all []templatespeed.Template, _ []operations.Timing) {
	gw := a.roles.gateway.Load()
	if gw == nil {
		return nil, nil
	}
	set := gw.TemplateSet()
	for _, s := range gw.Templates() {
		if t := set.ByName[s.Name+".json"]; t != nil {
			all = append(all, templatespeed.Template{Name: s.Name, Title: s.Title, Version: t.Version(), Hidden: set.Hidden[s.Name+".json"], Workflow: t.Data})
		}
	}
	return all, a.node.Core.Machine.Operations().Rehearsal.Timings
}
