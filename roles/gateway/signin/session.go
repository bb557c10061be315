package signin

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
)

// NewSession is the text of a session for somebody who has just signed in. Any
// gateway of the workshop takes it; no table holds it.
func (s *SignIn) NewSession(id Identity) (text string, err error) {
	_, text, err = s.give(id.User, people.Session, SessionLife)
	return text, err
}

// Session says whose session a text is. renewed is a new text for a session that
// is in use and a day old, "" for a younger one.
func (s *SignIn) Session(text string) (id Identity, renewed string, err error) {
	id, p, err := s.valid(text, people.Session)
	if err != nil {
		return Identity{}, "", err
	}
	now := s.cfg.Now()
	if now.Sub(time.UnixMilli(p.Issued)) < renewAfter {
		return id, "", nil
	}
	p.Issued, p.Until = now.UnixMilli(), now.Add(SessionLife).UnixMilli()
	renewed, err = s.write(p) // under the same id: signing out ends all its texts
	return id, renewed, err
}

// EndSession signs a session out at every gateway, or with everywhere all that
// its user has: other browsers, links, tokens. A text that is no session any
// more ends nothing.
func (s *SignIn) EndSession(ctx context.Context, text string, everywhere bool) error {
	_, p, err := s.valid(text, people.Session)
	if err != nil {
		return nil //nolint:nilerr // it does not count: there is nothing to end
	}
	return s.end(ctx, p, everywhere)
}

// end ends what counts as a session.
func (s *SignIn) end(ctx context.Context, p pass, everywhere bool) error {
	until := s.cfg.Now().Add(SessionLife + renewAfter).UnixMilli() // a renewed text of it may be on its way
	_, err := s.cfg.Propose.Propose(ctx, &people.EndPass{Name: p.User, Pass: people.Pass{ID: p.ID, Kind: people.Session, Until: until}, All: everywhere})
	return err
}

// NewLink makes a link that signs somebody in once within life, at any gateway; a
// participant's that was made before does not count any more. The text goes
// behind /login?link= of a gateway.
func (s *SignIn) NewLink(ctx context.Context, u cluster.User, life time.Duration) (text string, until time.Time, err error) {
	if life < time.Minute || life > MaxLinkLife {
		return "", time.Time{}, cluster.Errorf(cluster.Invalid, "a sign-in link must be valid for between 1 minute and %d days", MaxLinkLife/(24*time.Hour))
	}
	return s.grant(ctx, u, people.Link, life)
}

// NewToken makes a token for a participant's program, sent as Authorization:
// Bearer.
func (s *SignIn) NewToken(ctx context.Context, u cluster.User, life time.Duration) (text string, until time.Time, err error) {
	if life < time.Minute || life > MaxLife {
		return "", time.Time{}, cluster.Errorf(cluster.Invalid, "an API token must be valid for between 1 minute and 1 year")
	}
	return s.grant(ctx, u, people.Token, life)
}

func (s *SignIn) grant(ctx context.Context, u cluster.User, kind people.PassKind, life time.Duration) (string, time.Time, error) {
	if u == s.cfg.Instructor && kind != people.Link {
		return "", time.Time{}, cluster.Errorf(cluster.Invalid, "API tokens are for participants only: the instructor signs in with a password or a sign-in link")
	}
	p, text, err := s.give(u, kind, life)
	if err != nil || u == s.cfg.Instructor { // whose link stands in the table once it was used
		return text, time.UnixMilli(p.Until), err
	}
	if _, err := s.cfg.Propose.Propose(ctx, &people.Give{Name: u, Pass: p.row()}); err != nil {
		return "", time.Time{}, err
	}
	return text, time.UnixMilli(p.Until), nil
}

// LinkFor says whom a link would sign in, without using it up: what looks at
// links before people do (mail scanners, chats) must not spend them. remote is the
// address that asks.
func (s *SignIn) LinkFor(text, remote string) (cluster.User, error) {
	id, _, err := s.behind(text, remote)
	if cluster.CodeOf(err) == cluster.Unauthorized {
		err = errLink
	}
	return id.User, err
}

var errLink = cluster.Errorf(cluster.Unauthorized, "This sign-in link no longer works. It has expired, has already been used or was replaced by a newer link. Sign in with your password, or ask your instructor for a new link.")

// OpensDashboard reports whether signing in as u leads to the dashboard instead of a workspace.
func (s *SignIn) OpensDashboard(u cluster.User) bool {
	_, isAssistant := s.assistant(u)
	return isAssistant || u != "" && u == s.cfg.Instructor
}

// Called is how people call somebody who signs in.
func (s *SignIn) Called(u cluster.User) string {
	if a, ok := s.assistant(u); ok {
		return a.Title
	}
	p, _ := s.cfg.Person(u) // the instructor is none
	return cmp.Or(p.Called(), string(u))
}

// Redeem uses a link up, or a card once, and says who is signed in by it. The table
// decides: of two gateways that are asked at once, one is refused with Unauthorized.
func (s *SignIn) Redeem(ctx context.Context, text, remote string) (Identity, error) {
	id, p, err := s.behind(text, remote)
	switch {
	case err != nil:
	case p.User != s.cfg.Instructor:
		_, err = s.cfg.Propose.Propose(ctx, &people.Redeem{Name: p.User, ID: p.ID})
	default: // it ends as a session does; of two who ask here at once one is first
		if err = s.end(ctx, p, false); err == nil && !s.spent.first(p.ID) {
			err = errLink
		}
	}
	switch cluster.CodeOf(err) {
	case "":
		return id, nil
	case cluster.Unauthorized, cluster.Conflict:
		return Identity{}, errLink
	}
	return Identity{}, err
}

// Bearer checks an Authorization header of the Bearer scheme: a program's token,
// or what a tab of the dashboard shows.
func (s *SignIn) Bearer(authorization string) (Identity, error) {
	scheme, text, _ := strings.Cut(authorization, " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return Identity{}, errNoPass
	}
	id, _, err := s.valid(strings.TrimSpace(text), people.Token, tab)
	return id, err
}
