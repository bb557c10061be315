package agent

import (
	"context"
	"slices"

	"github.com/ahelme/comfyume/agent/dashboard"
	"github.com/ahelme/comfyume/agent/doctor"
	"github.com/ahelme/comfyume/agent/handouts"
	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/internal/forms"
	"github.com/ahelme/comfyume/agent/internal/renders"
	"github.com/ahelme/comfyume/agent/looks"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/ui"
)

// declareOperations collects every feature's part of the admin API.
func (a *serviceStage) declareOperations(source ui.Source) api.Table {
	dialogs := &forms.Service{View: source.View, Act: source.Do, Order: a.operator.Do, Models: a.models.Do}
	if core := a.node.Core; core != nil {
		dialogs.Settings, dialogs.Planning = core.Machine.Settings, core.Machine.Operations
		dialogs.Commit = func(ctx context.Context, c cluster.Command) error {
			return cluster.Commit(ctx, core.Propose.As(cluster.Actor(ctx)), c)
		}
	}
	checkup := doctor.NewChecker(&a.cfg, a.node, source.View, a.gatewayForDoctor())
	return slices.Concat(
		dashboard.Operations(source), dialogs.Operations(), a.admin.Operations(), a.handBack.Operations(), a.options.Operations(),
		a.pictures.Operations(), a.review.Operations(), handouts.Operations(a.node.AtGateway), looks.Operations(a.admin, a.node), renders.Operations(a.node),
		a.models.Operations(), a.operator.Operations(), a.invites.Operations(), a.newTemplateAdmin().Operations(), a.catalogueOperations(),
		a.courseOperations(source), a.storageOperations(), a.connections.Operations(), a.certificateOperations(), a.backupManager.Operations(),
		checkup.Operations(), a.diagnosticsOperations(source, checkup),
		api.Table{api.Op("notifications.test", "POST /api/notify", api.Settings, api.JSON(a.notifier.Test), "Send a test notification.")},
	)
}
