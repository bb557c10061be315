package admin

import (
	"context"
	"time"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/status"
)

// Pass is something that lets a participant in without a password. What it says
// is shown once, to whoever asked for it.
type Pass struct {
	Schema int          `json:"schema_version"`
	Name   cluster.User `json:"name"`
	Until  time.Time    `json:"until"`
	URL    string       `json:"url,omitempty"`   // of a sign-in link
	Token  string       `json:"token,omitempty"` // of a program
}

// UsualLife is how long a pass lasts when nobody says.
func UsualLife(kind status.PassKind) time.Duration {
	if kind == status.PassToken {
		return 30 * 24 * time.Hour
	}
	return 24 * time.Hour
}

// Pass makes a pass for a participant, under the actor of ctx; for "" it is for the
// instructor's own ComfyUI.
func (a *API) Pass(ctx context.Context, u cluster.User, kind status.PassKind, life time.Duration) (Pass, error) {
	return a.actions().pass(ctx, u, kind, life)
}

// Own gives the instructor a ComfyUI, unless they have one. Nobody knows its password: links open it.
func (a *API) Own(ctx context.Context) (cluster.User, error) { return a.actions().own(ctx) }

type passRequest struct {
	userPath
	Lifetime string `query:"ttl"` // such as 24h
}

func (a *API) givePass(kind status.PassKind) api.Handler {
	return api.JSON(func(ctx context.Context, in passRequest) (_ Pass, err error) {
		life := UsualLife(kind)
		if in.Lifetime != "" {
			if life, err = typed.Duration(in.Lifetime, 0); err != nil {
				return Pass{}, err
			}
		}
		return a.Pass(ctx, in.User, kind, life)
	})
}

// TokenList answers GET /api/users/{name}/token.
type TokenList struct {
	Schema int           `json:"schema_version"`
	Tokens []people.Pass `json:"tokens"`
}

func (a *API) tokens(_ context.Context, in userPath) (TokenList, error) {
	out := TokenList{Schema: status.SchemaVersion, Tokens: []people.Pass{}}
	c, err := a.core()
	if err == nil {
		c.Machine.People(func(t *people.Table) { out.Tokens = append(out.Tokens, t.Tokens(in.User)...) })
	}
	return out, err
}

type signOutRequest struct {
	userPath
	Token string `query:"token"` // the ID of the one API token to revoke
}

// signOut ends one token of a participant, or everything they have.
func (a *API) signOut(ctx context.Context, in signOutRequest) error {
	if _, err := a.core(); err != nil {
		return err
	}
	if _, known := a.Person(in.User); !known && in.User != cluster.User(a.cfg.AdminUsername) {
		return a.noUser(in.User)
	} else if known && in.Token == "" {
		return a.do(ctx, status.Action{Verb: status.SignOutPerson, User: in.User})
	}
	return a.propose(ctx, &people.EndPass{Name: in.User, Pass: people.Pass{ID: in.Token, Kind: people.Token}, All: in.Token == ""})
}

// Person is somebody's account.
func (a *API) Person(u cluster.User) (p people.Person, ok bool) {
	a.node.Core.Machine.People(func(t *people.Table) { p, ok = t.Person(u) })
	return p, ok
}

// noUser says that nobody has the name, or that it is too early to say so.
func (a *API) noUser(u cluster.User) error {
	if a.Accounts != nil && a.Accounts.Prepared() != nil {
		return cluster.Errorf(cluster.Unavailable, "accounts are still being set up, and %q does not exist yet; try again in a moment", u)
	}
	return cluster.Errorf(cluster.NotFound, "there is no user %q: %s", u, cure.SeeUsers.Say())
}
