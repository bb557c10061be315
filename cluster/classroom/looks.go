package classroom

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// Looks is what somebody knows and allows of looks into their ComfyUI.
type Looks struct {
	User  cluster.User `cbor:"1,keyasint" json:"user"`
	Until int64        `cbor:"2,keyasint,omitempty" json:"until,omitempty"` // they allow it until then
	Asked int64        `cbor:"3,keyasint,omitempty" json:"asked,omitempty"` // the instructor asked and has no answer yet
	By    string       `cbor:"4,keyasint,omitempty" json:"by,omitempty"`    // who asked
	Last  []Look       `cbor:"5,keyasint,omitempty" json:"last,omitempty"`  // the newest at the end
	Since int64        `cbor:"6,keyasint,omitempty" json:"since,omitempty"` // they have allowed it without a break since then
}

// Declined returns when the participant declined, or 0 if they have since been asked again or have allowed viewing.
func (l Looks) Declined() int64 {
	if l.Until > 0 || l.Asked > 0 || slices.ContainsFunc(l.Last, func(v Look) bool { return !v.Results && v.At >= l.Since }) {
		return 0
	}
	return l.Since
}

// Deny returns the command that declines a request, or else revokes access. Revoked access is stored as having
// expired, which tells it from a refusal.
func (l Looks) Deny() *AllowLook {
	if l.Asked == 0 && l.Until > 0 {
		return &AllowLook{User: l.User, Until: 1}
	}
	return &AllowLook{User: l.User}
}

// Look is one look of the instructor's into somebody's ComfyUI, or at what their jobs made.
type Look struct {
	At      int64  `cbor:"1,keyasint" json:"at"`
	Actor   string `cbor:"2,keyasint" json:"actor"`
	Results bool   `cbor:"3,keyasint,omitempty" json:"results,omitempty"`
}

// SetLooks notes that the class was told that it may be looked at, or with Undo that this
// holds no more.
type SetLooks struct {
	Undo bool `cbor:"1,keyasint,omitempty"`
}

// AllowLook is somebody's answer: until a time, 0 = no.
type AllowLook struct {
	User  cluster.User `cbor:"1,keyasint"`
	Until int64        `cbor:"2,keyasint,omitempty"`
}

// LookAt notes a look and answers when it was, in table milliseconds. Where it is not
// allowed it asks for it, and answers 0.
// Results need nobody's leave, but whose they are sees who looked.
type LookAt struct {
	User    cluster.User `cbor:"1,keyasint"`
	Results bool         `cbor:"2,keyasint,omitempty"`
}

// Kind of SetLooks.
func (SetLooks) Kind() cluster.Kind { return KindSetLooks }

// Kind of AllowLook.
func (AllowLook) Kind() cluster.Kind { return KindAllowLook }

// Kind of LookAt.
func (LookAt) Kind() cluster.Kind { return KindLook }

// maxLooks are the looks remembered for each person.
const maxLooks = 20

// Told is since when everybody knows that they may be looked at, 0 = they do not.
func (t *Table) Told() int64 { return t.told }

// Looks is what holds for a user.
func (t *Table) Looks(u cluster.User) Looks {
	l := t.looks[u]
	l.User, l.Last = u, slices.Clone(l.Last)
	return l
}

// MayLook reports whether the instructor may look into a user's ComfyUI at a time.
func (t *Table) MayLook(u cluster.User, now int64) bool { return t.GoesOn(u, now, now) }

// GoesOn reports whether a look that began at a time may go on now: somebody who said no
// in between, and yes again, has not allowed that one.
func (t *Table) GoesOn(u cluster.User, began, now int64) bool {
	l := t.looks[u]
	return t.told > 0 && t.told <= began || l.Until > now && l.Since <= began
}

func (c *SetLooks) plan(t *Table, now int64, _ string) (func() any, error) {
	return func() any {
		switch {
		case c.Undo:
			t.told = 0
		case t.told == 0:
			t.told = now
		}
		return nil
	}, nil
}

func (c *AllowLook) plan(t *Table, now int64, _ string) (func() any, error) {
	if !c.User.Valid() || c.Until < 0 {
		return nil, cluster.Errorf(cluster.Invalid, "invalid username")
	}
	return func() any {
		l := t.looks[c.User]
		if l.Until <= now {
			l.Since = now
		}
		l.User, l.Until, l.Asked, l.By = c.User, c.Until, 0, ""
		t.looks[c.User] = l
		return nil
	}, nil
}

func (c *LookAt) plan(t *Table, now int64, actor string) (func() any, error) {
	if !c.User.Valid() {
		return nil, cluster.Errorf(cluster.Invalid, "invalid username")
	}
	return func() any {
		l, at := t.looks[c.User], now
		l.User = c.User
		if c.Results || t.MayLook(c.User, now) {
			l.Last = append(slices.Clone(l.Last), Look{now, actor, c.Results})
			l.Last = l.Last[max(0, len(l.Last)-maxLooks):]
		} else {
			l.Asked, l.By, at = now, actor, 0
		}
		t.looks[c.User] = l
		return at
	}, nil
}
