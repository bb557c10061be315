package tailnet

import (
	"cmp"
	"context"
	"net/http"
	"strings"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/ahelme/comfyume/cluster"
)

// CheckClientSecret requests an OAuth token as MintKey does, and discards it. It creates no key,
// so it does not test the client's scopes or tags. baseURL is MintConfig.BaseURL. Errors have
// MintKey's codes: Unavailable means that the API gave no verdict on the secret.
func CheckClientSecret(ctx context.Context, secret, baseURL string) error {
	cfg := MintConfig{ClientSecret: secret, BaseURL: baseURL, Tags: []string{cluster.TagGPU}}
	if err := cfg.check(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, mintTimeout)
	defer cancel()
	ctx, closeIdle := withOwnTransport(ctx)
	defer closeIdle()
	_, err := cfg.requestToken(ctx)
	return err
}

// withOwnTransport makes OAuth requests use a new transport, so that its connections can be closed.
func withOwnTransport(ctx context.Context) (_ context.Context, closeIdle func()) {
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, ForceAttemptHTTP2: true}
	return context.WithValue(ctx, oauth2.HTTPClient, &http.Client{Transport: transport}), transport.CloseIdleConnections
}

func (c *MintConfig) requestToken(ctx context.Context) (*oauth2.Token, error) {
	grant := clientcredentials.Config{
		ClientID: clientID(c.ClientSecret), ClientSecret: c.ClientSecret,
		TokenURL: strings.TrimSuffix(cmp.Or(c.BaseURL, apiURL), "/") + "/api/v2/oauth/token", AuthStyle: oauth2.AuthStyleInParams,
	}
	token, err := grant.Token(ctx)
	if err != nil {
		return nil, c.tokenError(err)
	}
	return token, nil
}
