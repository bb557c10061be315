package state

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// erasureLevel is the level from which removing a person with their files calls erase.
const erasureLevel = 14

// erase removes what the next holder of a username would otherwise inherit, apart from the files
// and jobs that files.Clear and jobs.Clear remove. The activity log and costs stay.
func (m *Machine) erase(u cluster.User, ch *cluster.Change) {
	isUser := func(other cluster.User) bool { return other == u }
	m.dropModels(isUser)
	m.dropPackRequests(isUser)
	m.eraseFromClassroom(u)

	s := &m.settings
	s.Quotas = slices.DeleteFunc(slices.Clone(s.Quotas), func(q Quota) bool { return q.User == u })
	s.Boosts = slices.DeleteFunc(slices.Clone(s.Boosts), func(b Boost) bool { return b.User == u })

	j := m.jobs.Snapshot()
	for i, a := range j.Accounts {
		if a.User == u { // The counters stay, because their cancelled jobs still have numbers.
			j.Accounts[i] = jobs.Account{User: u, Number: a.Number, EndNumber: a.EndNumber}
		}
	}
	m.jobs = jobs.Restore(j)

	for _, table := range []string{"catalogue", "operations", "classroom", "state"} {
		ch.Tables[table] = m.index
	}
}

// eraseFromClassroom deletes a message or handout that has no other recipient, because an empty
// list of recipients means everyone.
func (m *Machine) eraseFromClassroom(u cluster.User) {
	others := func(to []cluster.User) []cluster.User {
		return slices.DeleteFunc(slices.Clone(to), func(other cluster.User) bool { return other == u })
	}
	onlyTheirs := func(to []cluster.User) bool { return len(to) > 0 && len(others(to)) == 0 }

	c := m.class.Snapshot()
	c.Said = slices.DeleteFunc(c.Said, func(s classroom.Said) bool { return onlyTheirs(s.To) })
	for i := range c.Said {
		c.Said[i].To = others(c.Said[i].To)
	}
	c.Handouts = slices.DeleteFunc(c.Handouts, func(h classroom.Handout) bool { return onlyTheirs(h.To) })
	for i := range c.Handouts {
		h := &c.Handouts[i]
		h.To = others(h.To)
		h.Opened = slices.DeleteFunc(h.Opened, func(o classroom.Opening) bool { return o.User == u })
	}
	c.Looks = slices.DeleteFunc(c.Looks, func(l classroom.Looks) bool { return l.User == u })
	m.class = classroom.Restore(c)
}
