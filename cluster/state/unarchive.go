package state

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/cluster/takes"
)

// noPassword is a password hash that no password matches.
const noPassword = "!"

// UsernameInUse reports whether a username has an account, or files or jobs that a removed account left.
func (m *Machine) UsernameInUse(u cluster.User) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.usernameInUse(u)
}

func (m *Machine) usernameInUse(u cluster.User) bool {
	_, hasAccount := m.people.Person(u)
	_, isAssistant := m.people.Assistant(u)
	hasJobs := m.level >= ArchivedJobsLevel && len(m.jobs.History(u)) > 0
	return hasAccount || isAssistant || hasJobs || m.files.Used(u).Total() > 0 || len(m.files.Settings(u)) > 0 || m.catalogue.Owned(u) > 0
}

// planRestore creates the account of an archived participant. They need a new card to sign in.
func (m *Machine) planRestore(c *course.Restore, ch *cluster.Change) (func(), error) {
	_, participant, err := m.course.Find(c.Course, c.User)
	if err != nil {
		return nil, err
	}
	if m.usernameInUse(c.As) {
		return nil, cluster.Errorf(cluster.Conflict, "The username %s is in use. Choose another one.", c.As)
	}
	return func() {
		s := m.people.Snapshot()
		account := people.Person{Name: c.As, Hash: noPassword, Title: participant.Title, Created: m.now, Changed: m.now, Visited: m.now}
		if i := slices.IndexFunc(s.Gone, func(p people.Person) bool { return p.Name == c.As }); i >= 0 {
			account.Given = s.Gone[i].Given // so that the old password in a server's settings stays unused
			s.Gone = slices.Delete(s.Gone, i, i+1)
		}
		s.Rows = append(s.Rows, account)
		m.people = people.Restore(s)
		ch.Tables["people"] = m.index
	}, nil
}

// restorePart adds rows to a restored account. In a snapshot, a later row replaces an earlier one
// with the same key, so the rows that the account already has are listed last.
func (m *Machine) restorePart(c *course.RestorePart, ch *cluster.Change) {
	f := m.files.Snapshot()
	if !slices.ContainsFunc(f.Homes, func(h files.Home) bool { return h.User == c.As }) {
		f.Homes = append(f.Homes, files.Home{User: c.As})
	}
	home := &f.Homes[slices.IndexFunc(f.Homes, func(h files.Home) bool { return h.User == c.As })]
	home.Docs, home.Settings = slices.Concat(c.Work.Docs, home.Docs), slices.Concat(c.Work.Settings, home.Settings)
	home.Files, home.Counters = slices.Concat(c.Work.Files, home.Files), slices.Concat(c.Work.Counters, home.Counters)
	m.files = files.Restore(f)

	restored := slices.DeleteFunc(slices.Clone(c.Work.Takes), func(t takes.Take) bool {
		file, ok := m.files.File(c.As, files.PlaceOf(files.Output, t.Path))
		return !ok || t.Prompt != "" && file.Prompt != t.Prompt
	})
	if len(restored) > 0 {
		t := m.takes.Snapshot()
		t.Homes = slices.Insert(t.Homes, 0, takes.Home{User: c.As, Takes: restored})
		m.takes = takes.Restore(t)
	}

	if len(c.Work.Shares) > 0 {
		m.sharing.Unarchive(c.As, c.Work.Shares, sharing.Env{Files: m.files})
		ch.Tables["sharing"] = m.index
	}

	if len(c.Work.Jobs) > 0 && m.level >= ArchivedJobsLevel {
		m.jobs.Unarchive(c.As, c.Work.Jobs) // not in ch.Jobs, or pages would announce them as just finished
	}

	models := m.catalogue.Snapshot()
	for _, model := range c.Work.Models {
		model.Owner, model.AskedBy, model.Version = c.As, c.As, 1
		if m.catalogue.Model(model.ID).Version == 0 {
			models.Models = append(slices.Clip(models.Models), model)
		}
	}
	m.catalogue = catalogue.Restore(models)
	ch.Tables["all"] = m.index // so that every server fetches the workflows, job histories and models too
}
