package signin

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
)

// A sign-in card has a short link, for a QR code that any phone reads: 20 letters and digits,
// 100 bits of chance, of which the table has the digest alone. The card lies about, and the
// browsers in which it was opened remember the link. So it works for a month, long enough for
// cards that are printed the week before, and ten times: a laptop, a phone, another browser,
// again after signing out. Then the password on the card still does.
const (
	cardLetters = 20
	CardLife    = 30 * 24 * time.Hour
	CardUses    = 10
	cardBurst   = 30 // wrong ones from one address: a class with the cards of last time
)

// NewCard makes the text of a short link, which goes behind /s/ of a gateway, and what the
// table keeps of it.
func NewCard(now time.Time) (text string, row people.Pass) {
	text = rand.Text()[:cardLetters]
	return text, people.Pass{ID: cardID(text), Kind: people.Card, Until: now.Add(CardLife).UnixMilli(), Left: CardUses}
}

// OfCard reports whether a text can only be a card's.
func OfCard(text string) bool { return len(text) == cardLetters }

func cardID(text string) string {
	sum := sha256.Sum256([]byte("comfyume card\x00" + text))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

// behind is whom a link signs in: a short one of a card, or one that a node signed.
func (s *SignIn) behind(text, remote string) (Identity, pass, error) {
	if !OfCard(text) {
		return s.valid(text, people.Link)
	}
	if _, wait := s.cards.pay(remote); wait > 0 {
		return Identity{}, pass{}, cluster.Errorf(cluster.Quota, "Too many invalid sign-in links. Try again in %s, or sign in with your password.", english.Plural(int(wait.Seconds())+1, "second", ""))
	}
	var p pass
	now := s.cfg.Now().UnixMilli()
	s.cfg.People(func(t *people.Table) {
		if u, row, ok := t.Card(cardID(text)); ok && now < row.Until {
			p = pass{Kind: people.Card, User: u, ID: row.ID}
		}
	})
	id, hash, changed := s.lookup(p.User)
	if id.hash, id.changed = hash, changed; id.User != "" {
		s.cards.giveBack(remote)
		return id, p, nil
	}
	if s.opening() {
		return Identity{}, pass{}, errOpening
	}
	time.Sleep(s.cfg.Pause)
	return Identity{}, pass{}, errNoPass
}
