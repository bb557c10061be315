package admin

import (
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/importv1"
	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/roster"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/backup"
	"github.com/ahelme/comfyume/ui"
)

// Operations returns those of the command line, and the dashboard's for people and recovery.
func (a *API) Operations() api.Table {
	accounts := roster.Config{Door: a.Door, Instructor: cluster.User(a.cfg.AdminUsername), Prefix: a.cfg.UserPrefix, Generated: a.generated}
	if c := a.node.Core; c != nil {
		accounts.Tables, accounts.Propose = c.Machine, c.Propose
	}
	return slices.Concat(roster.Operations(accounts), a.siteOperations(), api.Table{
		api.Op("machines.only-copies", "GET /api/node/only-copies", api.Machines, api.JSON(a.onlyCopies), "Count the files that would be lost with the machine that has this ID."),
		api.Op("recovery.preview", "GET /api/takeover", api.Machines, api.Get(a.previewTakeover), "Say what making this server the leader would do."),
		api.Op("recovery.start", "POST /api/takeover", api.Machines, api.Get(a.takeOver), "Make this server the leader, when there is none.", state.TookOver("")),
		api.Op("recovery.continue", "POST /api/takeover/continue", api.Machines, api.Get(a.continueHere), "Continue on a superseded leader, without the other server's newer work.", state.TookOver("")),
		api.Op("recovery.list-work", "GET /api/recovery", api.Machines, api.Get(a.missingWork), "List the archived logs and backups that may hold missing work."),
		api.Op("recovery.recover-work", "POST /api/recovery", api.Machines, api.JSON(a.recoverWork), "Preview, recover or dismiss the work in one of them.", &jobs.Adopt{}).Needs("name"),
		api.Op("instructor.change-password", "POST /api/password", api.Instructor("change the instructor's password"), api.JSON(a.changeInstructorPassword),
			"Change the instructor's password, and end their sessions.", &state.SetInstructor{}).Needs("current", "password"),
	})
}

