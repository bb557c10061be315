package people

import (
	"cmp"
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// KindGiveCard is the kind of GiveCard, since level 6.
const KindGiveCard cluster.Kind = 307

// GiveCard gives a person a sign-in card in place of the one before: a short link, of which
// the table has the digest, and with Hash another password. With New they are added first,
// and refused with Conflict if they are there. Another password, being blocked and being
// signed out everywhere end a card.
type GiveCard struct {
	Name  cluster.User `cbor:"1,keyasint"`
	Card  Pass         `cbor:"2,keyasint"`
	Hash  string       `cbor:"3,keyasint,omitempty"` // "" = the password stays
	New   bool         `cbor:"4,keyasint,omitempty"`
	Title string       `cbor:"5,keyasint,omitempty"` // of somebody new
}

// Kind of GiveCard.
func (GiveCard) Kind() cluster.Kind { return KindGiveCard }

// Card finds whose card has an id.
func (t *Table) Card(id string) (cluster.User, Pass, bool) {
	for u, r := range t.passes {
		for _, p := range r.Given {
			if p.Kind == Card && p.ID == id {
				return u, p, true
			}
		}
	}
	return "", Pass{}, false
}

func (c *GiveCard) plan(t *Table, now int64) (func() any, error) {
	p, known := t.rows[c.Name]
	title, err := checkTitle(c.Title)
	if err == nil && c.New {
		err = t.refuseAssistantName(c.Name)
	}
	switch {
	case err != nil:
		return nil, err
	case !c.Name.Valid() || !c.Card.valid() || c.Card.Kind != Card || c.Card.Until <= now || c.Card.Left < 1 || len(c.Hash) > maxHash || c.New && c.Hash == "":
		return nil, cluster.Errorf(cluster.Invalid, "invalid sign-in card")
	case c.New && known:
		return nil, cluster.Errorf(cluster.Conflict, "user %q already exists", c.Name)
	case !c.New && !known:
		return nil, cluster.Errorf(cluster.NotFound, "there is no user %q", c.Name)
	case known && p.Disabled:
		return nil, cluster.Errorf(cluster.Conflict, "%s is blocked: unblock them first", c.Name)
	}
	return func() any {
		if c.New {
			p = t.enter(c.Name, now)
			p.Title = cmp.Or(title, p.Title)
		}
		if c.Hash != "" {
			p.Hash, p.Changed = c.Hash, now
		}
		t.endCard(c.Name)
		r := t.row(c.Name, now)
		r.Given = append(r.Given, c.Card)
		return nil
	}, nil
}

func (t *Table) endCard(u cluster.User) {
	if r, ok := t.passes[u]; ok {
		r.Given = slices.DeleteFunc(r.Given, func(p Pass) bool { return p.Kind == Card })
	}
}
