package options

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ahelme/comfyume/agent/internal/frontends"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/gateway/frontend"
)

const (
	// verbFrontend asks a gateway to download and verify a frontend.
	verbFrontend peer.Verb = "options/frontend"
	// frontendLevel is the level from which every gateway follows the setting.
	frontendLevel = 14

	prepareWithin = 8 * time.Minute
	switchWithin  = 10 * time.Second
)

// Frontend is the version that the instructor chose, or "".
func (o *Options) Frontend() string { return o.text(frontends.Key, "") }

// servingFrontends returns the reports of the gateways that are online.
func (o *Options) servingFrontends() []reports.Heard {
	if n := o.node.Load(); n != nil {
		return frontends.Gateways(n.Reports.List(), time.Now())
	}
	return nil
}

func (o *Options) frontendRow() row {
	r := o.fixed(frontends.Key, "ComfyUI frontend", "The version of the ComfyUI interface that participants use.")
	served := frontends.Describe(o.servingFrontends(), nil, "")
	r.Value = cmp.Or(served.Current.Version, o.Frontend(), r.Value)
	r.Warning = frontend.Caution(r.Value)
	if !served.Fixed && !o.hasFixedFrontend() {
		r.Help += " Versions after " + frontend.DefaultVersion + " are untested."
		r.How, r.Advice, r.change = "", "", o.changeFrontend
	}
	return r
}

func (o *Options) hasFixedFrontend() bool {
	return o.cfg.Has(cluster.Gateway) && frontends.IsFixed(o.cfg)
}

func (o *Options) serveFrontend(ctx context.Context, _ peer.Who, version string) (struct{}, error) {
	if o.Switcher == nil {
		return struct{}{}, invalid("This server doesn't serve ComfyUI's frontend.")
	}
	return struct{}{}, o.Switcher.Prepare(ctx, o.node.Load().Self.Name, version)
}

// changeFrontend returns the command that switches to a version, once every online gateway has verified it.
func (o *Options) changeFrontend(ctx context.Context, version string) (cluster.Command, error) {
	n, gateways := o.node.Load(), o.servingFrontends()
	switch {
	case frontends.Compare(version, frontend.OldestVersion) < 0 || strings.Count(version, ".") != 2:
		return nil, invalid("%.40q is not a supported frontend version. Enter %s or later, such as %s.", version, frontend.OldestVersion, frontend.DefaultVersion)
	case n.Core.Machine.Level() < frontendLevel:
		return nil, cluster.Errorf(cluster.Conflict, "Upgrade all servers before you change the frontend.")
	case len(gateways) == 0:
		return nil, cluster.Errorf(cluster.Unavailable, "The frontend can't be changed while no web server is online.")
	}
	ctx, cancel := context.WithTimeout(ctx, prepareWithin)
	defer cancel()
	var group errgroup.Group
	for _, gateway := range gateways {
		group.Go(func() error { return n.Client.Call(ctx, gateway.Member.ID, verbFrontend, version, nil) })
	}
	cmd := &state.SetOption{Key: frontends.Key, Value: version}
	if version == frontend.DefaultVersion {
		cmd.Value = "" // so that a later release's default applies
	}
	return cmd, group.Wait()
}

// setFrontend switches to a version, or to the default for "", and records the way back.
func (o *Options) setFrontend(ctx context.Context, previous, version string, checkOnly bool) error {
	version = cmp.Or(strings.TrimPrefix(version, "v"), frontend.DefaultVersion)
	propose := o.node.Load().Core.Propose
	cmd, err := o.changeFrontend(ctx, version)
	if err == nil && !checkOnly && version != previous {
		err = cluster.Commit(ctx, propose, &state.SetOption{Key: frontends.PreviousKey, Value: previous})
	}
	if err != nil || checkOnly {
		return err
	}
	if err := cluster.Commit(ctx, propose, cmd); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, switchWithin)
	defer cancel()
	for slices.ContainsFunc(o.servingFrontends(), func(h reports.Heard) bool { return h.Frontend != version }) {
		select {
		case <-ctx.Done():
			return nil // The choice is saved, and a slow gateway will follow it.
		case <-time.After(100 * time.Millisecond):
		}
	}
	return nil
}
