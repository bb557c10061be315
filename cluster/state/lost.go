package state

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
)

// LostFile records that no server, backup or bucket has a blob. The rows that refer to it stay, so
// that they work again if a copy reappears.
type LostFile struct {
	Ref cluster.Ref `cbor:"1,keyasint"`
	At  int64       `cbor:"2,keyasint"` // table milliseconds
}

// MarkLost records blobs as lost, and clears the records of others.
type MarkLost struct {
	Lost  []cluster.Ref `cbor:"1,keyasint,omitempty"`
	Clear []cluster.Ref `cbor:"2,keyasint,omitempty"` // found again, or no longer used
}

const kindMarkLost cluster.Kind = 35

// Kind of MarkLost.
func (MarkLost) Kind() cluster.Kind { return kindMarkLost }

// TableLost is the key in cluster.Change.Tables for changes to these records.
const TableLost = "lost"

// lostTable is replaced as a whole, so that reading it needs no lock.
type lostTable struct {
	since atomic.Pointer[map[cluster.Ref]int64]
}

func (t *lostTable) restore(rows []LostFile) {
	since := map[cluster.Ref]int64{}
	for _, f := range rows {
		since[f.Ref] = f.At
	}
	t.since.Store(&since)
}

// LostFiles returns every record, sorted by ref.
func (m *Machine) LostFiles() (rows []LostFile) {
	since := *m.lost.since.Load()
	for _, ref := range slices.Sorted(maps.Keys(since)) {
		rows = append(rows, LostFile{ref, since[ref]})
	}
	return rows
}

// IsLost reports whether a blob is marked as lost. It may be called while a table is being read.
func (m *Machine) IsLost(ref cluster.Ref) bool {
	_, lost := (*m.lost.since.Load())[ref]
	return lost
}

// LostItem is a lost file as its owner knows it.
type LostItem struct {
	Kind string `json:"kind"` // take, upload, workflow, film or model
	Name string `json:"name"`
	At   int64  `json:"at"`
}

// LostItems returns a user's lost files, the latest first. The user "" owns the class's models.
func (m *Machine) LostItems(u cluster.User) (items []LostItem) {
	since := *m.lost.since.Load()
	if len(since) == 0 {
		return nil
	}
	add := func(kind, name string, ref cluster.Ref) {
		if at, lost := since[ref]; lost {
			items = append(items, LostItem{kind, name, at})
		}
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	m.files.Results(u, func(f *files.File) { add("take", f.Place.Path(), f.Ref) })
	for _, f := range m.files.Files(u, files.Input) {
		add("upload", f.Place.Path(), f.Ref)
	}
	for _, d := range m.files.Docs(u, "") {
		kind, name := files.DescribeDoc(d.Path)
		add(kind, name, d.Ref)
	}
	for _, model := range m.catalogue.Models() {
		if model.Kept && model.Owner == u {
			add("model", model.Name, model.SHA256)
		}
	}
	slices.SortStableFunc(items, func(a, b LostItem) int { return cmp.Or(cmp.Compare(b.At, a.At), cmp.Compare(a.Name, b.Name)) })
	return items
}

func planLost(m *Machine, cmd cluster.Command, _ string, ch *cluster.Change) (func() any, error) {
	c, ok := cmd.(*MarkLost)
	if !ok || slices.ContainsFunc(c.Lost, func(ref cluster.Ref) bool { return !ref.Valid() }) {
		return nil, cluster.Errorf(cluster.Invalid, "a lost file needs a checksum")
	}
	return m.moves(TableLost, ch, func() any {
		since := maps.Clone(*m.lost.since.Load())
		for _, ref := range c.Lost {
			if !m.IsLost(ref) {
				since[ref] = m.now
			}
		}
		for _, ref := range c.Clear {
			delete(since, ref)
		}
		m.lost.since.Store(&since)
		return nil
	}, nil)
}
