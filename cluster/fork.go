package cluster

import "slices"

// Fork records where a takeover, a restore or a rollback began a generation.
type Fork struct {
	Generation Generation `cbor:"1,keyasint" json:"generation"`
	Parent     Generation `cbor:"2,keyasint" json:"parent"`
	Index      uint64     `cbor:"3,keyasint" json:"index"` // the last log entry inherited from Parent
	At         int64      `cbor:"4,keyasint" json:"at"`    // that entry's table time, in milliseconds
	Made       int64      `cbor:"5,keyasint" json:"made"`  // when the generation began, in milliseconds since 1970
	Restore    bool       `cbor:"6,keyasint,omitempty" json:"restore,omitempty"`
	// Rows holds an eight-byte fingerprint of each inherited row. It is empty if they are unknown.
	Rows []byte `cbor:"7,keyasint,omitempty" json:"rows,omitempty"`

	// These two are recorded from data format 17.
	Term uint64 `cbor:"8,keyasint,omitempty" json:"term,omitempty"` // of the entry at Index
	// Runs wrote this generation's entries before the fork was noticed, so their copies are labelled Parent.
	Runs Runs `cbor:"9,keyasint,omitempty" json:"runs,omitempty"`

	// Terms describes the log that a takeover or restore inherited. It is recorded from data format 18.
	Terms Terms `cbor:"10,keyasint,omitempty" json:"terms,omitempty"`
}

// Entry identifies a log entry. Two starts from copies of one disk write different terms.
type Entry struct {
	Index uint64 `cbor:"1,keyasint" json:"index"`
	Term  uint64 `cbor:"2,keyasint" json:"term"`
}

// Terms lists the last entry of each recent term in a log, newest first.
type Terms []Entry

// Contains reports whether the log is proven to hold an entry, and therefore everything before it.
func (terms Terms) Contains(index, term uint64) bool {
	return term > 0 && slices.ContainsFunc(terms, func(last Entry) bool { return last.Term == term && index <= last.Index })
}

// Run is the period from one start of a sole voter to the next.
type Run struct {
	Index     uint64 `cbor:"1,keyasint" json:"index"` // the last log entry before it
	FirstTerm uint64 `cbor:"2,keyasint" json:"first_term"`
	LastTerm  uint64 `cbor:"3,keyasint" json:"last_term,omitempty"` // 0 until it has ended
	Started   int64  `cbor:"4,keyasint" json:"started"`             // in milliseconds since 1970
}

// Runs lists consecutive runs, oldest first.
type Runs []Run

// Contains reports whether one of the runs wrote a log entry.
func (runs Runs) Contains(index, term uint64) bool {
	for _, r := range slices.Backward(runs) {
		if r.Index < index {
			return r.FirstTerm <= term && (r.LastTerm == 0 || term <= r.LastTerm)
		}
	}
	return false
}
