// Package classroom is the table of what happens between the instructor and the class
// beside the jobs: workflows that are handed out, sentences that are said, hands that are
// up, and who may be looked at. It promises that nothing here touches what people have
// made: a handout is read from here until somebody saves their own. It refuses to know how
// any of it is shown.
package classroom

import (
	"maps"
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// The kinds of this table, all since level 6.
const (
	KindHandOut   cluster.Kind = 500
	KindRecall    cluster.Kind = 501
	KindOpened    cluster.Kind = 502
	KindSetLesson cluster.Kind = 503
	KindSay       cluster.Kind = 504
	KindHand      cluster.Kind = 505
	KindSetLooks  cluster.Kind = 506
	KindAllowLook cluster.Kind = 507
	KindLook      cluster.Kind = 508
	KindSetFolder cluster.Kind = 509
)

// Table holds the rows. Not safe for concurrent use: state.Machine locks.
type Table struct {
	handouts []*Handout // by number
	number   int64      // of the newest that there ever was
	lesson   *Lesson
	said     []Said // by time
	hands    map[cluster.User]Hand
	told     int64 // since when everybody knows that they may be looked at, 0 = they do not
	looks    map[cluster.User]Looks
	folders  []Folder  // by node; replaced, never changed
	listings []Listing // by name; replaced, never changed

	stored []StoredTemplate // by name; replaced, never changed
}

// New returns an empty table.
func New() *Table {
	return &Table{hands: map[cluster.User]Hand{}, looks: map[cluster.User]Looks{}}
}

// Plan checks a command without touching the table and returns the change to make, which
// cannot fail. actor is who asks. A command of another table gives nil.
func (t *Table) Plan(cmd cluster.Command, now int64, actor string) (func() any, error) {
	if c, ours := cmd.(interface {
		plan(t *Table, now int64, actor string) (func() any, error)
	}); ours {
		return c.plan(t, now, actor)
	}
	return nil, nil
}

// Snapshot is the whole table.
type Snapshot struct {
	Handouts []Handout `cbor:"1,keyasint,omitempty"`
	Number   int64     `cbor:"2,keyasint,omitempty"`
	Lesson   *Lesson   `cbor:"3,keyasint,omitempty"`
	Said     []Said    `cbor:"4,keyasint,omitempty"`
	Hands    []Hand    `cbor:"5,keyasint,omitempty"`
	Told     int64     `cbor:"6,keyasint,omitempty"`
	Looks    []Looks   `cbor:"7,keyasint,omitempty"`
	Folders  []Folder  `cbor:"8,keyasint,omitempty"`
	Listings []Listing `cbor:"9,keyasint,omitempty"`

	Stored []StoredTemplate `cbor:"10,keyasint,omitempty"`
}

// Snapshot copies the table.
func (t *Table) Snapshot() Snapshot {
	s := Snapshot{Handouts: t.Handouts(), Number: t.number, Lesson: t.lesson, Said: t.Said(), Hands: t.Hands(), Told: t.told, Folders: t.folders, Listings: t.listings, Stored: t.stored}
	for _, u := range slices.Sorted(maps.Keys(t.looks)) {
		l := t.looks[u]
		l.Last = slices.Clone(l.Last)
		s.Looks = append(s.Looks, l)
	}
	return s
}

// Restore makes a table from a snapshot.
func Restore(s Snapshot) *Table {
	t := New()
	t.number, t.lesson, t.said, t.told, t.folders = s.Number, s.Lesson, s.Said, s.Told, s.Folders
	t.listings, t.stored = s.Listings, s.Stored
	for _, h := range s.Handouts {
		t.handouts = append(t.handouts, &h)
	}
	for _, h := range s.Hands {
		t.hands[h.User] = h
	}
	for _, l := range s.Looks {
		t.looks[l.User] = l
	}
	return t
}
