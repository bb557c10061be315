package catalogue

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// Copy is a model file on a machine, as that machine says.
type Copy struct {
	ID
	Size     int64       `cbor:"10,keyasint,omitempty"`
	SHA256   cluster.Ref `cbor:"11,keyasint,omitempty"` // "" = it was not read yet
	Trouble  Trouble     `cbor:"12,keyasint,omitempty"`
	Verified int64       `cbor:"13,keyasint,omitempty"` // the Model.Verify for which it was read

	// Protected is set for a file on a shared volume or in v1's layout, which may be the owner's original.
	Protected bool  `cbor:"14,keyasint,omitempty"`
	Modified  int64 `cbor:"15,keyasint,omitempty"` // of a protected file, in Unix nanoseconds
}

// Holding is what one machine has, and what it could not fetch.
type Holding struct {
	Node   cluster.NodeID `cbor:"1,keyasint"`
	Copies []Copy         `cbor:"2,keyasint,omitempty"`
	Failed []Copy         `cbor:"3,keyasint,omitempty"` // ID and Trouble alone
	Volume Volume         `cbor:"4,keyasint,omitzero"`
}

// Bounds of a Holding: it is one entry of the log.
const (
	MaxCopies = 1000
	MaxFailed = 100
	MaxSize   = 1 << 40 // bytes of a model
)

// Copy finds one.
func (h Holding) Copy(id ID) (Copy, bool) { return find(h.Copies, id) }

// Failure is why the machine could not fetch a model, "" if it has not failed.
func (h Holding) Failure(id ID) Trouble {
	c, _ := find(h.Failed, id)
	return c.Trouble
}

func find(list []Copy, id ID) (Copy, bool) {
	if i := slices.IndexFunc(list, func(c Copy) bool { return c.ID == id }); i >= 0 {
		return list[i], true
	}
	return Copy{}, false
}

// Equal reports whether two say the same about files.
func (h Holding) Equal(o Holding) bool {
	return h.Node == o.Node && slices.Equal(h.Copies, o.Copies) && slices.Equal(h.Failed, o.Failed)
}

// Check refuses, with Invalid, what no honest machine says.
func (h Holding) Check() error {
	odd := func(c Copy) bool {
		return c.Check() != nil || c.Size < 0 || c.Size > MaxSize || c.SHA256 != "" && !c.SHA256.Valid() || len(c.Trouble) > 20
	}
	if len(h.Copies) > MaxCopies || len(h.Failed) > MaxFailed || slices.ContainsFunc(h.Copies, odd) || slices.ContainsFunc(h.Failed, odd) {
		return cluster.Errorf(cluster.Invalid, "invalid list of model files")
	}
	return nil
}
