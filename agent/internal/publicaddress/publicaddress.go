// Package publicaddress tests the workshop's public address as a browser would use it, through
// whatever proxy is in front of the gateway. It separates definite failures from an address that
// this server merely can't reach. roles/gateway/probe.go answers its requests.
package publicaddress

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
)

// Check names the probe's findings in doctor's report.
const Check = "address"

const (
	timeout     = 7 * time.Second // less than doctor allows a check
	dialTimeout = 3 * time.Second
)

// Prober tests a running workshop's address. Results are ordered worst first, and there are none
// if the workshop has no public address.
type Prober interface {
	Probe(context.Context) []Result
}

// Result is one finding. Its Kind is nil if everything works.
type Result struct {
	Kind   *condition.Kind
	Detail string
}

func result(kind *condition.Kind, format string, args ...any) []Result {
	return []Result{{kind, fmt.Sprintf(format, args...)}}
}

// Failed reports a definite failure. A rented machine trusts no private authority.
func (r Result) Failed() bool {
	return r.Kind != nil && (r.Kind.Level == status.Fail || r.Kind == condition.CertificateUntrusted)
}

// Target is an address to test.
type Target struct {
	URL   string         // https://HOST, with an optional port
	Token string         // from signin.NewProbeToken
	Roots *x509.CertPool // nil = this machine's

	// Proxy is used by CheckHealth only. It may be nil.
	Proxy func(*http.Request) (*url.URL, error)

	// Dialer connects to the address. Nil: a net.Dialer, without any HTTP proxy.
	Dialer interface {
		DialContext(ctx context.Context, network, address string) (net.Conn, error)
	}
}

// Probe implements Prober.
func (t Target) Probe(ctx context.Context) []Result {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if t.Dialer == nil {
		t.Dialer = &net.Dialer{Timeout: dialTimeout}
	}
	first, err := t.send(ctx, prefix+escapedPath, nil, 0)
	if err != nil {
		return t.explainError(err)
	}
	if first.header.Get(header) != "accepted" {
		return t.explainStranger(ctx, first)
	}
	found := slices.Concat(t.checkForwarding(first), t.checkWebSocket(ctx), t.checkUpload(ctx))
	if ctx.Err() == nil {
		found = append(found, t.checkEvents(ctx)...)
	}
	if first.loopback { // /etc/hosts often lists the server's own name.
		found = append(found, result(condition.AddressUnconfirmed, "%s resolves to a loopback address on this server, so its public DNS record could not be checked", t.URL)...)
	}
	if len(found) == 0 {
		return result(nil, "%s reaches this workshop with a valid certificate, and WebSockets, uploads and live updates work", t.URL)
	}
	rank := func(r Result) int { return slices.Index([]bool{r.Failed(), r.Kind.Unchecked, true}, true) }
	slices.SortStableFunc(found, func(a, b Result) int { return rank(a) - rank(b) })
	return found
}

// explainError classifies a request that got no response.
func (t Target) explainError(err error) []Result {
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err
	}
	if failed, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		if end := failed.UnverifiedCertificates[0].NotAfter; end.Before(time.Now()) {
			return result(condition.AddressCertificate, "the certificate at %s expired on %s", t.URL, end.UTC().Format(time.DateOnly))
		}
		if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
			return result(condition.CertificateUntrusted, "the certificate at %s is not from a trusted authority, or its chain is incomplete", t.URL)
		}
		return result(condition.AddressCertificate, "the certificate at %s is invalid (%v)", t.URL, failed.Err)
	}
	if failed, ok := errors.AsType[*net.DNSError](err); ok && failed.IsNotFound {
		return result(condition.DomainUnresolved, "%s does not resolve to an IP address", failed.Name)
	}
	op, isOp := errors.AsType[*net.OpError](err)
	switch {
	case errors.Is(err, http.ErrSchemeMismatch), isOp && op.Op == "remote error":
		return result(condition.AddressCertificate, "the server at %s offers no certificate for that name (%v)", t.URL, err)
	case isOp && errors.Is(err, syscall.ECONNREFUSED) && isOwnAddress(op.Addr):
		return result(condition.AddressMisrouted, "the address %s points to this server, but nothing is listening on %s", t.URL, op.Addr)
	}
	return result(condition.AddressUnconfirmed, "this server could not reach %s (%v)", t.URL, err)
}

// isOwnAddress is false behind NAT, where a router may refuse only connections from the inside.
func isOwnAddress(address net.Addr) bool {
	tcp, ok := address.(*net.TCPAddr)
	own, _ := net.InterfaceAddrs() // Without them, the failure is only a warning.
	return ok && !tcp.IP.IsLoopback() && slices.ContainsFunc(own, func(a net.Addr) bool { return strings.HasPrefix(a.String(), tcp.IP.String()+"/") })
}

// explainStranger classifies a response from something that didn't accept the token.
func (t Target) explainStranger(ctx context.Context, first response) []Result {
	switch {
	case first.header.Get(header) == "refused":
		return result(condition.AddressMisrouted, "a different ComfyuME workshop is answering at %s", t.URL)
	case first.status >= http.StatusBadGateway:
		return result(condition.AddressMisrouted, "the proxy at %s is not reaching this workshop (HTTP %d)", t.URL, first.status)
	}
	if plain, err := t.send(ctx, prefix, nil, 0); err == nil && plain.header.Get(header) == "accepted" {
		return result(condition.ProxyBroken, "the proxy at %s rejects %%2F in addresses, so workflows can't be saved", t.URL)
	}
	if health, err := t.send(ctx, "/healthz", nil, 0); err == nil && strings.Contains(health.body, `"ready":`) && strings.Contains(health.body, `"since":`) {
		return result(condition.AddressUnconfirmed, "the gateway at %s runs an older release, which can't be tested", t.URL)
	}
	return result(condition.AddressMisrouted, "another site is answering at %s instead of this workshop (HTTP %d)", t.URL, first.status)
}
