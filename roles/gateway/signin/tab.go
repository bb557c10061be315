package signin

import (
	"context"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
)

// The dashboard's sign-in is one tab's and no cookie: a browser sends a cookie
// with the requests of every page of the gateway, and those run scripts of custom
// nodes. The sign-in page hands it over to the page that it opens; see DESIGN.md
// of package gateway. In the table both count as a session.
const (
	handOver people.PassKind = "handover"
	tab      people.PassKind = "tab"
)

// handOverLife is how long a page may take to open.
const handOverLife = time.Minute

// HandOver makes a text for the page that opens next for somebody who has just
// signed in. It is good once, and for a minute.
func (s *SignIn) HandOver(id Identity) (text string, err error) {
	_, text, err = s.give(id.User, handOver, handOverLife)
	return text, err
}

// NewTab exchanges what was handed over for what the tab shows with each request,
// as a Bearer.
func (s *SignIn) NewTab(text string) (proof string, err error) {
	_, p, err := s.valid(text, handOver)
	if err != nil {
		return "", err
	}
	if !s.spent.first(p.ID) {
		return "", errNoPass
	}
	now := s.cfg.Now()
	p.Kind, p.Issued, p.Until = tab, now.UnixMilli(), now.Add(SessionLife).UnixMilli()
	return s.write(p)
}

// EndTab signs one tab out, at every gateway.
func (s *SignIn) EndTab(ctx context.Context, id Identity) error {
	if id.by == nil || id.by.Kind != tab {
		return cluster.Errorf(cluster.Invalid, "this tab is not signed in")
	}
	return s.end(ctx, *id.by, false)
}

// OfTab reports whether a tab of the dashboard has signed in, ByPassword whether
// name and password came with the request itself, ByToken whether a program's token did.
func (id Identity) OfTab() bool { return id.by != nil && id.by.Kind == tab }

// ByPassword is described at OfTab.
func (id Identity) ByPassword() bool { return id.by == nil && id.User != "" }

// ByToken is described at OfTab.
func (id Identity) ByToken() bool { return id.by != nil && id.by.Kind == people.Token }
