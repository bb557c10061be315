package state

import "github.com/ahelme/comfyume/cluster"

// HoldsWork reports whether a username has files, settings, jobs or models. A recovery can leave these
// under a username that has no account.
func (m *Machine) HoldsWork(u cluster.User) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.files.Used(u).Total() > 0 || len(m.files.Settings(u)) > 0 ||
		m.jobs.Remaining(u) > 0 || len(m.jobs.History(u)) > 0 || m.catalogue.Owned(u) > 0
}
