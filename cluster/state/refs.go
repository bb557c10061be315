package state

import (
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// Refs lists the blobs that rows which moved refer to; those of every row when
// Tables["all"] is set. Doubles are not folded.
func (m *Machine) Refs(ch cluster.Change) (out []cluster.Ref) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.refs(ch)
}

// refs is Refs with the lock held. SweepOffloaded depends on it, so a change needs a new level.
func (m *Machine) refs(ch cluster.Change) (out []cluster.Ref) {
	of := func(j *jobs.Job) {
		if j.History != "" {
			out = append(out, j.History)
		}
		if j.State.Ended() { // a retry looks its inputs up again, so they don't keep a deleted file
			return
		}
		for _, in := range j.Inputs {
			out = append(out, in.Ref)
		}
	}
	all := ch.Tables["all"] > 0
	if all {
		m.jobs.Rows(func(j *jobs.Job) bool { of(j); return true })
	}
	for id := range ch.Jobs {
		if j, ok := m.jobs.Job(id); ok && !all {
			of(&j)
		}
	}
	out = append(out, m.files.Refs(ch.Users, all)...)
	if all { // else they came with their jobs
		out = append(out, m.takes.Refs()...)
		out = append(out, m.dailies.Refs()...)
	}
	if all || ch.Tables["classroom"] > 0 {
		out = append(out, m.class.Refs()...)
	}
	if all || ch.Tables["catalogue"] > 0 {
		out = append(out, m.catalogue.Refs()...)
	}
	if all || ch.Tables["models"] > 0 {
		for _, w := range m.models.Workers() {
			out = append(out, w.Caps)
		}
		for _, p := range m.models.Packs() {
			if p.Files != "" {
				out = append(out, p.Files)
			}
		}
	}
	return out
}
