package shared

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"sync"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/sharing"
)

// maxJournal is how many changes an index keeps. A page that is further behind gets the whole list.
const maxJournal = 1024

// index caches every share's views and the latest changes, so that the work after a comment does not
// grow with the number of shares times the number of viewers.
//
// A viewer's version is the sum of the hashes of the views that they may see. It therefore reveals nothing
// else, is the same on every server, and can be moved forwards or backwards one change at a time.
type index struct {
	mu       sync.Mutex
	applied  uint64 // the log index that rows reflect; 0 = unknown
	rows     map[int64]*row
	journal  []change // oldest first
	changes  int      // ever added to journal
	versions map[viewer]versions
}

// change replaces a row. Either side is nil if the share does not exist then.
type change struct {
	id            int64
	before, after *row
}

// versions are a viewer's sums after a number of changes.
type versions struct {
	all, own uint64
	changes  int
}

// viewer is a person, with a second role if they are the instructor in their own workspace.
type viewer struct {
	person    sharing.Person
	alsoStaff bool
}

func (v viewer) roles() []sharing.Person {
	if v.alsoStaff {
		return []sharing.Person{v.person, sharing.Staff(v.person.Name)}
	}
	return []sharing.Person{v.person}
}

// row is one state of a share. It never changes.
type row struct {
	source      entry
	table       *sharing.Table // holds only this share, and decides who sees what of it
	own, public View           // public has no comment count, which depends on the viewer

	ownHash, publicHash uint64
	latestAuthor        sharing.Person // of own.Latest
}

func (s *Store) newRow(e entry) *row {
	r := &row{source: e, table: sharing.Restore(sharing.Snapshot{Shares: []sharing.Share{e.Share}}), own: s.view(&e)}
	if unread := e.Unread(); len(unread) > 0 {
		r.latestAuthor = unread[len(unread)-1].Author
	}
	e.viewer, e.Comments = sharing.Staff(""), nil
	r.public = s.view(&e)
	r.ownHash, r.publicHash = hashView(&r.own), hashView(&r.public)
	return r
}

func hashView(v *View) uint64 {
	raw, _ := json.Marshal(v) // strings and integers cannot fail
	sum := sha256.Sum256(raw)
	return binary.BigEndian.Uint64(sum[:])
}

// upToDate reports whether r still describes e, including people's names.
func (s *Store) upToDate(r *row, e *entry) bool {
	return r != nil && reflect.DeepEqual(&r.source, e) && r.own.OwnerName == s.name(e.viewer) &&
		(r.own.Latest == nil || r.own.Latest.AuthorName == s.name(r.latestAuthor))
}

// seenBy returns the share as v sees it, and its hash. The hash is 0 if v may not see it or r is nil.
func (r *row) seenBy(v viewer) (View, uint64) {
	if r == nil {
		return View{}, 0
	}
	if r.source.OwnedBy(v.person) {
		return r.own, r.ownHash
	}
	for _, role := range v.roles() {
		if share, visible := r.table.Share(r.source.ID, role); visible {
			view := r.public
			view.Comments = len(share.Comments)
			return view, r.publicHash * uint64(2*view.Comments+1)
		}
	}
	return View{}, 0
}

// apply moves the sums over a change.
func (sums *versions) apply(v viewer, before, after *row) {
	was, removed := before.seenBy(v)
	is, added := after.seenBy(v)
	sums.all += added - removed
	if was.Mine || is.Mine {
		sums.own += added - removed
	}
}

