package dashboard

import (
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// addConnections adds the connections, and a problem for each one that is needed but can't be decrypted.
func (v *Core) addConnections(out *status.View) {
	if v.Connections == nil {
		return
	}
	out.Connections = v.Connections()
	v.addStoppedBackups(out)
	for _, c := range out.Connections {
		if c.Problem != "" && c.Override == "" {
			out.Attention = append(out.Attention, status.Problem{
				Level: status.Warn, Cause: "connection-" + c.Name + "@" + v.Node.Self.Name, Short: "Connection needs attention", Cure: cure.EnterConnection.Say(),
				What: "the " + c.Title + " connection isn't working, because this server can't decrypt its saved details",
			})
		}
	}
}

// backupsGrace is long enough for a server to start its backups, or to take over another's.
const backupsGrace = time.Minute

// addStoppedBackups adds a problem if backups are connected, but no online server writes any.
func (v *Core) addStoppedBackups(out *status.View) {
	connected := slices.ContainsFunc(out.Connections, func(c status.Connection) bool { return c.Name == "backups" && c.Connected })
	written := slices.ContainsFunc(out.Backups, func(b status.Backup) bool { return !b.Offline })
	switch since := v.backupsFine.Load(); {
	case !connected || written || since == 0:
		v.backupsFine.Store(out.Now)
	case out.Now-since >= backupsGrace.Milliseconds():
		out.Attention = append(out.Attention, status.Problem{
			Level: status.Fail, Cause: "backups-stopped", Short: "Backups aren't running", Cure: cure.SetUpBackups.Say(), Since: since,
			What: "nothing is being backed up, because the backup location needs a new recovery kit or no online server can reach it",
		})
	}
}
