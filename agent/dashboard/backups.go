package dashboard

import (
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/internal/courses"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
)

const (
	// backupsGrace is long enough for a server to start its backups, or to take over another's.
	backupsGrace    = time.Minute
	restoreTestLife = 7 * 24 * time.Hour
)

// addBackupProblems adds the reasons why the workshop's backups can't be relied on.
func (v *Core) addBackupProblems(out *status.View) {
	v.addStoppedBackups(out)
	if len(out.Backups) == 0 {
		out.Readiness = append(out.Readiness, condition.NoBackups.New(condition.Args{Detail: "no backups are configured"}))
	}
	for _, b := range out.Backups {
		if p, found := backupProblem(b, out.Now); found {
			out.Readiness = append(out.Readiness, p)
		}
	}
	working := slices.ContainsFunc(out.Backups, func(b status.Backup) bool { return b.Made > 0 && b.Problem == "" })
	if !working || isBroken(connection(out, "backups")) {
		out.Readiness = append(out.Readiness, condition.RestoreTestToDo.New(condition.Args{}))
	}
}

// dismissNoBackups leaves missing backups to the checklist, if the instructor has turned that warning off.
func (v *Core) dismissNoBackups(out *status.View) {
	if i := slices.IndexFunc(out.Readiness, condition.NoBackups.Is); i >= 0 && courses.BackupWarningDismissed(v.Node.Core.Machine) {
		out.Readiness[i].Level = status.ToDo
	}
}

func backupProblem(b status.Backup, now int64) (_ status.Problem, found bool) {
	report := func(kind *condition.Kind, detail string) (status.Problem, bool) {
		return kind.New(condition.Args{Node: b.Node, Name: b.Place, Detail: b.Place + ": " + detail}), true
	}
	switch {
	case b.Offline:
		return report(condition.BackupServerOffline, b.Problem)
	case b.Problem != "": // This merges with the server's health check, which can be a few seconds behind.
		return condition.BackupFailing.New(condition.Args{Node: b.Node, Detail: b.Place + ": " + b.Problem}), true
	case b.Made == 0:
		return report(condition.NoBackupYet, "no backup yet")
	case b.ChangedSinceTest == status.KitChanged:
		return report(condition.RestoreKitChanged, "no successful restore test with the current recovery kit")
	case b.ChangedSinceTest == status.TargetChanged:
		return report(condition.RestoreTargetChanged, "no successful restore test with the current address and access keys")
	case b.Proven == 0:
		return report(condition.RestoreUntested, "no successful restore test yet")
	case now-b.Proven > restoreTestLife.Milliseconds():
		return report(condition.RestoreTestOld, "no successful restore test in the past week")
	}
	return status.Problem{}, false
}

// backupServer names the server that writes the backups, or this one if none does.
func backupServer(v *status.View) string {
	for _, b := range v.Backups {
		if !b.Offline {
			return b.Node
		}
	}
	return v.Head.Node
}

// addStoppedBackups adds a problem if backups are connected, but no online server writes any.
func (v *Core) addStoppedBackups(out *status.View) {
	written := slices.ContainsFunc(out.Backups, func(b status.Backup) bool { return !b.Offline })
	switch since := v.backupsFine.Load(); {
	case !connection(out, "backups").Connected || written || since == 0 || out.Head.ReadOnly != "":
		v.backupsFine.Store(out.Now)
	case out.Now-since >= backupsGrace.Milliseconds():
		kind := condition.BackupsStopped
		if len(out.Backups) > 0 || out.Head.TakenOver {
			kind = condition.BackupsInterrupted
		}
		out.Attention = append(out.Attention, kind.New(condition.Args{Since: since}))
	}
}
