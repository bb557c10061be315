package state

import (
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/takes"
)

// Takes lets f read the table of takes, and the files that they are of.
func (m *Machine) Takes(f func(*takes.Table, *files.Table)) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	f(m.takes, m.files)
}

// collect lets results become takes once their job has ended: a command of its own could get
// lost between the two. Without a prompt it is for all jobs of that user.
func (m *Machine) collect(id jobs.ID) {
	switch {
	case m.level >= 17:
		m.takes.CollectByNode(id, m.files, m.jobs)
	case m.level >= 6: // below that no build has takes
		m.takes.Collect(id.User, id.Prompt, m.files, m.jobs)
	}
}

// thenCollect is the change that a command makes, and the takes that come of it.
func (m *Machine) thenCollect(cmd cluster.Command, change func() any) func() any {
	switch c := cmd.(type) {
	case *jobs.Finish:
		return func() any { out := change(); m.collect(c.Lease.Job); return out }
	case *jobs.Requeue: // it ends a job that was stopped, or lost too often
		return func() any { out := change(); m.collect(c.Lease.Job); return out }
	case *jobs.Adopt:
		return func() any {
			out := change()
			for i := range c.Rows {
				m.collect(c.Rows[i].ID)
			}
			return out
		}
	}
	return change
}

func planTakes(m *Machine, cmd cluster.Command, _ string, ch *cluster.Change) (func() any, error) {
	mutate, u, err := m.takes.Plan(cmd, m.files)
	if err != nil || mutate == nil {
		return nil, err
	}
	ch.Users[u] = true
	return func() any {
		m.collect(jobs.ID{User: u})
		if c, ok := cmd.(*takes.RenameShot); ok {
			m.jobs.Retitle(u, c.JobTitle, c.Selects) // not in ch.Jobs, or pages would announce them as just finished
		}
		return mutate()
	}, nil
}
