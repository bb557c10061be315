package cluster

// Fork records where a takeover or a restore began a generation.
type Fork struct {
	Generation Generation `cbor:"1,keyasint" json:"generation"`
	Parent     Generation `cbor:"2,keyasint" json:"parent"`
	Index      uint64     `cbor:"3,keyasint" json:"index"` // the last log entry inherited from Parent
	At         int64      `cbor:"4,keyasint" json:"at"`    // that entry's table time, in milliseconds
	Made       int64      `cbor:"5,keyasint" json:"made"`  // when the generation began, in milliseconds since 1970
	Restore    bool       `cbor:"6,keyasint,omitempty" json:"restore,omitempty"`
	// Rows holds an eight-byte fingerprint of each inherited row. It is empty if they are unknown.
	Rows []byte `cbor:"7,keyasint,omitempty" json:"rows,omitempty"`
}
