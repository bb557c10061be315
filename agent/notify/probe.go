package notify

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
)

// probe checks a target without sending a message. It signs in to a mail server. It only connects to
// a web server, because any request could trigger a webhook.
func (t *target) probe(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	if t.mailer != nil {
		return t.mailer.session(ctx, nil)
	}
	scheme, port, dial := "http", "80", new(net.Dialer).DialContext
	if t.url.Scheme == "https" || t.url.Scheme == "ntfy" {
		scheme, port, dial = "https", "443", new(tls.Dialer).DialContext
	}
	if proxy, err := http.ProxyFromEnvironment(&http.Request{URL: &url.URL{Scheme: scheme, Host: t.url.Host}}); proxy != nil || err != nil {
		return err // Messages go through the proxy, so a direct connection would prove nothing.
	}
	conn, err := dial(ctx, "tcp", net.JoinHostPort(t.url.Hostname(), cmp.Or(t.url.Port(), port)))
	if err == nil {
		_ = conn.Close() // Nothing was written.
	}
	return err
}
