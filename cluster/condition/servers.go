package condition

import (
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// Servers, and the copies of the workshop data.
var (
	ServerOutdated = declare(Kind{
		Code: "server-outdated", Level: status.Fail, Blocks: status.BlocksAccess,
		Title:   "{node} needs an upgrade",
		Summary: "{node} runs an older version and can't read the workshop's latest changes.",
		Advice:  "Ask your administrator to upgrade it.",
		Admin:   cure.Upgrade, Button: viewMachine,
	})
	ReadOnly = declare(Kind{
		Code: "read-only", Level: status.Fail, Blocks: status.BlocksJobs, Notify: "read-only",
		Title:   "Workshop is read-only",
		Summary: "The workshop can't save changes or start jobs.",
		Advice:  "This usually clears within a few seconds. If it doesn't, check that every server is switched on and connected.",
		Admin:   cure.LeaderSoon, Button: action("recover", "recovery.start", "Take over"), CausedBy: []*Kind{DiskFailing},
	})
	CannotSave = declare(Kind{
		Code: "cannot-save", Level: status.Fail, Blocks: status.BlocksAccess, HealthCheck: "commit",
		Title:   "{node} can't save changes",
		Summary: "{node} can't save changes.",
		Advice:  "If this server has just come back online, wait for it to catch up. Otherwise, check that every server is online. If they are, ask your administrator to check this one's disk.",
		Admin:   cure.WhoVotes, Button: viewMachine, CausedBy: []*Kind{DiskFailing, ReadOnly, ReadOnlyDiskFull},
	})
	NoGateway = declare(Kind{
		Code: "no-gateway", Level: status.Fail, Blocks: status.BlocksJobs, Check: "servers", Notify: "no-gateway",
		Title:   "Participants can't connect",
		Summary: "{Detail}",
		Advice:  "Start or replace the main server. If that will take a while, release any rented GPUs.",
		Admin:   cure.StartGateway, Button: viewMachines,
	})
	NoStorage = declare(Kind{
		Code: "no-storage", Level: status.Fail, Blocks: status.BlocksJobs, Check: "servers", Notify: "no-storage",
		Title:   "Results can't be saved",
		Summary: "{Detail}",
		Advice:  "Start or replace the main server. Finished renders are waiting on their GPUs, and must run again if you release those.",
		Admin:   cure.StartStorage, Button: viewMachines,
	})
	FilesLost = declare(Kind{
		Code: "files-lost", Level: status.Warn, Notify: "files-lost",
		Title:   "{value} lost",
		Summary: "{Detail}",
		Advice:  "Their owners have been told, and can run the jobs or upload the files again. Backups and exports continue without them.",
		Admin:   cure.FindLost, Button: viewPeople,
	})
	NotSynced = declare(Kind{
		Code: "not-synced", Informational: true, Level: status.Warn,
		Title:   "{node} hasn't synced yet",
		Summary: "{node} doesn't have the workshop's data yet.",
		Advice:  "Keep the other servers online until it has caught up.",
		Button:  viewMachine, CausedBy: []*Kind{DiskFailing},
	})
	FilesMissing = declare(Kind{
		Code: "files-missing", Level: status.Warn,
		Title:   "{node} is missing {value}",
		Summary: "{node} is missing {value} that another machine stored.",
		Advice:  "Keep every server online while the files are copied.",
		Button:  viewMachine,
	})
	FilesAtRisk = declare(Kind{
		Code: "files-at-risk", Level: status.Warn,
		Title:   "{value} without a second copy",
		Summary: "Only one online machine has a copy of {value}.",
		Advice:  "Files are copied as soon as another server is online.",
		Admin:   cure.SeeDisks, Button: viewMachines,
	})
	JobsAtRisk = declare(Kind{
		Code: "jobs-at-risk", Level: status.Warn,
		Title:   "{value} without a second copy",
		Summary: "Only one server has a record of {value} in the queue.",
		Advice:  "Jobs are copied as soon as another server has caught up.",
		Admin:   cure.CheckReplicas, Button: viewMachines,
	})
	FilesUnverified = declare(Kind{
		Code: "files-unverified", Level: status.Warn, HealthCheck: "scrub",
		Title:   "Files on {node} not verified",
		Summary: "{node} hasn't finished checking its files for corruption in over a week.",
		Advice:  "Leave that machine running for a few hours each week.",
		Admin:   cure.ReadDisk, Button: viewMachine,
	})
	BackupFailing = declare(Kind{
		Code: "backup-failing", Level: status.Fail, Blocks: status.BlocksBackups, HealthCheck: "backup", Check: "backups", Notify: "backup@{node}",
		Title:   "Backup problem on {node}",
		Summary: "Backups on {node} are failing or overdue.",
		Advice:  "Test the backup connection, fix what it reports, then choose Back up now.",
		Admin:   cure.BackUpNow, Button: viewBackups, Steps: []string{"backups", "drill"}, CausedBy: []*Kind{BackupLocationFailed},
	})
	OffloadedFilesUnreadable = declare(Kind{
		Code: "offloaded-files-unreadable", Level: status.Fail, Blocks: status.BlocksAccess, HealthCheck: "offloaded files", Notify: "offloaded files@{node}",
		Title:   "{node} can't read files in the backup bucket",
		Summary: "Some files that were moved to the backup bucket can't be opened.",
		Advice:  "Connect that bucket again, or a complete copy of it. If it is lost, upload the originals again or delete the affected files.",
		Admin:   cure.OffloadedLost, Button: viewBackups,
	})
	NotificationsFailing = declare(Kind{
		Code: "notifications-failing", Level: status.Warn, HealthCheck: "notify",
		Title:   "{node} can't send notifications",
		Summary: "The last notification from {node} couldn't be delivered.",
		Advice:  "Test Notifications on the Connections page, and correct the details if the test fails.",
		Admin:   cure.Notify, Button: openConnections, Steps: []string{"notifications"},
	})
	UpgradeUnfinished = declare(Kind{
		Code: "upgrade-unfinished", Level: status.Warn, HealthCheck: "upgrade",
		Title:   "Upgrade of {node} unfinished",
		Summary: "The upgrade of {node} hasn't finished.",
		Advice:  "If nobody is upgrading it now, ask your administrator to finish the upgrade.",
		Admin:   cure.FinishUpgrade, Button: viewMachine,
	})
	WorkArchived = declare(Kind{
		Code: "work-archived", Level: status.Warn, HealthCheck: "history",
		Title:   "Work was set aside on {node}",
		Summary: "Some saved work on {node} was set aside, because an older version couldn't load it.",
		Advice:  "Ask your administrator to review and restore that work.",
		Admin:   cure.ReviewHistory, Button: viewMachine,
	})
)
