package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// Actions are what the API and the dashboard's view both do. Unlike the API, they don't need that view.
type Actions struct {
	cfg     *config.Config
	node    *node.Node
	sign    *signin.SignIn
	address func() (string, error)
}

// NewActions takes the workshop's web address for links. sign is nil on a GPU-only machine.
func NewActions(cfg *config.Config, n *node.Node, sign *signin.SignIn, address func() (string, error)) *Actions {
	return &Actions{cfg: cfg, node: n, sign: sign, address: address}
}

func (a *API) actions() *Actions { return NewActions(a.cfg, a.node, a.Sign, a.Door) }

// QueueAgain queues a job again.
func (a *API) QueueAgain(ctx context.Context, id jobs.ID) (again jobs.ID, err error) {
	return a.actions().QueueAgain(ctx, id)
}

// Give creates a sign-in link or an API token with the default lifetime.
func (a *Actions) Give(ctx context.Context, u cluster.User, kind status.PassKind) (status.Pass, error) {
	p, err := a.pass(ctx, u, kind, UsualLife(kind))
	return status.Pass{User: p.Name, Kind: kind, Text: cmp.Or(p.URL, p.Token), Until: p.Until.UnixMilli()}, err
}

func (a *Actions) pass(ctx context.Context, u cluster.User, kind status.PassKind, life time.Duration) (Pass, error) {
	if a.sign == nil {
		return Pass{}, cluster.Errorf(cluster.Forbidden, "cannot create a %s on a GPU-only machine; run this command on a server (%s)", kind, cure.SeeNodes.Say())
	}
	own := config.OwnName(cluster.User(a.cfg.AdminUsername))
	if u = cmp.Or(u, own); u == own {
		if _, err := a.own(ctx); err != nil {
			return Pass{}, err
		}
	}
	p := Pass{Schema: status.SchemaVersion, Name: u}
	var err error
	if kind == status.PassToken {
		p.Token, p.Until, err = a.sign.NewToken(ctx, u, life)
		return p, err
	}
	door, err := a.address()
	if err != nil {
		return Pass{}, err
	}
	text, until, err := a.sign.NewLink(ctx, u, life)
	p.URL, p.Until = door+"/login?link="+url.QueryEscape(text), until
	return p, err
}

func (a *Actions) own(ctx context.Context) (cluster.User, error) {
	own := config.OwnName(cluster.User(a.cfg.AdminUsername))
	known := false
	a.node.Core.Machine.People(func(t *people.Table) { _, known = t.Person(own) })
	if known {
		return own, nil
	}
	hash, err := signin.HashPassword(signin.GeneratePassword())
	if err != nil {
		return own, fmt.Errorf("could not create the instructor's workspace: %w", err)
	}
	_, err = a.node.Core.Propose.Propose(ctx, &people.Put{Name: own, Hash: hash, IfAbsent: true})
	return own, err
}
