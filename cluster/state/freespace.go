package state

import "github.com/ahelme/comfyume/cluster"

// KindFreeSpace is the kind of FreeSpace, since level 13.
const KindFreeSpace cluster.Kind = 28

// FreeSpace asks every server to remove deleted files now, even if its disk isn't short. It follows
// the commands that deleted the files, and its fields only describe those for the audit.
type FreeSpace struct {
	User  cluster.User `cbor:"1,keyasint,omitempty"` // whose files were deleted; "" = everyone's deleted takes
	Files int64        `cbor:"2,keyasint,omitempty"`
}

// Kind of FreeSpace.
func (FreeSpace) Kind() cluster.Kind { return KindFreeSpace }

func noteFreeSpace(_ *Machine, c *FreeSpace) note { return person(c.User).with(c.Files) }
