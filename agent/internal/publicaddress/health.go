package publicaddress

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"
	"syscall"
)

// CheckHealth only fetches /healthz, so it can be repeated over a slow connection. Unlike Probe, it
// honours HTTPS_PROXY. private reports that the name led to a tailnet address, which proves nothing.
func (t Target) CheckHealth(ctx context.Context) (private bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, t.URL+"/healthz", nil)
	if err != nil {
		return false, err
	}
	var viaTailnet atomic.Bool
	dialer := net.Dialer{Control: func(_, address string, _ syscall.RawConn) error {
		if to, err := netip.ParseAddrPort(address); err == nil && netip.MustParsePrefix("100.64.0.0/10").Contains(to.Addr()) {
			viaTailnet.Store(true)
		}
		return nil
	}}
	transport := http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: dialer.DialContext, TLSClientConfig: t.tlsConfig(), TLSHandshakeTimeout: timeout, DisableKeepAlives: true}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return viaTailnet.Load(), errors.New(t.explainError(err)[0].Detail)
	}
	if resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s answered with HTTP %d", t.URL, resp.StatusCode)
	}
	return viaTailnet.Load(), errors.Join(err, resp.Body.Close())
}