func (a *API) siteOperations() api.Table {
	who, v1File := api.SiteOnly, api.Raw[v1FileRequest, importv1.Place]("", a.v1File)
	return api.Table{
		api.Op("actions.run", "POST /api/act", who, api.Do(a.do),
			"Run any verb of POST /api/do, with the same log entry. A job can be named by the start of its ID, and unknown fields are refused.").Needs("verb"),
		api.Op("config.get", "GET /api/config", who, api.Get(a.config), "Get this agent's settings, without secrets."),
		api.Op("gpus.get-log", "GET /api/worker/log", who, api.JSON(a.printed), "Get the end of a ComfyUI's log.").Needs("worker"),
		api.Op("queue.get-mode", "GET /api/queue/mode", who, api.Get(a.mode), "Get the queue order."),
		api.Op("queue.set-mode", "POST /api/queue/mode", who, api.JSON(a.setMode), "Set the queue order.", &state.SetMode{}).Needs("mode"),

		api.Op("job.submit", "POST /api/submit", who, api.Raw[submitRequest, map[string]any]("", a.submit), "Queue a workflow for a user.", &jobs.Submit{}),
		api.Op("job.list", "GET /api/jobs", who, api.JSON(a.list), "List jobs."),
		api.Op("job.get", "GET /api/job", who, api.JSON(a.job), "Get a job.").Needs("id"),
		api.Op("job.cancel", "POST /api/job/cancel", who, api.JSON(a.cancel), "Cancel a job.", &jobs.Cancel{}).Needs("id"),
		api.Op("job.retry", "POST /api/job/retry", who, api.JSON(a.retry), "Queue a finished job again, and return the new job's ID.", &jobs.Submit{}).Needs("id"),

		api.Op("user.list", "GET /api/users", who, api.Get(a.users), "List the accounts."),
		api.Op("user.add", "POST /api/users", who, api.JSON(a.addUser), "Add an account without a sign-in card.", &people.Put{}).Needs("name"),
		api.Op("user.block", "POST /api/users/{name}/disable", who, api.Do(a.disableUser), "Block or unblock an account.", &people.Disable{}),
		api.Op("user.set-password", "POST /api/users/{name}/password", who, api.JSON(a.password), "Set or generate a password.", &people.Put{}, &state.SetInstructor{}),
		api.Op("user.link", "POST /api/users/{name}/link", who, a.givePass(status.PassLink), "Create a sign-in link.", &people.Give{}),
		api.Op("user.token", "POST /api/users/{name}/token", who, a.givePass(status.PassToken), "Create an API token.", &people.Give{}),
		api.Op("user.list-tokens", "GET /api/users/{name}/token", who, api.JSON(a.tokens), "List a user's API tokens."),
		api.Op("user.sign-out", "POST /api/users/{name}/signout", who, api.Do(a.signOut), "End a user's sessions, links and API tokens, or one token.", &people.EndPass{}),

		api.Op("node.remove", "POST /api/node/forget", who, api.Do(a.forget), "Remove an offline machine.", &state.LeaveNode{}).Needs("node"),
		api.Op("node.link", "POST /api/node/link", who, api.Get(a.Site.NewLink), "Create a link that signs one tab in at this node site."),
		api.Op("node.leave", "POST /api/node/leave", who, api.Do(a.leave), "Remove this machine from the workshop, and stop its agent.", &state.LeaveNode{}),
		api.Op("raft.preview-take", "GET /api/raft/take", who, api.JSON(a.forecast), "Say what making this server the leader would do."),
		api.Op("raft.take", "POST /api/raft/take", who, api.JSON(a.take), "Make this server the leader.", state.TookOver("")),
		api.Op("raft.transfer", "POST /api/raft/transfer", who, api.Do(a.handOver), "Transfer leadership."),
		api.Op("raft.list-salvage", "GET /api/raft/salvage", who, api.Get(a.leftBehind), "List the data that a recovery left behind on this server."),
		api.Op("raft.salvage", "POST /api/raft/salvage", who, api.JSON(a.salvage), "Restore that data.", &jobs.Adopt{}),
		api.Op("raft.save-snapshot", "GET /api/raft/snapshot", who, api.Raw[api.None, []byte]("application/octet-stream", a.saveSnapshot), "Download the workshop data."),
		api.Op("raft.restore-snapshot", "POST /api/raft/snapshot", who, api.JSON(a.restoreSnapshot), "Replace the workshop data. Only the leader accepts this."),

		api.Op("import.start", "POST /api/import/v1", who, api.Decoded(readV1Accounts, a.v1Begin), "Import version 1's accounts.", &people.Put{}),
		api.Op("import.preview-file", "GET /api/import/v1/file", who, v1File, "Say where a file would be stored.").Needs("user", "area", "path", "sha256", "size", "made"),
		api.Op("import.file", "POST /api/import/v1/file", who, v1File, "Import a file.").Needs("user", "area", "path", "sha256", "size", "made"),
		api.Op("import.settings", "POST /api/import/v1/settings", who, api.JSON(a.v1Settings), "Import a user's comfy.settings.json.").Needs("user"),
		api.Op("import.record", "POST /api/import/v1/record", who, api.Do(a.v1Record), "Record imported items, which later imports leave alone."),
		api.Op("import.finish", "POST /api/import/v1/done", who, api.Do(a.v1Done), "Record the import in the activity log.", state.Imported(0, 0)),

		api.Op("backup.list", "GET /api/backup", who, backupVerb[backups.BackupList](a, backups.List), "List the backups."),
		api.Op("backup.status", "GET /api/backup/status", who, backupVerb[backups.BackupStates](a, backups.Status), "Get the state of each backup target."),
		api.Op("backup.init", "POST /api/backup/init", who, backupVerb[backups.BackupInit](a, backups.Prepare), "Prepare the targets, and create a recovery kit."),
		api.Op("backup.run", "POST /api/backup/run", who, backupVerb[[]backups.Backup](a, backups.Make), "Back up now, and wait."),
		api.Op("backup.verify", "POST /api/backup/verify", who, backupVerb[backups.BackupCheck](a, backups.Verify), "Check a backup's files."),
		api.Op("backup.drill", "POST /api/backup/drill", who, backupVerb[*backup.Drill](a, backups.Prove), "Test a restore, and wait."),
		api.Op("backup.restore", "POST /api/backup/restore", who, backupVerb[restoreReply](a, a.restoreBackup), "Replace the workshop data with a backup's."),
		api.Op("backup.restore-files", "POST /api/backup/files", who, api.JSON(a.bringFiles), "Restore one user's files beside their current ones.").Needs("user"),
	}
}

// Room returns the dashboard's routes from Operations.
func (a *API) Room() ui.Room { return a.Operations().Room() }

// Routes returns the node site's handler for use after startup.
func Routes(a *API, dashboard http.Handler, metrics prometheus.Gatherer) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", dashboard)
	mux.Handle("GET /metrics", promhttp.HandlerFor(metrics, promhttp.HandlerOpts{}))
	for pattern, h := range a.siteOperations().SiteRoutes() {
		mux.HandleFunc(pattern, a.anyCase(h))
	}
	return mux
}
