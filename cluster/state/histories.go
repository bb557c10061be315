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
	// Term limits it to that term's entries, because two copies of a disk can share a generation. It is
	// recorded from data format 18.
	Term uint64 `cbor:"4,keyasint,omitempty"`
}

// RecordHistories adds to the Histories, since level 16.
type RecordHistories struct{ Histories }

const (
	kindRecordHistories cluster.Kind = 36

	forkTermsLevel = 17
	// LogTermsLevel is the data format from which forks and settled histories record a log's terms.
	LogTermsLevel = 18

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

// WithOwn is With, but prefers a server's own records, because a table of an earlier data format omits their terms.
func (h Histories) WithOwn(forks []cluster.Fork) Histories {
	recorded := h.Forks
	h.Forks = nil
	return h.With(forks).With(recorded)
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
	return h.InheritsEntry(heir, g, cluster.Entry{Index: index})
}

// InheritsEntry is Inherits, but also notices an entry from a copy of g's disk that the heir didn't continue.
func (h Histories) InheritsEntry(heir, g cluster.Generation, e cluster.Entry) bool {
	f := h.Parted(heir, g)
	return heir == g || e.Index <= f.Index && (f.Parent != g || f.Term == 0 || e.Term <= f.Term)
}

// ProvesAncestor reports whether a log of generation g is proven to hold the last entry that a fork inherited.
func (h Histories) ProvesAncestor(at cluster.Fork, g cluster.Generation, terms cluster.Terms) bool {
	for g != at.Parent {
		f, known := h.Fork(g)
		if !known {
			return false
		}
		g, terms = f.Parent, append(cluster.Terms{{Index: f.Index, Term: f.Term}}, f.Terms...)
	}
	return terms.Contains(at.Index, at.Term)
}

// IsSettled reports whether an entry of generation g is part of a settled history.
func (h Histories) IsSettled(g cluster.Generation, index uint64) bool {
	return h.IsEntrySettled(g, cluster.Entry{Index: index})
}

// IsEntrySettled is IsSettled, but also compares terms where they are known.
func (h Histories) IsEntrySettled(g cluster.Generation, e cluster.Entry) bool {
	return slices.ContainsFunc(h.Settled, func(s SettledHistory) bool {
		otherTerm := s.Generation == g && s.Term > 0 && e.Term > 0 && s.Term != e.Term
		return e.Index <= s.Index && !otherTerm && h.InheritsEntry(s.Generation, g, e)
	})
}

func planHistories(m *Machine, cmd cluster.Command, _ string, ch *cluster.Change) (func() any, error) {
	c := cmd.(*RecordHistories)
	if len(c.Recovered)%8 != 0 {
		return nil, cluster.Errorf(cluster.Invalid, "a fingerprint must be eight bytes long")
	}
	return m.moves("state", ch, func() any {
		h := m.histories.With(c.Forks)
		if m.level >= LogTermsLevel { // A fork may be recorded again, with its terms.
			h = m.histories.WithOwn(c.Forks)
		}
		for i := range len(h.Forks) - forksWithRows {
			h.Forks[i].Rows = nil
		}
		h.Settled, h.Recovered = slices.Concat(h.Settled, c.Settled), slices.Concat(h.Recovered, c.Recovered)
		h.Recovered = h.Recovered[max(0, len(h.Recovered)-maxRecovered):]
		m.histories = h
		return nil
	}, nil)
}

// RecordForks commits the forks or their terms that the table lacks, if its level allows that. p may be nil.
func (m *Machine) RecordForks(ctx context.Context, p cluster.Proposer, forks []cluster.Fork) (err error) {
	for _, f := range forks {
		if m.Level() < LogTermsLevel {
			f.Terms = nil
		}
		if m.Level() < forkTermsLevel {
			f.Term, f.Runs = 0, nil
		}
		recorded, known := m.Histories().Fork(f.Generation)
		incomplete := m.Level() >= LogTermsLevel && (f.Term > recorded.Term || len(f.Terms) > len(recorded.Terms))
		if (!known || incomplete) && f.Parent.Compare(f.Generation) < 0 && p != nil && m.Permits(kindRecordHistories) == nil {
			err = cmp.Or(err, cluster.Commit(ctx, p, &RecordHistories{Histories{Forks: []cluster.Fork{f}}}))
		}
	}
	return err
}
