package dashboard

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/condition"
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

func TestFailedConnectionIsOneRow(t *testing.T) {
	for name, alsoSeenAs := range map[string]*condition.Kind{
		"backups": condition.BackupFailing, "verda": condition.VerdaUnreadable, "notifications": condition.NotificationsFailing,
	} {
		v, other := completedSetup(), alsoSeenAs.New(condition.Args{Node: "mello"})
		v.Connections, v.Attention = []status.Connection{{Name: name, Connected: true, Failure: "No."}}, []status.Problem{other}
		new(Core).addConnections(&v)
		if rows := condition.Merge(v.Attention); len(v.Attention) != 2 || len(rows) != 1 || rows[0].Cause != other.Cause {
			t.Errorf("%s: %+v", name, rows)
		}
	}
}

func TestGPUOnlyMachineIsNotToldWhyABucketFailed(t *testing.T) {
	v := completedSetup()
	v.Connections[0].Failure = "There is no bucket named private-films."
	new(Core).addConnections(&v)
	v.Checklist = checklist(&v)
	if raw, err := json.Marshal(forGPUOnly(v)); err != nil || strings.Contains(string(raw), "private-films") {
		t.Errorf("%s, %v", raw, err)
	}
}

func TestNoNewKitIsAdvisedDuringAnOutage(t *testing.T) {
	for _, out := range []status.View{{Backups: []status.Backup{{Offline: true}}}, {Head: status.Head{ReadOnly: "no leader"}}, {Head: status.Head{TakenOver: true}}} {
		v := Core{Connections: func() []status.Connection { return []status.Connection{{Name: "backups", Connected: true}} }}
		v.backupsFine.Store(1)
		out.Now = time.Hour.Milliseconds()
		v.addConnections(&out)
		if slices.ContainsFunc(out.Attention, condition.BackupsStopped.Is) {
			t.Errorf("got %+v", out.Attention)
		}
	}
}
