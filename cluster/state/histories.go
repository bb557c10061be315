package state

import (
	"cmp"
	"context"
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// Histories records how the workshop's generations are related, and what was recovered from abandoned
// ones. Its slices are replaced, never changed.
type Histories struct {
	Forks   []cluster.Fork   `cbor:"1,keyasint,omitempty"` // by generation
	Settled []SettledHistory `cbor:"2,keyasint,omitempty"`
	// Recovered holds an eight-byte fingerprint of each recovered row, so that none is recovered twice.
	Recovered []byte `cbor:"3,keyasint,omitempty"`
}

// SettledHistory says that a generation's work up to a log entry has been recovered or dismissed.
type SettledHistory struct {
	Source     string             `cbor:"1,keyasint"` // the archive's or backup's name
	Generation cluster.Generation `cbor:"2,keyasint"`
	Index      uint64             `cbor:"3,keyasint"`
}

// RecordHistories adds to the Histories, since level 16.
type RecordHistories struct{ Histories }

const (
	kindRecordHistories cluster.Kind = 36

	forkTermsLevel = 17

	forksWithRows = 8       // earlier forks lose their fingerprints
	maxRecovered  = 2 << 20 // bytes
)

// Kind of RecordHistories.
func (RecordHistories) Kind() cluster.Kind { return kindRecordHistories }

// Histories returns the record of forks.
func (m *Machine) Histories() Histories {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.histories
}

// Fork returns the fork that began a generation.
func (h Histories) Fork(g cluster.Generation) (cluster.Fork, bool) {
	if i := slices.IndexFunc(h.Forks, func(f cluster.Fork) bool { return f.Generation == g }); i >= 0 {
		return h.Forks[i], true
	}
	return cluster.Fork{}, false
}

// With adds the valid forks that h lacks.
func (h Histories) With(forks []cluster.Fork) Histories {
	h.Forks = slices.Clone(h.Forks)
	for _, f := range forks {
		if _, known := h.Fork(f.Generation); !known && f.Parent.Compare(f.Generation) < 0 {
			h.Forks = append(h.Forks, f)
		}
	}
	slices.SortFunc(h.Forks, func(a, b cluster.Fork) int { return a.Generation.Compare(b.Generation) })
	return h
}

// GenerationOf returns the generation that an entry really belongs to. It differs from the entry's label
// if a server wrote it before noticing that its disk was rolled back.
func (h Histories) GenerationOf(label cluster.Generation, index, term uint64) cluster.Generation {
	for _, f := range h.Forks {
		if f.Parent == label && f.Runs.Contains(index, term) {
			return f.Generation
		}
	}
	return label
}

// Parted returns the earliest fork between two generations, or the zero value if any of them is unknown.
func (h Histories) Parted(a, b cluster.Generation) (earliest cluster.Fork) {
	for a != b {
		if a.Compare(b) < 0 {
			a, b = b, a
		}
		f, known := h.Fork(a)
		if !known {
			return cluster.Fork{}
		}
		if a = f.Parent; earliest.Generation.Number == 0 || f.Index <= earliest.Index {
			earliest = f
		}
	}
	return earliest
}

// Inherits reports whether the generation heir has an entry of generation g, and everything before it.
func (h Histories) Inherits(heir, g cluster.Generation, index uint64) bool {
	return heir == g || index <= h.Parted(heir, g).Index
}

// IsSettled reports whether an entry of generation g is part of a settled history.
func (h Histories) IsSettled(g cluster.Generation, index uint64) bool {
	return slices.ContainsFunc(h.Settled, func(s SettledHistory) bool { return index <= s.Index && h.Inherits(s.Generation, g, index) })
}

func planHistories(m *Machine, cmd cluster.Command, _ string, ch *cluster.Change) (func() any, error) {
	c := cmd.(*RecordHistories)
	if len(c.Recovered)%8 != 0 {
		return nil, cluster.Errorf(cluster.Invalid, "a fingerprint must be eight bytes long")
	}
	return m.moves("state", ch, func() any {
		h := m.histories.With(c.Forks)
		for i := range len(h.Forks) - forksWithRows {
			h.Forks[i].Rows = nil
		}
		h.Settled, h.Recovered = slices.Concat(h.Settled, c.Settled), slices.Concat(h.Recovered, c.Recovered)
		h.Recovered = h.Recovered[max(0, len(h.Recovered)-maxRecovered):]
		m.histories = h
		return nil
	}, nil)
}

// RecordForks commits the forks that the table lacks, if its level allows that. p may be nil.
func (m *Machine) RecordForks(ctx context.Context, p cluster.Proposer, forks []cluster.Fork) (err error) {
	for _, f := range forks {
		if m.Level() < forkTermsLevel {
			f.Term, f.Runs = 0, nil
		}
		if _, known := m.Histories().Fork(f.Generation); !known && p != nil && m.Permits(kindRecordHistories) == nil {
			err = cmp.Or(err, cluster.Commit(ctx, p, &RecordHistories{Histories{Forks: []cluster.Fork{f}}}))
		}
	}
	return err
}
