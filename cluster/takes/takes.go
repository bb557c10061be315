// Package takes is the table of what people's jobs made. A take is a file in somebody's
// output folder with the facts that must outlive its job: what made it, and what its owner
// thinks of it. It refuses to hold the files themselves, which are rows of their own table, and
// anything that has to be read out of a workflow.
//
//	takes.go  the table                          made.go    results that become takes, and go
//	marks.go  what its owner says of a take      digest.go  the table as a number
//	shots.go  renaming shots, moving takes
package takes

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// The kinds of this table, all since level 6.
const (
	KindSetMark cluster.Kind = 600
	KindSetNote cluster.Kind = 601
)

// Take is a row. What is not known is empty: files that were brought, or are older than this
// table, may have nothing but their path.
type Take struct {
	Path    string           `cbor:"1,keyasint"`           // of its file in the output folder
	Prompt  string           `cbor:"2,keyasint,omitempty"` // its job
	History cluster.Ref      `cbor:"3,keyasint,omitempty"` // blob: the job's history entry, with its graph and its workflow
	Shot    string           `cbor:"4,keyasint,omitempty"` // id of the workflow that made it, which saved ones keep
	Number  int64            `cbor:"5,keyasint,omitempty"` // within the shot, from 1
	Seed    string           `cbor:"6,keyasint,omitempty"`
	Model   string           `cbor:"7,keyasint,omitempty"`
	Steps   int64            `cbor:"8,keyasint,omitempty"`
	Words   string           `cbor:"13,keyasint,omitempty"` // the first ones that were written for the models
	GPUTime int64            `cbor:"9,keyasint,omitempty"`  // milliseconds, of the whole job
	Worker  cluster.WorkerID `cbor:"10,keyasint,omitempty"`
	Price   jobs.Price       `cbor:"14,keyasint,omitzero"` // of that worker
	Mark    Mark             `cbor:"11,keyasint,omitempty"`
	Note    string           `cbor:"12,keyasint,omitempty"`

	Provenance jobs.Provenance `cbor:"17,keyasint,omitzero" json:"-"` // of its job, since level 13

	Moved     Placement `cbor:"20,keyasint,omitzero" json:"-"`  // since level 13
	ShotTitle string    `cbor:"21,keyasint,omitempty" json:"-"` // of its current shot, if that was renamed; since level 13
}

// Table holds the rows. Not safe for concurrent use: state.Machine locks.
type Table struct {
	homes map[cluster.User]map[string]*Take // by path
}

// New returns an empty table.
func New() *Table { return &Table{homes: map[cluster.User]map[string]*Take{}} }

// Take returns the take of a file.
func (t *Table) Take(u cluster.User, path string) (Take, bool) {
	row, ok := t.homes[u][path]
	if !ok {
		return Take{}, false
	}
	return *row, true
}

func (t *Table) home(u cluster.User) map[string]*Take {
	if t.homes[u] == nil {
		t.homes[u] = map[string]*Take{}
	}
	return t.homes[u]
}

// Refs lists the blobs that takes need. Those of one job have one.
func (t *Table) Refs() (out []cluster.Ref) {
	for _, home := range t.homes {
		for _, row := range home {
			if row.History != "" {
				out = append(out, row.History)
			}
		}
	}
	return out
}

// Snapshot is the whole table as values, in one order on every replica.
type Snapshot struct {
	Homes []Home `cbor:"1,keyasint,omitempty"`
}

// Home is all of one user.
type Home struct {
	User  cluster.User `cbor:"1,keyasint"`
	Takes []Take       `cbor:"2,keyasint"`
}

// Snapshot copies the table.
func (t *Table) Snapshot() (s Snapshot) {
	for _, u := range slices.Sorted(maps.Keys(t.homes)) {
		h := Home{User: u, Takes: make([]Take, 0, len(t.homes[u]))}
		for _, row := range t.homes[u] {
			h.Takes = append(h.Takes, *row)
		}
		slices.SortFunc(h.Takes, func(a, b Take) int { return cmp.Compare(a.Path, b.Path) })
		s.Homes = append(s.Homes, h)
	}
	return s
}

// Restore makes a table from a snapshot.
func Restore(s Snapshot) *Table {
	t := New()
	for _, h := range s.Homes {
		home := t.home(h.User)
		for _, row := range h.Takes {
			home[row.Path] = &row
		}
	}
	return t
}
