package catalogue

import "cmp"

// BucketFile describes a model's file in the model bucket. The zero value means that there is none.
type BucketFile struct {
	Size    int64   `cbor:"1,keyasint,omitempty"`
	Trouble Trouble `cbor:"2,keyasint,omitempty"` // why its last download failed
}

// BucketTrouble says why the model bucket can't provide the model, or returns "" if it can.
func (m *Model) BucketTrouble() Trouble {
	switch {
	case m.Bucket.Size == 0 || m.Owner != "":
		return NoFile
	case m.Size > 0 && m.Size != m.Bucket.Size:
		return WrongSize
	}
	return m.Bucket.Trouble
}

// UsesBucket reports whether machines try the model bucket before the model's link.
func (m *Model) UsesBucket() bool {
	t := m.BucketTrouble()
	return t == "" || t.Passes()
}

// ExpectedSize is the size of a download, or 0 if no source has given it.
func (m *Model) ExpectedSize() int64 { return cmp.Or(m.Size, m.Bucket.Size) }
