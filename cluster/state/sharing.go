package state

import (
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/sharing"
)

// Sharing lets f read the table of shared takes, and the files that they name.
func (m *Machine) Sharing(f func(*sharing.Table, *files.Table)) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	f(m.sharing, m.files)
}

// removalsLevel is the level from which every server records who removed a share or a comment.
const removalsLevel = 18

func planSharing(m *Machine, cmd cluster.Command, _ string, ch *cluster.Change) (func() any, error) {
	mutate, err := m.sharing.Plan(cmd, sharing.Env{Files: m.files, People: m.people, Now: m.now, RecordRemovals: m.level >= removalsLevel})
	return m.moves("sharing", ch, mutate, err)
}

func withoutShareID(c *sharing.Put) cluster.Command {
	older := *c
	older.ID = 0
	return &older
}
