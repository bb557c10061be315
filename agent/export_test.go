package agent

import (
	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/internal/publicaddress"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/ui"
)

// What the tests of this package look into.

var (
	CheckCommit   = checkCommit
	CheckFrontend = checkFrontend
	CheckAccounts = checkAccounts
	CheckDisk     = checkDisk
	CheckComfyUI  = checkComfyUI
)

// Storage returns the node and its backups.
func (a *Agent) Storage() (*node.Node, *backups.Backups) { return a.node, a.backupManager.Current() }

// Routes are the gateway's.
func (a *Agent) Routes() []string { return a.roles.gateway.Load().Routes() }

// DashboardRoutes are those of the gateway's dashboard.
func (a *Agent) DashboardRoutes() []string { return ui.Routes(a.dashboard) }

// Operations is the table of the admin API.
func (a *Agent) Operations() api.Table { return a.operations }

// AssumeAddressIsDown keeps Take over from connecting to the usual address.
func (a *Agent) AssumeAddressIsDown() {
	down := &failover{}
	down.answer(publicaddress.Absent)
	a.admin.Address = down
}
