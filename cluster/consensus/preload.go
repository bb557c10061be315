package consensus

import (
	"context"

	"github.com/hashicorp/raft"
)

// storedVoter returns the only voter in the stored configuration, or "". Raft is not running.
func (l *Log) storedVoter(p *parts) (raft.ServerID, error) {
	conf := *p.conf // GetConfiguration changes it.
	conf.NoSnapshotRestoreOnStart = true
	_, offline := raft.NewInmemTransport("")
	members, err := raft.GetConfiguration(&conf, &fsm{m: l.cfg.Machine}, p.store, raft.NewInmemStore(), p.snaps, offline)
	return soleVoter(members), err
}

// preload applies a restarted standby's log without waiting for a leader, so that it can show what
// it would take over. This is only safe when another server is the sole voter: that server commits
// each entry before sending it, so none can be replaced later. Raft is not running.
func (l *Log) preload(p *parts, voter raft.ServerID) error {
	if applied, _ := l.cfg.Machine.Applied(); applied > 0 || !l.cfg.Preload || voter == "" || voter == p.conf.LocalID {
		return nil
	}
	return replay(context.Background(), l.logDir(), p.store, l.cfg.Machine, p.conf.Logger)
}
