package models

import (
	"context"
	"errors"
	"slices"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
)

var services = []hub.Service{hub.HuggingFace, hub.Civitai}

// site returns the service that a link is at, if any.
func (m *Models) site(link string) hub.Site {
	for _, s := range services {
		if m.settings.Serves(s, link) {
			return hub.Site{Service: s, TokenRejected: m.IsTokenRejected(s), TokenUnchecked: !m.wasAsked(s)}
		}
	}
	return hub.Site{}
}

// IsTokenRejected reports whether a refused download has been traced to this server's token.
func (m *Models) IsTokenRejected(s hub.Service) bool {
	token, ok := m.rejected.Load(s)
	return ok && token == m.accounts().Of(s).Token
}

func (m *Models) wasAsked(s hub.Service) bool {
	token, ok := m.asked.Load(s)
	return ok && token == m.accounts().Of(s).Token
}

// checkTokens asks a service about its token while it refuses a download, because the refusal looks the
// same for a revoked token as for an unaccepted licence. Every server does so, since their tokens may differ.
func (m *Models) checkTokens(ctx context.Context, table *catalogue.Table, checked *backoff) {
	accounts := m.accounts()
	checked.refresh(accounts)
	for _, s := range services {
		refused := func(row catalogue.Model) bool {
			failed := func(h catalogue.Holding) bool { return h.Failure(row.ID) == catalogue.Gated }
			return (row.Licence.Gated && row.Size == 0 || slices.ContainsFunc(table.Holdings(), failed)) && hub.LinkOf(row).Tokens && accounts.Serves(s, row.Link)
		}
		key, token := hub.Link{URL: string(s)}, accounts.Of(s).Token
		if token == "" || !m.IsTokenRejected(s) && !slices.ContainsFunc(table.Models(), refused) {
			m.asked.Delete(s)
			continue
		}
		if checked.waits(key) && m.wasAsked(s) {
			continue
		}
		checked.delay(key, lookAgainSoon)
		if _, err := m.hub.Identify(ctx, s); errors.Is(err, hub.ErrTokenRefused) {
			m.rejected.Store(s, token)
		} else if err == nil {
			m.rejected.Delete(s)
		}
		m.asked.Store(s, token)
	}
}
