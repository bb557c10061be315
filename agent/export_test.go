package agent

import (
	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/internal/access"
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
func (a *Agent) Storage() (*node.Node, *backups.Backups) { return a.node, a.backups.Load() }

// Routes are the gateway's.
func (a *Agent) Routes() []string { return a.roles.gateway.Load().Routes() }

// DashboardRoutes are those of the gateway's dashboard.
func (a *Agent) DashboardRoutes() []string {
	return ui.Routes((*a.roles.dashboard.Load()).(*access.Guard).Dashboard)
}

// UnclassifiedForAssistants lists what the gateway's dashboard offers without a rule for assistants.
func (a *Agent) UnclassifiedForAssistants() []string {
	return (*a.roles.dashboard.Load()).(*access.Guard).Unclassified()
}