// refresh brings the index up to date with the tables. The caller holds its lock.
func (s *Store) refresh() {
	x := &s.index
	if log, ok := s.tables.(interface{ Applied() (uint64, int64) }); ok {
		applied, _ := log.Applied() // before the tables are read, so that no change is missed
		if applied != 0 && applied == x.applied {
			return
		}
		x.applied = applied
	}
	entries := make([]entry, 0, len(x.rows)+1)
	s.tables.Sharing(func(t *sharing.Table, ft *files.Table) {
		for _, share := range t.Snapshot().Shares {
			if e, ok := withFile(&share, ft, sharing.Participant(share.Owner)); ok {
				entries = append(entries, e)
			}
		}
	})
	rows := make(map[int64]*row, len(entries))
	record := func(c change) { x.journal, x.changes = append(x.journal, c), x.changes+1 }
	for i := range entries {
		e := &entries[i]
		if rows[e.ID] = x.rows[e.ID]; !s.upToDate(rows[e.ID], e) {
			rows[e.ID] = s.newRow(*e)
			record(change{e.ID, x.rows[e.ID], rows[e.ID]})
		}
	}
	for id, r := range x.rows {
		if rows[id] == nil {
			record(change{id, r, nil})
		}
	}
	x.rows, x.journal = rows, slices.Delete(x.journal, 0, max(0, len(x.journal)-maxJournal))
}

func (x *index) versionsOf(v viewer) versions {
	sums := x.versions[v]
	if missed := x.changes - sums.changes; missed <= len(x.journal) {
		for _, c := range x.journal[len(x.journal)-missed:] {
			sums.apply(v, c.before, c.after)
		}
	} else {
		sums = versions{}
		for _, r := range x.rows {
			sums.apply(v, nil, r)
		}
	}
	sums.changes = x.changes
	x.versions[v] = sums
	return sums
}

// changedSince undoes changes until v's version is since, and returns the rows that they replaced, by ID.
// It reports false if the journal does not reach that version.
func (x *index) changedSince(v viewer, since string) (map[int64]*row, bool) {
	if since == "" {
		return nil, false
	}
	sums, replaced := x.versionsOf(v), map[int64]*row{}
	for i := len(x.journal) - 1; formatVersion(sums.all) != since; i-- {
		if i < 0 {
			return nil, false
		}
		c := x.journal[i]
		sums.apply(v, c.after, c.before)
		replaced[c.id] = c.before
	}
	return replaced, true
}

// formatVersion returns "" for an empty list.
func formatVersion(sum uint64) string {
	if sum == 0 {
		return ""
	}
	return fmt.Sprintf("%016x", sum)
}

func (s *Store) versions(v viewer) versions {
	s.index.mu.Lock()
	defer s.index.mu.Unlock()
	s.refresh()
	return s.index.versionsOf(v)
}

// Listing is the shares that someone may see, or those that changed since a version that they have.
type Listing struct {
	Shares  []View   `json:"shares"` // newest first
	Version string   `json:"version"`
	Partial bool     `json:"partial,omitempty"` // shares that are not mentioned are unchanged
	Removed []string `json:"removed,omitempty"`
}

// List returns the changes after the version since, or every share if that version is empty or unknown.
func (s *Store) List(p sharing.Person, since string) Listing { return s.list(viewer{person: p}, since) }

func (s *Store) list(v viewer, since string) Listing {
	x := &s.index
	x.mu.Lock()
	s.refresh()
	rows := x.rows // replaced and never changed, so it can be read without the lock
	out := Listing{Shares: []View{}, Version: formatVersion(x.versionsOf(v).all)}
	replaced, partial := x.changedSince(v, since)
	x.mu.Unlock()

	candidates := rows
	if out.Partial = partial; partial {
		candidates = replaced
	}
	for id := range candidates {
		_, had := replaced[id].seenBy(v)
		switch view, has := rows[id].seenBy(v); has {
		case had:
		case 0:
			out.Removed = append(out.Removed, formatID(id))
		default:
			out.Shares = append(out.Shares, view)
		}
	}
	sortNewestFirst(out.Shares)
	return out
}

// ownViews returns a participant's own shares, newest first.
func (s *Store) ownViews(u cluster.User) (out []View) {
	s.index.mu.Lock()
	defer s.index.mu.Unlock()
	s.refresh()
	for _, r := range s.index.rows {
		if r.source.Owner == u {
			out = append(out, r.own)
		}
	}
	sortNewestFirst(out)
	return out
}

func sortNewestFirst(views []View) {
	slices.SortFunc(views, func(a, b View) int {
		if a.At != b.At {
			return cmp.Compare(b.At, a.At)
		}
		return cmp.Compare(ParseID(b.ID), ParseID(a.ID))
	})
}
