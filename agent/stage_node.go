package agent

import (
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/ahelme/comfyume/agent/dashboard"
	"github.com/ahelme/comfyume/agent/doctor"
	"github.com/ahelme/comfyume/agent/gpus"
	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/internal/diagnostics"
	"github.com/ahelme/comfyume/agent/internal/renders"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/agent/sitename"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/ui"
)

// nodeStage adds the admin API. The node is running.
type nodeStage struct {
	*serviceStage
	operations  api.Table
	dashboard   http.Handler
	replacement *replacement // nil unless a backup was just restored
}

// startNode registers the remaining requests from other machines, then starts answering them.
func startNode(a *serviceStage) (*nodeStage, error) {
	table := a.declareOperations(a.source)
	board := table.Room().Handler()
	if a.node.Core != nil {
		dashboard.ServeViewWithArchives(a.node.Server, a.source, a.node.Archived)
		dashboard.ServeTroubles(a.node.Server, a.roles.gateway.Load)
		dashboard.ServePacks(a.node.Server, a.roles.gateway.Load)
		a.admin.ServeRecovery()
		renders.Serve(a.node.Server, a.roles.gateway.Load)
	}
	if a.cfg.Has(cluster.GPU) {
		gpus.Serve(a.node.Server, a.roles.fleet.Load)
	}
	// These come from services that are built on the node, and the released Start has no parameters for them.
	a.node.Report, a.node.Last = a.report, a.kept
	replacing, err := loadReplacement(&a.cfg, a.node, a.backupManager)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("could not read the restored backup: %w", err), a.closeLog())
	}
	if err := a.node.Start(a.stack, tailnetDashboard(board, a.names, a.node.Reach, a.cfg.AdminLogins)); err != nil {
		return nil, err
	}
	a.stack.Run("connections", a.connections.Run)
	if a.guard != nil {
		a.stack.Run("takeover markers", a.guard.Run)
	}
	return &nodeStage{serviceStage: a, operations: table, dashboard: board, replacement: replacing}, nil
}

// tailnetDashboard serves the dashboard to the given tailnet logins, and nothing to anyone else.
func tailnetDashboard(board http.Handler, names sitename.Names, reach *node.Reach, logins []string) http.Handler {
	return site.Named(names, func(w http.ResponseWriter, r *http.Request) {
		who, err := reach.WhoIs(r.Context(), r.RemoteAddr)
		if err != nil || who.Login == "" || !slices.Contains(logins, who.Login) {
			site.NotFound().ServeHTTP(w, r)
			return
		}
		board.ServeHTTP(w, r.WithContext(cluster.ActedBy(r.Context(), "tailnet/"+who.Login)))
	})
}

// diagnosticsOperations attaches the node to the diagnostics, which have been recording since openStorage.
func (a *serviceStage) diagnosticsOperations(source ui.Source, checkup doctor.Checker) api.Table {
	return a.diagnostics.Attach(diagnostics.Sources{
		Node: a.node, SiteToken: a.site.Token, Dashboard: source, Fleet: &a.roles.fleet, Operator: a.operator,
		Checkup: checkup, Connections: a.connections,
	})
}
