package state

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/cluster/takes"
)

// CourseRecords returns the work of everyone whom archiving would remove, by username, and the
// fingerprint that course.Archive needs. The rows must not be changed.
func (m *Machine) CourseRecords() (records []course.Record, fingerprint string) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.courseRecords()
}

func (m *Machine) courseRecords() (records []course.Record, fingerprint string) {
	byUser := map[cluster.User]*course.Record{}
	of := func(u cluster.User) *course.Record {
		if byUser[u] == nil {
			byUser[u] = &course.Record{Format: 1, User: u}
		}
		return byUser[u]
	}
	for _, home := range m.files.Snapshot().Homes {
		work := &of(home.User).Work
		work.Docs, work.Settings, work.Counters = home.Docs, home.Settings, home.Counters
		for _, f := range home.Files {
			if f.Place.Area == files.Temp { // previews and deleted takes, which expire anyway
				continue
			}
			work.Files = append(work.Files, f)
			if take, ok := m.takes.Take(home.User, f.Place.Path()); ok && f.Place.Area == files.Output {
				work.Takes = append(work.Takes, take)
			}
		}
	}
	for _, model := range m.catalogue.Models() {
		if model.Owner != "" {
			work := &of(model.Owner).Work
			model.Owner, model.AskedBy, model.Remove, model.Verify, model.Version = "", "", nil, 0, 0
			work.Models = append(work.Models, model)
		}
	}
	for owner, shares := range m.sharing.Archive(sharing.Env{Files: m.files, People: m.people}) {
		of(owner).Work.Shares = shares
	}
	accounts := m.people.Snapshot()
	for _, p := range accounts.Rows {
		of(p.Name).Title = p.Title
	}
	for _, p := range accounts.Gone {
		if r := byUser[p.Name]; r != nil { // removed, but their files were kept
			r.Title = p.Title
		}
	}
	sum := sha256.New()
	for _, u := range slices.Sorted(maps.Keys(byUser)) {
		if m.course.ReadOnly(u) {
			if m.level >= ArchivedJobsLevel { // older servers must compute the same fingerprint
				byUser[u].Format, byUser[u].Work.Jobs = course.RecordFormat, m.jobs.Archive(u)
			}
			slices.SortFunc(byUser[u].Work.Models, func(a, b catalogue.Model) int { return strings.Compare(a.String(), b.String()) })
			records = append(records, *byUser[u])
			_, _ = sum.Write(mustMarshal(byUser[u])) // a hash never fails
		}
	}
	shares := m.sharing.Snapshot()
	shares.Removals = nil // They aren't archived.
	_, _ = sum.Write(mustMarshal(shares))
	return records, hex.EncodeToString(sum.Sum(nil))
}

// planArchive allows the participants' removal only if the archive has their work as it is now.
func (m *Machine) planArchive(c *course.Archive, ch *cluster.Change) (func(), error) {
	records, fingerprint := m.courseRecords()
	archived := func(r course.Record, p course.Participant) bool { return r.User == p.User && p.Record.Valid() }
	if fingerprint != c.Fingerprint || !slices.EqualFunc(records, c.Course.People, archived) {
		return nil, cluster.Errorf(cluster.Stale, "the participants' work changed during the backup")
	}
	if slices.ContainsFunc(m.jobs.Active(), func(j jobs.Job) bool { return m.course.ReadOnly(j.ID.User) }) {
		return nil, cluster.Errorf(cluster.Stale, "a participant's job is still stopping")
	}
	return func() {
		leaves := m.course.ReadOnly
		m.dropAccounts(leaves)
		m.dropWork(leaves)
		m.dropModels(leaves)
		m.dropPackRequests(func(cluster.User) bool { return true })
		m.dropClassroom()
		m.operations.Ledger.Charges = nil
		if m.operations.Ledger.Budget.IsSet() {
			m.operations.Ledger.Budget.From = m.now
		}
		ch.Tables["all"] = m.index
	}, nil
}

