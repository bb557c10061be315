package publicaddress

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// PublicDNS returns Cloudflare's and Google's resolvers.
func PublicDNS() []string { return []string{"1.1.1.1:53", "8.8.8.8:53"} }

var errTailnet = errors.New("the name leads to a tailnet address")

// CheckHealth only fetches /healthz, so it can be repeated over a slow connection. A tailnet address
// proves nothing, so if MagicDNS returns one, it asks the public
// DNS servers instead. private reports that none of them answered.
func (t Target) CheckHealth(ctx context.Context, local *net.Resolver, public []string) (private bool, err error) {
	private, err = t.fetchHealth(ctx, local)
	for i := 0; private && i < len(public); i++ {
		private, err = t.fetchHealth(ctx, resolverAt(public[i]))
		if lookup, ok := errors.AsType[*net.DNSError](err); ok && !lookup.IsNotFound {
			private = true
		}
	}
	if _, answered := errors.AsType[*cluster.Error](err); err != nil && !answered {
		err = errors.New(t.explainError(err)[0].Detail)
	}
	return private, err
}

func resolverAt(server string) *net.Resolver {
	deadline := time.Now().Add(lookupTimeout)
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return (&net.Dialer{Deadline: deadline}).DialContext(ctx, network, server)
	}}
}

// lookupTimeout ends the resolver's retries, so that a blocked DNS server isn't mistaken for a silent address.
const lookupTimeout = 3 * time.Second

func isTailnet(a netip.Addr) bool {
	return netip.MustParsePrefix("100.64.0.0/10").Contains(a.Unmap()) || netip.MustParsePrefix("fd7a:115c:a1e0::/48").Contains(a)
}

func (t Target) fetchHealth(ctx context.Context, resolver *net.Resolver) (private bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, t.URL+"/healthz", nil)
	if err != nil {
		return false, err
	}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		host, _, _ := net.SplitHostPort(address) // The transport always adds a port.
		found, err := resolver.LookupNetIP(ctx, "ip", host)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(found, isTailnet) {
			return nil, errTailnet
		}
		return (&net.Dialer{Resolver: resolver}).DialContext(ctx, network, address)
	}
	transport := http.Transport{Proxy: t.Proxy, DialContext: dial, TLSClientConfig: t.tlsConfig(), TLSHandshakeTimeout: timeout, DisableKeepAlives: true}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return errors.Is(err, errTailnet), err
	}
	if resp.StatusCode != http.StatusOK {
		err = cluster.Errorf(cluster.Unavailable, "%s answered with HTTP %d", t.URL, resp.StatusCode)
	}
	return false, errors.Join(err, resp.Body.Close())
}
