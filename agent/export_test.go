package agent

import "github.com/ahelme/comfyume/agent/internal/access"

// What the tests of this package look into.

var (
	CheckCommit   = checkCommit
	CheckFrontend = checkFrontend
	CheckAccounts = checkAccounts
	CheckDisk     = checkDisk
	CheckComfyUI  = checkComfyUI
)

// Routes are the gateway's.
func (a *Agent) Routes() []string { return a.roles.gateway.Load().Routes() }

// UnclassifiedForAssistants lists what the gateway's dashboard offers without a rule for assistants.
func (a *Agent) UnclassifiedForAssistants() []string {
	return (*a.roles.dashboard.Load()).(*access.Guard).Unclassified()
}