// dropAccounts leaves only the usernames, marked as removed so that no server's settings add them again.
func (m *Machine) dropAccounts(leaves func(cluster.User) bool) {
	s := m.people.Snapshot()
	s.Passes = slices.DeleteFunc(s.Passes, func(p people.Passes) bool {
		_, hasAccount := m.people.Person(p.User) // the instructor's own sign-in has none
		return hasAccount && leaves(p.User)
	})
	var staying []people.Person
	for _, p := range s.Rows {
		if leaves(p.Name) {
			s.Gone = append(s.Gone, p)
		} else {
			staying = append(staying, p)
		}
	}
	for i, p := range s.Gone {
		s.Gone[i] = people.Person{Name: p.Name, Changed: m.now, Given: p.Given}
	}
	s.Rows = staying
	m.people = people.Restore(s)
}

// dropWork removes files, takes, jobs and GPU usage.
func (m *Machine) dropWork(leaves func(cluster.User) bool) {
	f := m.files.Snapshot()
	f.Homes = slices.DeleteFunc(f.Homes, func(h files.Home) bool { return leaves(h.User) })
	m.files = files.Restore(f)

	t := m.takes.Snapshot()
	t.Homes = slices.DeleteFunc(t.Homes, func(h takes.Home) bool { return leaves(h.User) })
	m.takes = takes.Restore(t)

	j := m.jobs.Snapshot()
	j.Rows = slices.DeleteFunc(j.Rows, func(row jobs.Job) bool { return leaves(row.ID.User) })
	j.Accounts = slices.DeleteFunc(j.Accounts, func(a jobs.Account) bool { return leaves(a.User) })
	j.Orphans = slices.DeleteFunc(j.Orphans, func(o jobs.Orphan) bool { return leaves(o.Job.User) })
	m.jobs = jobs.Restore(j)

	renders := slices.DeleteFunc(m.dailies.Snapshot().Rows, func(d dailies.Daily) bool { return leaves(d.Job.ID.User) })
	m.dailies = dailies.Restore(dailies.Snapshot{Rows: renders})
}

// dropModels removes own models and open model requests, and forgets who asked for the models that stay.
func (m *Machine) dropModels(leaves func(cluster.User) bool) {
	c := m.catalogue.Snapshot()
	var staying []catalogue.Model
	for _, model := range c.Models {
		requested := model.Owner == "" && model.AskedBy != "" && leaves(model.AskedBy)
		if model.Owner != "" && leaves(model.Owner) || requested && model.Wanted == 0 && len(model.Templates) == 0 {
			continue
		}
		if requested {
			if model.Wanted == 0 { // a template needs the model, but the link was never approved
				model.Link, model.Facts = "", catalogue.Facts{}
			}
			model.AskedBy = ""
			model.Version++
		}
		staying = append(staying, model)
	}
	c.Models = staying
	m.catalogue = catalogue.Restore(c)
}

// dropPackRequests forgets who asked for node packs. The packs stay.
func (m *Machine) dropPackRequests(leaves func(cluster.User) bool) {
	if len(m.operations.Software.Packs) > 0 {
		software := m.operations.Software.Clone()
		for i := range software.Packs {
			software.Packs[i].AskedBy = slices.DeleteFunc(slices.Clone(software.Packs[i].AskedBy), leaves)
		}
		software.Revision++
		m.operations.Software = software
	}
}

// dropClassroom removes what passed between the instructor and the class, and settings for single users.
func (m *Machine) dropClassroom() {
	class := m.class.Snapshot()
	m.class = classroom.Restore(classroom.Snapshot{Number: class.Number, Folders: class.Folders, Listings: class.Listings, Stored: class.Stored})
	m.sharing = sharing.Restore(sharing.Snapshot{LastID: m.sharing.Snapshot().LastID})
	m.audit = nil

	s := &m.settings
	s.Class, s.Boosts = nil, nil
	s.Quotas = slices.DeleteFunc(slices.Clone(s.Quotas), func(q Quota) bool { return q.User != "" })
	s.Pauses = slices.DeleteFunc(slices.Clone(s.Pauses), func(p Pause) bool { return !strings.HasPrefix(string(p.Scope), "worker/") })
}
