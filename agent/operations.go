package agent

import (
	"slices"

	"github.com/ahelme/comfyume/agent/dashboard"
	"github.com/ahelme/comfyume/agent/handouts"
	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/internal/forms"
	"github.com/ahelme/comfyume/agent/internal/manual"
	"github.com/ahelme/comfyume/agent/internal/renders"
	"github.com/ahelme/comfyume/agent/looks"
	"github.com/ahelme/comfyume/ui"
)

// declareOperations collects every feature's part of the admin API.
func (a *serviceStage) declareOperations(source ui.Source) api.Table {
	dialogs := &forms.Service{Dashboard: source, Planner: a.operator, Library: a.models}
	if core := a.node.Core; core != nil {
		dialogs.Tables, dialogs.Propose = core.Machine, core.Propose
	}
	checkup := a.readiness.Checker(&a.cfg, source.View, a.gatewayForDoctor())
	return slices.Concat(
		dashboard.Operations(source), dialogs.Operations(), a.admin.Operations(), a.handBack.Operations(), a.options.Operations(),
		a.pictures.Operations(), a.review.Operations(), handouts.Operations(a.node.AtGateway), looks.Operations(a.admin, a.node), renders.Operations(a.node),
		a.models.Operations(), a.operator.Operations(), a.invites.Operations(), a.newTemplateAdmin().Operations(), a.catalogueOperations(),
		a.courseOperations(), a.storageOperations(), a.connections.Operations(), a.certificateOperations(), a.backupManager.Operations(),
		manual.Operations(), checkup.Operations(), a.diagnosticsOperations(source, checkup),
		api.Table{api.Op("notifications.test", "POST /api/notify", api.Settings, api.JSON(a.notifier.Test), "Send a test notification.")},
	)
}
