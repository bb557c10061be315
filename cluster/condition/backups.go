package condition

import (
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// Backups and restore tests. Where the subject has a Name, it is the backup target.
var (
	NoBackups = declare(Kind{
		Code: "no-backups", Level: status.Warn, Blocks: status.BlocksBackups, Steps: []string{"backups"}, Check: "backups",
		Title:   "No backups",
		Summary: "Nothing is being backed up.",
		Advice:  "Connect a bucket or folder, then download its recovery kit.",
		Admin:   cure.SetUpBackups,
		Button:  viewBackups, Alternative: action("dismiss-backups", "settings.set", "Dismiss"), CausedBy: []*Kind{BackupsStopped, BackupsInterrupted},
	})
	BackupsStopped = declare(Kind{
		Code: "backups-stopped", Level: status.Fail, Blocks: status.BlocksBackups, Steps: []string{"backups"}, Notify: "backups-stopped",
		Title:   "Backups aren't running",
		Summary: "Nothing is being backed up, because the backup location needs a new recovery kit or no online server can reach it.",
		Advice:  "Download a new recovery kit on the Connections page.",
		Admin:   cure.SetUpBackups,
		Button:  viewBackups,
	})
	BackupsInterrupted = declare(Kind{
		Code: "backups-interrupted", Level: status.Fail, Blocks: status.BlocksBackups, Steps: []string{"backups"}, Notify: "backups-stopped",
		Title:   "Backups aren't running",
		Summary: "Nothing is being backed up, because the server that made the backups is offline and no other can reach them.",
		Advice:  "Restart or replace that server. Keep your recovery kit, which is the only way to open those backups.",
		Button:  viewBackups,
	})
	BackupServerOffline = declare(Kind{
		Code: "backup-server-offline", Level: status.Fail, Blocks: status.BlocksBackups, Steps: []string{"backups"}, Check: "backups",
		Title:   "Backup server is offline",
		Summary: "The server that makes the backups, {node}, isn't responding.",
		Advice:  "Check that it is switched on and connected to the internet.",
		Admin:   cure.BackUpNow,
		Button:  viewMachine, CausedBy: []*Kind{BackupsStopped, BackupsInterrupted},
	})
	// BackupLocationFailed explains BackupFailing, and shares its notification.
	BackupLocationFailed = declare(Kind{
		Code: "backup-location-failed", Level: status.Fail, Blocks: status.BlocksBackups, Steps: []string{"backups"}, Check: "backups", Notify: "backup@{node}",
		Title:   "Backups connection failed",
		Summary: "The backup location failed its last test. {value}",
		Advice:  "Fix the cause, then choose Test on the Connections page.",
		Button:  viewBackups, CausedBy: []*Kind{BackupsStopped, BackupsInterrupted},
	})
	NoBackupYet = declare(Kind{
		Code: "no-backup-yet", Informational: true, Level: status.Warn, Steps: []string{"backups"}, Check: "backups",
		Title:   "No backup yet",
		Summary: "The backup location has no finished backup yet.",
		Advice:  "Wait a few minutes, or choose Back up now on the Connections page.",
		Admin:   cure.FirstBackup,
		Button:  viewBackups, CausedBy: []*Kind{BackupLocationFailed},
	})

	RestoreUntested      = restoreTestDue("restore-untested", "A restore from this backup location hasn't been tested yet.")
	RestoreKitChanged    = restoreTestDue("restore-kit-changed", "The recovery kit has changed since the last restore test.")
	RestoreTargetChanged = restoreTestDue("restore-target-changed", "The backup location or its access keys have changed since the last restore test.")
	RestoreTestOld       = restoreTestDue("restore-test-old", "The last restore test was more than a week ago.")
)

func restoreTestDue(code, summary string) *Kind {
	return declare(Kind{
		Code: code, Level: status.Warn, Steps: []string{"drill"}, Check: "backups",
		Title: "Restore test due", Summary: summary, Advice: "Test a restore with your latest recovery kit.",
		Admin: cure.TestRestore, Button: action("test-restore", "backups.test-restore", "Test a restore"),
	})
}
