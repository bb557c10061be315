package dashboard

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/status"
)

func TestStoppedBackupsNeedAttention(t *testing.T) {
	var v Core
	now := time.Now()
	running, offline := []status.Backup{{}}, []status.Backup{{Offline: true}}
	for _, step := range []struct {
		name      string
		after     time.Duration
		connected bool
		backups   []status.Backup
		want      bool
	}{
		{"just started", 0, true, nil, false},
		{"no kit", backupsGrace, true, nil, true},
		{"running", time.Hour, true, running, false},
		{"during a takeover", backupsGrace / 2, true, offline, false},
		{"nobody took over", backupsGrace / 2, true, offline, true},
		{"disconnected", time.Hour, false, nil, false},
		{"just connected", time.Second, true, nil, false},
	} {
		now = now.Add(step.after)
		v.Connections = func() []status.Connection { return []status.Connection{{Name: "backups", Connected: step.connected}} }
		out := status.View{Now: now.UnixMilli(), Backups: step.backups}
		v.addConnections(&out)
		if got := len(out.Attention) == 1 && out.Attention[0].Cause == "backups-stopped"; got != step.want {
			t.Errorf("%s: %+v", step.name, out.Attention)
		}
	}
}
