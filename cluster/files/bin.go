package files

import (
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// KindDiscard is the kind of Discard, since level 6.
const KindDiscard cluster.Kind = 210

// Discard takes results out of a user's output folder so that Undo can bring them back: until
// then they are temporary files, which take none of the user's space and go by themselves. What
// is another file by now stays, and what is in the way of one that comes back. Picked is where the
// files stand in the output folder, both ways. Answer: how many moved.
type Discard struct {
	User  cluster.User `cbor:"1,keyasint"`
	Files []Picked     `cbor:"2,keyasint"`
	Undo  bool         `cbor:"3,keyasint,omitempty"`
}

// Kind of Discard.
func (Discard) Kind() cluster.Kind { return KindDiscard }

func (c *Discard) owner() cluster.User { return c.User }

// binned is where a result lies while it can come back.
const binned = "removed"

// binnedAt is the place of a result of the output folder in the bin.
func binnedAt(p Place) Place {
	return Place{Temp, strings.TrimSuffix(binned+"/"+p.Subfolder, "/"), p.Name}
}

// Binned calls f for each result of a user that can come back, as it was. f must not keep the row.
func (t *Table) Binned(u cluster.User, f func(*File)) {
	for p, row := range t.read(u).files {
		if p.Area == Temp && row.Made > 0 {
			was := row.back()
			f(&was)
		}
	}
}

// back is a binned file as it was.
func (f *File) back() File {
	was := *f
	was.Place.Area, was.Place.Subfolder = Output, strings.TrimPrefix(strings.TrimPrefix(f.Place.Subfolder, binned), "/")
	was.Created, was.Made = f.Made, 0
	return was
}

func (c *Discard) plan(t *Table, now int64) (func() any, error) {
	if !c.User.Valid() || len(c.Files) == 0 || len(c.Files) > MaxRemoved {
		return nil, cluster.Errorf(cluster.Invalid, "select 1 to %d files to delete", MaxRemoved)
	}
	return func() any {
		h, gone := t.home(c.User), map[Place]bool{}
		for _, picked := range c.Files {
			from := picked.Place
			if c.Undo {
				from = binnedAt(from)
			}
			f := h.files[from]
			if f == nil || f.Ref != picked.Ref || picked.Place.Area != Output || c.Undo != (f.Made > 0) {
				continue
			}
			moved := f.back()
			if !c.Undo {
				moved = *f
				moved.Place, moved.Created, moved.Made = binnedAt(f.Place), now, max(f.Created, 1)
			}
			if c.Undo && h.files[moved.Place] != nil {
				continue
			}
			delete(h.files, from)
			h.files[moved.Place] = &moved
			gone[from] = true
		}
		h.forget(gone)
		return len(gone)
	}, nil
}
