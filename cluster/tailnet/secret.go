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
	cfg := MintConfig{ClientSecret: secret, Tags: []string{cluster.TagGPU}}
	if err := cfg.check(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, mintTimeout)
	defer cancel()
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, ForceAttemptHTTP2: true}
	defer transport.CloseIdleConnections()
	grant := clientcredentials.Config{
		ClientID: clientID(secret), ClientSecret: secret,
		TokenURL: strings.TrimSuffix(cmp.Or(baseURL, apiURL), "/") + "/api/v2/oauth/token", AuthStyle: oauth2.AuthStyleInParams,
	}
	if _, err := grant.Token(context.WithValue(ctx, oauth2.HTTPClient, &http.Client{Transport: transport})); err != nil {
		return cfg.tokenError(err)
	}
	return nil
}
