package agent

import (
	"context"

	"github.com/ahelme/comfyume/agent/doctor"
	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/internal/diagnostics"
	"github.com/ahelme/comfyume/ui"
)

// openDiagnostics needs the state folder's lock. The report is saved last, so that it includes the
// shutdown or a failed start.
func (a *Agent) openDiagnostics(log *diagnostics.Log) {
	a.diagnostics = diagnostics.New(&a.cfg, log)
	a.stack.Push("diagnostic report", func(context.Context) error {
		if err := a.diagnostics.Save(); err != nil {
			a.log.Warn("could not save the diagnostic report", "err", err)
		}
		return nil
	})
}

func (a *Agent) diagnosticsOperations(source ui.Source, checkup doctor.Checker) api.Table {
	a.operator.SetVerdaTransport(&a.diagnostics.Verda)
	return a.diagnostics.Attach(diagnostics.Sources{
		Node: a.node, SiteToken: a.site.Token, View: source.View, Fleet: a.roles.fleet.Load, Report: a.operator.LastReport,
		Checkup: checkup, Secrets: a.connections.Secrets,
	})
}
