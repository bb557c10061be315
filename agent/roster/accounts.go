package roster

import (
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/internal/classlist"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// Removed is an account that was removed, and whose files were kept.
type Removed struct {
	User  cluster.User `json:"user"`
	Title string       `json:"title"`
	At    int64        `json:"at"`
	Bytes int64        `json:"bytes"`
}

// accounts tracks existing accounts and those assigned to the current list.
type accounts struct {
	taken      map[string]cluster.User   // by lower-case username
	called     map[string][]cluster.User // by classlist.Key of the display name
	gone       map[string][]people.Person
	archived   map[string]bool // lower-case usernames of past courses, which numbering skips
	assistants map[string]bool // by lower-case username
	removed    []Removed       // those of gone that have something to restore
	unused     []cluster.User  // default accounts that nobody has been given, in order
}

func lower(u cluster.User) string { return strings.ToLower(string(u)) }

func (r *Roster) accounts() *accounts {
	var table people.Snapshot
	r.cfg.Tables.People(func(t *people.Table) { table = t.Snapshot() })
	var generated []cluster.User
	if r.cfg.Generated != nil {
		generated = r.cfg.Generated()
	}
	a := &accounts{taken: map[string]cluster.User{}, called: map[string][]cluster.User{}, gone: map[string][]people.Person{}, archived: map[string]bool{}, assistants: map[string]bool{}}
	for _, p := range table.Rows {
		a.taken[lower(p.Name)] = p.Name
		if p.Title != "" {
			key := classlist.Key(p.Title)
			a.called[key] = append(a.called[key], p.Name)
		}
		// A card, link or token leaves a row of passes behind even after it has expired.
		issued := slices.ContainsFunc(table.Passes, func(row people.Passes) bool { return row.User == p.Name })
		untouched := p.Title == "" && p.Given == "" && p.Changed == p.Created && !p.Disabled && !issued
		if untouched && slices.Contains(generated, p.Name) && !r.hasWorked(p) {
			a.unused = append(a.unused, p.Name)
		}
	}
	current := r.cfg.Tables.Course()
	for _, assistant := range table.Assistants {
		a.taken[lower(assistant.Name)], a.assistants[lower(assistant.Name)] = assistant.Name, true
	}
	for _, p := range table.Gone {
		if current.WasArchived(p) {
			a.archived[lower(p.Name)] = true
			continue
		}
		a.gone[lower(p.Name)] = append(a.gone[lower(p.Name)], p)
		if r.hasWorked(p) {
			a.removed = append(a.removed, Removed{p.Name, p.Title, p.Changed, r.stored(p.Name)})
		}
	}
	return a
}

// hasWorked reports whether an account was ever opened, or holds work.
func (r *Roster) hasWorked(p people.Person) bool {
	return p.FirstSeen() != 0 || r.cfg.Tables.HoldsWork(p.Name)
}

func (r *Roster) stored(u cluster.User) (bytes int64) {
	r.cfg.Tables.Files(func(t *files.Table) { bytes = t.Used(u).Total() })
	return bytes
}

// username returns the current or removed account that typed means, ignoring letter case.
func (r *Roster) username(typed cluster.User) (u cluster.User) {
	r.cfg.Tables.People(func(t *people.Table) {
		if u = typed; t.Gone(typed) {
			return
		}
		u = signin.Username(t, r.cfg.Instructor, typed)
		if _, known := t.Person(u); !known {
			u = signin.Username(people.Restore(people.Snapshot{Rows: t.Snapshot().Gone}), "", typed)
		}
	})
	return u
}
