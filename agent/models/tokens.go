package models

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
)

// UseTokens sets where the tokens from the Connections page are read. saved is called for every request.
func (m *Models) UseTokens(saved func(hub.Service) string) { m.saved.Store(&saved) }

// Hub returns the client that has this server's tokens and mirrors.
func (m *Models) Hub() *hub.Client { return m.hub }

// accounts returns the settings, completed with the saved tokens.
func (m *Models) accounts() hub.Accounts {
	a := m.settings
	if saved := m.saved.Load(); saved != nil {
		for _, s := range services {
			if a.Of(s).Token == "" {
				a = a.WithToken(s, (*saved)(s))
			}
		}
	}
	return a
}

// backoff remembers when each link may be tried again. The zero value is ready after refresh.
type backoff struct {
	accounts hub.Accounts
	until    map[hub.Link]time.Time
}

// refresh ends the waits that have passed, and all of them if a token has changed.
func (b *backoff) refresh(now hub.Accounts) {
	if b.until == nil || now != b.accounts {
		b.accounts, b.until = now, map[hub.Link]time.Time{}
	}
	maps.DeleteFunc(b.until, func(_ hub.Link, until time.Time) bool { return time.Until(until) <= 0 })
}

func (b *backoff) waits(l hub.Link) bool                { return !b.until[l].IsZero() }
func (b *backoff) delay(l hub.Link, wait time.Duration) { b.until[l] = time.Now().Add(wait) }

// retryGated restarts the downloads that machines were refused, once the server's token opens them.
// denied keeps the models that the server couldn't open either, because a rented machine may be gone
// by then, and their jobs rent no other until the download restarts.
func (m *Models) retryGated(ctx context.Context, tried *backoff, denied map[catalogue.ID]bool) {
	tried.refresh(m.accounts())
	table := m.node.Core.Machine.Catalogue()
	for _, row := range table.Models() {
		link := hub.LinkOf(row)
		refused := func(h catalogue.Holding) bool { return hub.MayNeedToken(h.Failure(row.ID)) && !m.node.Gone(h.Node) }
		if row.Wanted == 0 || tried.waits(link) || !denied[row.ID] && !slices.ContainsFunc(table.Holdings(), refused) || m.leads() != nil {
			continue
		}
		if denied[row.ID] = true; !m.hub.CanSign(link) {
			continue
		}
		_, err := m.hub.Look(ctx, link)
		if err == nil {
			err = m.edit(ctx, row.ID, catalogue.Noted, func(now *catalogue.Model) {
				if now.Wanted != 0 {
					now.Wanted = cmp.Or(now.Wanted+1, 1) // a new attempt, in the same position
				}
			})
		}
		if err != nil {
			tried.delay(link, lookAgainSoon)
		} else {
			delete(denied, row.ID)
			tried.delay(link, lookAgain) // a machine of an earlier release is refused again
		}
	}
}

var (
	tokenCharacters = regexp.MustCompile(`^[!-~]+$`)
	civitaiKey      = regexp.MustCompile(`^[0-9a-f]{32}$`)
)

// TestToken asks a service whose token this is, and which of the templates' gated models it opens.
// The message and the error are for the instructor.
func (m *Models) TestToken(ctx context.Context, s hub.Service, token string) (string, error) {
	var rows []catalogue.Model
	if m.node.Core != nil {
		table := m.node.Core.Machine.Catalogue()
		for _, row := range table.Models() {
			if row.NeedsToken(table.Holdings()) && (len(row.Templates) > 0 || row.Wanted != 0) {
				rows = append(rows, row)
			}
		}
	}
	return testToken(ctx, m.settings.WithToken(s, token), s, rows)
}

func testToken(ctx context.Context, accounts hub.Accounts, s hub.Service, gated []catalogue.Model) (string, error) {
	// One service's token must not be sent to the other.
	switch token := accounts.Of(s).Token; {
	case s == hub.Civitai && strings.HasPrefix(token, "hf_"):
		return "", cluster.Errorf(cluster.Invalid, "This is a Hugging Face token. Enter it in the Hugging Face connection, and use a Civitai API key here.")
	case s == hub.HuggingFace && civitaiKey.MatchString(token):
		return "", cluster.Errorf(cluster.Invalid, "This looks like a Civitai API key. Hugging Face tokens start with hf_.")
	case !tokenCharacters.MatchString(token) || strings.Contains(token, "..."):
		return "", cluster.Errorf(cluster.Invalid, "This isn't a complete token. %s shows it only once, when you create it. Create a new one and copy it from there.", s)
	}
	client := hub.NewWithAccounts(func() hub.Accounts { return accounts })
	who, err := client.Identify(ctx, s)
	switch {
	case errors.Is(err, hub.ErrTokenRefused):
		return "", cluster.Errorf(cluster.Invalid, "%s doesn't accept this token. It is mistyped, expired or revoked. Create a new one and paste it here.", s)
	case errors.Is(err, catalogue.Throttled):
		return "", cluster.Errorf(cluster.Unavailable, "%s is limiting requests from this server. Try again in a few minutes.", s)
	case errors.Is(err, catalogue.NoAnswer):
		return "", cluster.Errorf(cluster.Unavailable, "This server can't reach %s, so the token wasn't checked. Try again in a few minutes.", s)
	case err != nil:
		return "", cluster.Errorf(cluster.Unavailable, "%s didn't say whose token this is. It may be blocking this server, or the account may be suspended.", s)
	}
	access := checkAccess(ctx, client, slices.DeleteFunc(slices.Clone(gated), func(row catalogue.Model) bool { return !accounts.Serves(s, row.Link) }))
	// A fine-grained token can also be given single repositories.
	if who.NoGatedAccess && (access.granted == 0 || len(access.denied) > 0) {
		return "", cluster.Errorf(cluster.Invalid, "This fine-grained token can't read gated models. In its settings on Hugging Face, select “Read access to contents of all public gated repos you can access”, or create a token of the type Read.")
	}
	message := fmt.Sprintf("This token belongs to %s.", who.User)
	if len(access.denied) > 0 {
		message += " This account doesn't have access to every gated model yet. Accept the licence on each page, and the download then starts automatically: " + strings.Join(access.denied, "; ")
	} else if access.unknown > 0 {
		message += " Some gated models couldn't be checked. Test again in a few minutes."
	} else if access.granted > 0 {
		message += " It has access to all the gated models that you need."
	}
	return message, nil
}

// access counts the licence pages that a token has passed.
type access struct {
	granted, unknown int
	denied           []string // each names a model and its page
}

// checkAccess tries one model of each licence page. A hub's listing is public, so only the file itself tells.
func checkAccess(ctx context.Context, client *hub.Client, rows []catalogue.Model) (a access) {
	checked := map[string]bool{}
	for _, row := range rows {
		link, page := hub.LinkOf(row), hub.LicencePage(row.Link)
		if checked[page] || !client.CanSign(link) {
			continue
		}
		checked[page] = true
		switch _, err := client.Sign(ctx, link); {
		case err == nil || errors.Is(err, hub.ErrNeedsRelay):
			a.granted++
		case errors.Is(err, catalogue.Gated):
			a.denied = append(a.denied, row.Name+" at "+page)
		default:
			a.unknown++
		}
	}
	return a
}
