package consensus

import (
	"context"
	"slices"

	"github.com/hashicorp/raft"
)

// preload applies a restarted standby's log without waiting for a leader, so that it can show what
// it would take over. This is only safe when another server is the sole voter: that server commits
// each entry before sending it, so none can be replaced later. Raft is not running.
func (l *Log) preload(p *parts) error {
	if applied, _ := l.cfg.Machine.Applied(); applied > 0 || !l.cfg.Preload {
		return nil
	}
	conf := *p.conf // GetConfiguration changes it.
	conf.NoSnapshotRestoreOnStart = true
	_, offline := raft.NewInmemTransport("")
	members, err := raft.GetConfiguration(&conf, &fsm{m: l.cfg.Machine}, p.store, p.store, p.snaps, offline)
	voters := slices.DeleteFunc(members.Servers, func(s raft.Server) bool { return s.Suffrage != raft.Voter })
	if err != nil || len(voters) != 1 || voters[0].ID == conf.LocalID {
		return err
	}
	return replay(context.Background(), l.logDir(), p.store, l.cfg.Machine, conf.Logger)
}
