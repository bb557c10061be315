package signin

import (
	"context"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
)

// A look is the instructor's leave to see one participant's ComfyUI for a while, and to
// change nothing there. In the table it counts as a session of the instructor's.
const look people.PassKind = "look"

// LookLife is how long a look lasts at the longest.
const LookLife = time.Hour

// NewLook makes the text of a look that began at a time of the table's. by is the tab
// that asked for it: when it signs out its looks end. A program has none, and its looks
// end with all of the instructor's sessions.
func (s *SignIn) NewLook(by Identity, at cluster.User, began int64) (text string, err error) {
	p, _, err := s.give(s.staffName(by), look, LookLife)
	if err != nil {
		return "", err
	}
	if by.OfTab() {
		p.ID = by.by.ID
	}
	p.At, p.Issued, p.Until = at, began, began+LookLife.Milliseconds()
	return s.write(p)
}

// Look says who looks, and LooksAt of that at whom.
func (s *SignIn) Look(text string) (Identity, error) {
	id, _, err := s.valid(text, look)
	return id, err
}

// LooksAt is whose ComfyUI somebody may look at and do nothing else, "" for all who
// signed in as themselves.
func (id Identity) LooksAt() cluster.User {
	if id.by == nil {
		return ""
	}
	return id.by.At
}

// Until is when a look ends at the latest.
func (id Identity) Until() time.Time { return time.UnixMilli(id.by.Until) }

type askerKey struct{}

// WithAsker puts who asks into a request's context, Asker takes them out: the dashboard's
// handlers are given a name, and a look ends with the very tab that asked for it.
func WithAsker(ctx context.Context, id Identity) context.Context {
	return context.WithValue(ctx, askerKey{}, id)
}

// Asker is described at WithAsker; nobody, if none was put there.
func Asker(ctx context.Context) Identity {
	id, _ := ctx.Value(askerKey{}).(Identity)
	return id
}

// seen reports whether the one whom a look is at is there, and allows it still.
func (s *SignIn) seen(p *pass) bool {
	who, ok := s.cfg.Person(p.At)
	return ok && !who.Disabled && who.Created <= p.Issued && s.cfg.MayLook != nil && s.cfg.MayLook(p.At, p.Issued)
}
