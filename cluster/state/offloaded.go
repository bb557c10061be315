package state

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// OffloadedFile records that a backup store holds a verified copy of a blob, so servers need not
// keep their own. The store must keep the blob for as long as the record exists.
type OffloadedFile struct {
	Ref   cluster.Ref `cbor:"1,keyasint"`
	Size  int64       `cbor:"2,keyasint"`
	Store string      `cbor:"3,keyasint"` // identity of the backup store

	// The table sets these two fields.
	Version     uint64 `cbor:"4,keyasint,omitempty"` // index of the entry that last wrote the record
	UnusedSince int64  `cbor:"5,keyasint,omitempty"` // table milliseconds; 0 while something refers to the blob
}

// OffloadGrace is how long a record outlives the last reference to its blob. An upload, copy or
// job result with the same content may be about to add a new reference.
const OffloadGrace = 24 * time.Hour

// PutOffloaded records blobs that have just been verified in a backup store. A server deletes its
// own copy only after its own PutOffloaded has been committed.
type PutOffloaded struct {
	Files []OffloadedFile `cbor:"1,keyasint"`
}

// ForgetOffloaded deletes the records of blobs that a server stores again. A record whose Version
// differs is kept, because a server may have deleted its copy since.
type ForgetOffloaded struct {
	Files []OffloadedFile `cbor:"1,keyasint"`
}

// SweepOffloaded updates each record's UnusedSince, and deletes those unused for OffloadGrace.
type SweepOffloaded struct{}

// The kinds of the commands for offloaded files.
const (
	KindPutOffloaded    cluster.Kind = 30
	KindForgetOffloaded cluster.Kind = 31
	KindSweepOffloaded  cluster.Kind = 32
)

// Kind of PutOffloaded.
func (PutOffloaded) Kind() cluster.Kind { return KindPutOffloaded }

// Kind of ForgetOffloaded.
func (ForgetOffloaded) Kind() cluster.Kind { return KindForgetOffloaded }

// Kind of SweepOffloaded.
func (SweepOffloaded) Kind() cluster.Kind { return KindSweepOffloaded }

// TableOffloaded is the key in cluster.Change.Tables for changes to these records.
const TableOffloaded = "offloaded"

const maxStoreIdentity = 500 // bytes

type offloadedTable map[cluster.Ref]OffloadedFile

func restoreOffloaded(rows []OffloadedFile) offloadedTable {
	t := offloadedTable{}
	for _, f := range rows {
		t[f.Ref] = f
	}
	return t
}

func (t offloadedTable) sorted() []OffloadedFile {
	return slices.SortedFunc(maps.Values(t), func(a, b OffloadedFile) int { return cmp.Compare(a.Ref, b.Ref) })
}

func (t offloadedTable) digest(d *cluster.Digest) {
	for _, f := range t.sorted() {
		d.Row("offloaded").Text(string(f.Ref)).Int(f.Size).Text(f.Store).Int(int64(f.Version)).Int(f.UnusedSince)
	}
}

// Offloaded returns a blob's record. Like Settings, it must not be called while a table is being read.
func (m *Machine) Offloaded(ref cluster.Ref) (OffloadedFile, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	f, ok := m.offloaded[ref]
	return f, ok
}

// OffloadedFiles returns every record, sorted by ref. Pruning must keep all of these blobs.
func (m *Machine) OffloadedFiles() []OffloadedFile {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.offloaded.sorted()
}

// OffloadedInUse returns the records of blobs that the tables still refer to, sorted by ref. These
// files would be lost with their store. It reads every table, unless nothing is offloaded.
func (m *Machine) OffloadedInUse() []OffloadedFile {
	m.mu.RLock()
	defer m.mu.RUnlock()
	used := m.usedOffloaded()
	return slices.DeleteFunc(m.offloaded.sorted(), func(f OffloadedFile) bool { return !used[f.Ref] })
}

// OffloadSweepDue reports whether SweepOffloaded would change anything at the given time.
func (m *Machine) OffloadSweepDue(now time.Time) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	used := m.usedOffloaded()
	for ref, f := range m.offloaded {
		if used[ref] != (f.UnusedSince == 0) || f.expired(now.UnixMilli()) {
			return true
		}
	}
	return false
}

func (f OffloadedFile) expired(now int64) bool {
	return f.UnusedSince != 0 && now-f.UnusedSince >= OffloadGrace.Milliseconds()
}

// usedOffloaded returns the offloaded blobs that the tables refer to. The lock is held.
func (m *Machine) usedOffloaded() map[cluster.Ref]bool {
	used := map[cluster.Ref]bool{}
	if len(m.offloaded) == 0 {
		return used
	}
	for _, ref := range m.refs(cluster.Change{Tables: map[string]uint64{"all": 1}}) {
		if _, ok := m.offloaded[ref]; ok {
			used[ref] = true
		}
	}
	return used
}

func planOffloaded(m *Machine, cmd cluster.Command, _ string, ch *cluster.Change) (func() any, error) {
	change := m.sweepOffloaded
	switch c := cmd.(type) {
	case *PutOffloaded:
		for _, f := range c.Files {
			if !f.Ref.Valid() || f.Size < 0 || f.Store == "" || len(f.Store) > maxStoreIdentity {
				return nil, cluster.Errorf(cluster.Invalid, "an offloaded file needs a checksum, a size and a backup store")
			}
		}
		change = func() {
			for _, f := range c.Files {
				f.Version, f.UnusedSince = m.index, 0
				m.offloaded[f.Ref] = f
			}
		}
	case *ForgetOffloaded:
		change = func() {
			for _, f := range c.Files {
				if m.offloaded[f.Ref].Version == f.Version {
					delete(m.offloaded, f.Ref)
				}
			}
		}
	}
	return m.moves(TableOffloaded, ch, func() any { change(); return nil }, nil)
}

func (m *Machine) sweepOffloaded() {
	used := m.usedOffloaded()
	for ref, f := range m.offloaded {
		switch {
		case used[ref]:
			f.UnusedSince = 0
		case f.expired(m.now):
			delete(m.offloaded, ref)
			continue
		case f.UnusedSince == 0:
			f.UnusedSince = m.now
		}
		m.offloaded[ref] = f
	}
}
