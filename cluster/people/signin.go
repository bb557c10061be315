package people

import (
	"cmp"

	"github.com/ahelme/comfyume/cluster"
)

// SignIn records that a person has opened a page for the first time, since level 14.
type SignIn struct {
	Name cluster.User `cbor:"1,keyasint"`
}

// kindSignIn is its kind.
const kindSignIn cluster.Kind = 312

// Kind of SignIn.
func (SignIn) Kind() cluster.Kind { return kindSignIn }

func (c *SignIn) plan(t *Table, now int64) (func() any, error) {
	p, ok := t.rows[c.Name]
	if !ok {
		return nil, cluster.Errorf(cluster.NotFound, "there is no user %q", c.Name)
	}
	return func() any { p.SignedIn = cmp.Or(p.SignedIn, now); return nil }, nil
}

// FirstSeen returns when the person first opened any page, or 0 if they never have.
func (p Person) FirstSeen() int64 { return cmp.Or(p.SignedIn, p.Visited) }
