package agent

import (
	"time"

	"github.com/ahelme/comfyume/agent/accounts"
	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/dashboard"
	"github.com/ahelme/comfyume/agent/doctor"
	"github.com/ahelme/comfyume/agent/internal/handback"
	"github.com/ahelme/comfyume/agent/internal/review"
	"github.com/ahelme/comfyume/agent/internal/standby"
	"github.com/ahelme/comfyume/agent/invite"
	"github.com/ahelme/comfyume/agent/models"
	"github.com/ahelme/comfyume/agent/notify"
	"github.com/ahelme/comfyume/agent/operator"
	"github.com/ahelme/comfyume/agent/pictures"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/roles/gpu/install"
	"github.com/ahelme/comfyume/ui"
)

// serviceStage adds the services behind the dashboard and the command line.
type serviceStage struct {
	*clusterStage
	accounts  *accounts.Accounts // nil without the gateway role
	sign      *signin.SignIn     // nil on a GPU-only machine
	models    *models.Models
	invites   *invite.Desk
	standby   *standby.Service
	operator  *operator.Operator
	source    ui.Source // what the dashboard shows
	readiness *doctor.Readiness
	notifier  *notify.Notifier
	admin     *admin.API
	review    *review.Service
	pictures  *pictures.Pictures
	handBack  *handback.Service
	leave     chan struct{} // closed when the node has permanently left the workshop
}

// buildServices starts nothing. The Connections page lists outside services in the order built here.
func buildServices(a *clusterStage) (*serviceStage, error) {
	users, sign, err := a.newSignIn()
	if err != nil {
		return nil, err
	}
	modelFiles := models.NewConnected(&a.cfg, a.node, a.connections)
	invites := &invite.Desk{
		Config: &a.cfg, Node: a.node, Door: a.anyWebAddress, Models: modelFiles.Do,
		Newest: (&install.Installer{Source: a.cfg.ComfyUISource}).Newest,
	}
	spare := standby.New(&a.cfg, a.node, invites)
	op := operator.NewWith(&a.cfg, a.node, modelFiles.Do, operator.Services{
		// The dashboard's own view depends on the operator, which only needs participants and templates.
		Viewer:  &dashboard.Core{Node: a.node, Now: time.Now, Instructor: config.OwnName(a.instructor())},
		Address: addressProber{a, spare}, Invite: invites.RentedScript, Replicas: invites, Connections: a.connections, VerdaTransport: &a.diagnostics.Verda,
	})
	actions := admin.NewActions(&a.cfg, a.node, sign, a.anyWebAddress)
	readiness := &doctor.Readiness{Node: a.node}
	source := a.newSource(op, actions, readiness)
	notifier, err := notify.New(&a.cfg, source.View)
	if err != nil {
		return nil, err
	}
	notifier.Connect(a.connections, a.node.Reports.List) // The released New has no parameters for these.
	leave, reviews := make(chan struct{}), review.New(a.node, a.instructor())
	commands := admin.NewWith(actions, source, admin.Services{
		Site: a.site, Options: a.options, Accounts: users, Backups: a.backupManager, Gateway: &a.roles.gateway, Left: leave, Guard: a.guard,
	})
	return &serviceStage{
		clusterStage: a, accounts: users, sign: sign, models: modelFiles, invites: invites, standby: spare, operator: op,
		source: source, readiness: readiness, notifier: notifier, admin: commands, review: reviews, pictures: pictures.NewWith(a.node, reviews),
		handBack: handback.New(&a.cfg, a.node, commands.Address), leave: leave,
	}, nil
}

// newSource reads this node's own tables or, on a GPU-only machine, what a server sends it.
func (a *clusterStage) newSource(op *operator.Operator, actions *admin.Actions, readiness *doctor.Readiness) ui.Source {
	if a.node.Core == nil {
		return &dashboard.GPUOnly{Node: a.node}
	}
	return &dashboard.Core{
		Node: a.node, Now: time.Now, Instructor: config.OwnName(a.instructor()), Connections: a.connections.Status,
		OnDemand: op.OnDemand, RentingReadiness: op.Readiness, Retry: actions.QueueAgain, Give: actions.Give, Doctor: readiness,
	}
}
