package signin

import (
	"context"
	"crypto/sha256"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
)

// attemptLife is how long the form that used a link may be submitted again.
const attemptLife = time.Minute

// RedeemAttempt is Redeem for a form that may be submitted twice: after a double click, the browser
// discards the first response and its cookie. attempt is a secret of that one form. A repeat at the
// same gateway gets the same result and uses nothing up, unless the user's sessions have been ended since.
func (s *SignIn) RedeemAttempt(ctx context.Context, text, attempt, remote string) (Identity, error) {
	if attempt == "" {
		return s.Redeem(ctx, text, remote)
	}
	key := sha256.Sum256([]byte(text + "\x00" + attempt))
	result, err, _ := s.redeeming.Do(string(key[:]), func() (any, error) {
		if id, ok := s.redeemed.get(key); ok && s.Holds(id) {
			return id, nil
		}
		id, err := s.Redeem(ctx, text, remote)
		if err != nil {
			return id, err
		}
		session, _, err := s.give(id.User, people.Session, attemptLife)
		id.by = &session // The link no longer holds.
		s.redeemed.put(key, id)
		return id, err
	})
	id, _ := result.(Identity)
	return id, err
}

// WasLinkFor reports whether a text is a link that was made for u, even if it no longer works.
func (s *SignIn) WasLinkFor(text string, u cluster.User) bool {
	p, err := s.read(text)
	return err == nil && p.Kind == people.Link && p.User == u
}
