package classroom

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/ahelme/comfyume/cluster"
)

// Said is a sentence of the instructor's to people.
type Said struct {
	At    int64          `cbor:"1,keyasint" json:"at"` // table milliseconds; no two are the same
	Actor string         `cbor:"2,keyasint" json:"actor"`
	Text  string         `cbor:"3,keyasint" json:"text"`
	To    []cluster.User `cbor:"4,keyasint,omitempty" json:"to,omitempty"` // empty = everybody
}

// Hand is a hand that is up.
type Hand struct {
	User cluster.User `cbor:"1,keyasint" json:"user"`
	At   int64        `cbor:"2,keyasint" json:"at"`
	Text string       `cbor:"3,keyasint,omitempty" json:"text,omitempty"` // what they want to ask
}

// Say says a sentence. With Text "" the one of that time is taken back.
type Say struct {
	Text string         `cbor:"1,keyasint,omitempty"`
	To   []cluster.User `cbor:"2,keyasint,omitempty"`
	Undo int64          `cbor:"3,keyasint,omitempty"` // At of the one to take back
}

// RaiseHand puts a user's hand up, or down with Undo.
type RaiseHand struct {
	User cluster.User `cbor:"1,keyasint"`
	Text string       `cbor:"2,keyasint,omitempty"`
	Undo bool         `cbor:"3,keyasint,omitempty"`
}

// Kind of Say.
func (Say) Kind() cluster.Kind { return KindSay }

// Kind of RaiseHand.
func (RaiseHand) Kind() cluster.Kind { return KindHand }

// Bounds of what is said.
const (
	maxSaid = 50  // sentences kept, the newest
	MaxText = 500 // bytes, of a message or a question
)

// Said is what was said last, the oldest first.
func (t *Table) Said() []Said { return slices.Clone(t.said) }

// For reports whether it was said to a user.
func (s *Said) For(u cluster.User) bool { return len(s.To) == 0 || slices.Contains(s.To, u) }

// Hands are those that are up, the first that went up first.
func (t *Table) Hands() []Hand {
	return slices.SortedFunc(maps.Values(t.hands), func(a, b Hand) int { return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.User, b.User)) })
}

// Hand is a user's, if it is up.
func (t *Table) Hand(u cluster.User) (Hand, bool) { h, up := t.hands[u]; return h, up }

func (c *Say) plan(t *Table, now int64, actor string) (func() any, error) {
	if c.Undo != 0 {
		i := slices.IndexFunc(t.said, func(s Said) bool { return s.At == c.Undo })
		if i < 0 {
			return nil, cluster.Errorf(cluster.NotFound, "This announcement has already been retracted, or is too old to retract.")
		}
		return func() any { t.said = slices.Delete(slices.Clone(t.said), i, i+1); return nil }, nil
	}
	text := strings.TrimSpace(c.Text)
	if text == "" || len(text) > MaxText || !utf8.ValidString(text) {
		return nil, cluster.Errorf(cluster.Invalid, "A message must be 1 to %d characters long (fewer with accents or emoji).", MaxText)
	}
	if slices.ContainsFunc(c.To, func(u cluster.User) bool { return !u.Valid() }) {
		return nil, cluster.Errorf(cluster.Invalid, "invalid username")
	}
	return func() any {
		at := now
		if n := len(t.said); n > 0 {
			at = max(at, t.said[n-1].At+1)
		}
		t.said = append(slices.Clone(t.said), Said{At: at, Actor: actor, Text: text, To: c.To})
		t.said = t.said[max(0, len(t.said)-maxSaid):]
		return at
	}, nil
}

func (c *RaiseHand) plan(t *Table, now int64, _ string) (func() any, error) {
	if !c.User.Valid() {
		return nil, cluster.Errorf(cluster.Invalid, "invalid username")
	}
	return func() any {
		if c.Undo {
			delete(t.hands, c.User)
			return nil
		}
		h := Hand{User: c.User, At: now, Text: cluster.Clip(strings.TrimSpace(c.Text), MaxText)}
		if was, up := t.hands[c.User]; up {
			h.At = was.At
		}
		t.hands[c.User] = h
		return nil
	}, nil
}
