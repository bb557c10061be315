package takes

import (
	"cmp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
)

// Mark is what its owner thinks of a take.
type Mark string

// The marks; "" is none.
const (
	Star   Mark = "star"
	Reject Mark = "reject"
)

// Valid reports whether m is one of them, or none.
func (m Mark) Valid() bool { return m == "" || m == Star || m == Reject }

// SetMark marks takes; "" takes the mark away. What is no file of the user's is left out.
type SetMark struct {
	User  cluster.User `cbor:"1,keyasint"`
	Paths []string     `cbor:"2,keyasint"`
	Mark  Mark         `cbor:"3,keyasint,omitempty"`
}

// SetNote writes a line beside a take; "" takes it away.
type SetNote struct {
	User cluster.User `cbor:"1,keyasint"`
	Path string       `cbor:"2,keyasint"`
	Note string       `cbor:"3,keyasint,omitempty"`
}

// SetVersion makes a result that was restored without its job a full render of a draft again.
// It changes no take that still has its job, or is already a version.
type SetVersion struct {
	User  cluster.User `cbor:"1,keyasint"`
	Path  string       `cbor:"2,keyasint"`
	Draft string       `cbor:"3,keyasint"`           // its ID
	Mark  Mark         `cbor:"4,keyasint,omitempty"` // Reject keeps it out of the cut
}

// Kind of SetVersion.
func (SetVersion) Kind() cluster.Kind { return 612 }

// Bounds of what people say of their takes.
const (
	MaxMarked = 2000 // of one SetMark
	MaxNote   = 500  // bytes
)

// Kind of SetMark.
func (SetMark) Kind() cluster.Kind { return KindSetMark }

// Kind of SetNote.
func (SetNote) Kind() cluster.Kind { return KindSetNote }

// Plan checks a command without touching the table and returns the change to make, which
// cannot fail, and whose takes it is about. A command of another table gives nil.
func (t *Table) Plan(cmd cluster.Command, ft *files.Table) (mutate func() any, user cluster.User, err error) {
	there := func(u cluster.User, path string) bool {
		place := files.PlaceOf(files.Output, path)
		_, ok := ft.File(u, place)
		return ok && place.Path() == path
	}
	switch c := cmd.(type) {
	case *SetMark:
		if !c.User.Valid() || !c.Mark.Valid() || len(c.Paths) == 0 || len(c.Paths) > MaxMarked {
			return nil, "", cluster.Errorf(cluster.Invalid, "select 1 to %d takes, and a mark of star, reject or none", MaxMarked)
		}
		return func() any {
			n := 0
			for _, path := range c.Paths {
				if there(c.User, path) {
					t.row(c.User, path).Mark = c.Mark
					n++
				}
			}
			return n
		}, c.User, nil
	case *SetVersion:
		if !there(c.User, c.Path) || c.Draft == "" || len(c.Draft) > maxShotKey || !c.Mark.Valid() {
			return nil, "", cluster.Errorf(cluster.Invalid, "a version needs an existing take, its draft's ID and a valid mark")
		}
		return func() any {
			if row := t.row(c.User, c.Path); row.Prompt == "" && !row.Provenance.Version {
				row.Provenance.Version, row.Provenance.FinalOf, row.Mark = true, c.Draft, cmp.Or(row.Mark, c.Mark)
			}
			return nil
		}, c.User, nil
	case *RenameShot:
		return t.planRename(c)
	case *MoveTakes:
		return t.planMove(c, ft)
	case *SetNote:
		switch {
		case !c.User.Valid() || len(c.Note) > MaxNote:
			return nil, "", cluster.Errorf(cluster.Invalid, "a note can be at most %d bytes long", MaxNote)
		case !there(c.User, c.Path):
			return nil, "", cluster.Errorf(cluster.NotFound, "take not found")
		}
		return func() any { t.row(c.User, c.Path).Note = c.Note; return nil }, c.User, nil
	}
	return nil, "", nil
}
