package options

import (
	"context"
	"os"
	"time"

	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// Join reads the workshop's own settings from now on, and answers other nodes.
func (o *Options) Join(n *node.Node) {
	o.node.Store(n)
	if n.Core == nil {
		return
	}
	n.Core.OffloadEnabled = o.OffloadFiles
	peer.Handle(n.Server, verbFrontend, peer.CoreOnly, o.serveFrontend)
	peer.Handle(n.Server, verbFolder, peer.CoreOnly, func(_ context.Context, _ peer.Who, path string) (struct{}, error) {
		if _, err := os.ReadDir(path); err != nil {
			return struct{}{}, invalid("No gateway can read the folder %s (%v). Create it on a gateway server, or check the path.", path, err)
		}
		return struct{}{}, nil
	})
}

// verbFolder asks a gateway whether it can read a folder.
const verbFolder peer.Verb = "options/folder"

// askWithin bounds that.
const askWithin = 5 * time.Second

// found refuses a folder that no gateway can read.
func (o *Options) found(ctx context.Context, path string) error {
	n := o.node.Load()
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	all := n.Gateways()
	if o.cfg.Has(cluster.Gateway) {
		all = append([]cluster.NodeID{n.Self.ID}, all...)
	}
	err := error(cluster.Errorf(cluster.Unavailable, "Can't check the folder %s because no gateway is online. Start one first.", path))
	for _, id := range all {
		if err = n.Client.Call(ctx, id, verbFolder, path, nil); err == nil {
			return nil
		}
	}
	return err
}

// templates lists the templates that the gateways have reported. There are none before Join.
func (o *Options) templates() []status.Template {
	n := o.node.Load()
	if n == nil {
		return nil
	}
	all, _ := reports.TemplatesSaid(n.Reports.List(), time.Now())
	return all
}

// opens lists the workflows that can open first.
func (o *Options) opens() (out []string) {
	for _, t := range o.templates() {
		if templates.CanOpen(t.Name) {
			out = append(out, t.Name)
		}
	}
	return out
}

// automaticFirst is the template that the gateways chose to open first, or "" if one is configured.
func (o *Options) automaticFirst() string {
	if o.FirstTemplate() != "" {
		return ""
	}
	for _, t := range o.templates() {
		if t.Default {
			return t.Name
		}
	}
	return ""
}
