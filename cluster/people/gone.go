package people

import (
	"cmp"
	"maps"
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// KindRemove is the kind of Remove, since level 6.
const KindRemove cluster.Kind = 308

// Remove takes a person out of the workshop, with all that let them in. Their name stays
// known: no node enters them again by its settings, and nobody new gets it by chance, since
// what they stored may still be there. Whoever adds them by name has them back. What is in
// other tables goes by commands in the same entry: jobs.Clear, and with Files files.Clear.
type Remove struct {
	Name  cluster.User `cbor:"1,keyasint"`
	Files bool         `cbor:"2,keyasint,omitempty"` // what they stored goes too, also of somebody who was removed without
}

// Kind of Remove.
func (Remove) Kind() cluster.Kind { return KindRemove }

// Gone reports whether somebody was removed and not added again.
func (t *Table) Gone(u cluster.User) bool { _, gone := t.gone[u]; return gone }

func (c *Remove) plan(t *Table, now int64) (func() any, error) {
	p, known := t.rows[c.Name]
	if !known && !(c.Files && t.Gone(c.Name)) {
		return nil, cluster.Errorf(cluster.NotFound, "there is no user %q", c.Name)
	}
	return func() any {
		was := t.gone[c.Name]
		if known {
			was = *p
		}
		left := Person{Name: c.Name, Changed: now, Given: was.Given}
		if !c.Files {
			left.Title, left.Visited, left.SignedIn = was.Title, was.Visited, was.SignedIn
		}
		t.gone[c.Name] = left
		delete(t.rows, c.Name)
		delete(t.passes, c.Name)
		return nil
	}, nil
}

// enter makes the row of somebody new, or of somebody who comes back.
func (t *Table) enter(u cluster.User, now int64) *Person {
	p := t.gone[u]
	delete(t.gone, u)
	p.Name, p.Created, p.Changed = u, now, now
	t.rows[u] = &p
	return &p
}

func (t *Table) goneRows() []Person {
	return slices.SortedFunc(maps.Values(t.gone), func(a, b Person) int { return cmp.Compare(a.Name, b.Name) })
}
