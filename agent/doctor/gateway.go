package doctor

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/publicaddress"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/roles/gateway/certificate"
)

// Gateway holds gateway details that only a running agent has. Nil fields leave it to the settings.
type Gateway struct {
	Address func() string // where it listens, "" until it does
	Domain  func() string // the workshop's domain, which can change while the agent runs

	// OrderProblem explains why the automatic certificate is missing or, if it is still valid, wasn't renewed.
	OrderProblem func() (problem string, valid bool)

	Prober publicaddress.Prober // tests the public address
}

// faultUnreached marks a public address that could not be tested from this machine.
const faultUnreached fault = "unreached"

const (
	probeTimeout = 5 * time.Second
	renewWithin  = 14 * 24 * time.Hour
)

func (p *patient) gatewayAddress() string {
	if p.gateway.Address != nil {
		return cmp.Or(p.gateway.Address(), p.GatewayListen)
	}
	return p.GatewayListen
}

func (p *patient) domain() string {
	if p.gateway.Domain != nil {
		return p.gateway.Domain()
	}
	return p.Domain
}

func port(address string) string {
	_, port, _ := net.SplitHostPort(address) // The settings have been validated.
	return port
}

// localAddress turns an address to listen on into one to connect to.
func localAddress(listen string) string {
	host, port, err := net.SplitHostPort(listen)
	if err == nil && (host == "" || net.ParseIP(host).IsUnspecified()) {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return listen
}

// probe is the answer to one request.
type probe struct {
	status int
	ready  *bool               // nil unless the answer is a ComfyuME health report
	chain  []*x509.Certificate // as served; nil without TLS
}

// request gets /healthz from an address, without a proxy and without following redirects.
func (p *patient) request(ctx context.Context, address string, useTLS bool) (probe, error) {
	scheme := "http"
	if useTLS {
		scheme = "https"
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+"://"+address+"/healthz", http.NoBody)
	if err != nil {
		return probe{}, err
	}
	client := http.Client{
		Timeout:       probeTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		// The certificate check verifies the chain itself, so that it can say what is wrong with it.
		Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{ServerName: p.domain(), InsecureSkipVerify: true}}, //nolint:gosec // see above
	}
	resp, err := client.Do(req)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return probe{}, failed.Err
	}
	if err != nil {
		return probe{}, err
	}
	defer func() { _ = resp.Body.Close() }()
	var health struct{ Ready *bool }
	_ = json.NewDecoder(io.LimitReader(resp.Body, 1<<20)).Decode(&health) // Any other answer leaves Ready nil.
	out := probe{status: resp.StatusCode, ready: health.Ready}
	if resp.TLS != nil {
		out.chain = resp.TLS.PeerCertificates
	}
	return out, nil
}

// ports connects to each port that the agent should be serving. If it hasn't been started, they must be free.
func (p *patient) ports(ctx context.Context) (out []sign) {
	check := func(address string, serving func(context.Context, string) []sign) {
		switch {
		case p.agent == NotStarted:
			out = append(out, portIsFree(address)...)
		case port(address) == "0":
			out = append(out, unchecked("could not connect to %s, because its port is assigned automatically", address)...)
		default:
			out = append(out, serving(ctx, address)...)
		}
	}
	if p.ProbeListen != "" {
		check(p.ProbeListen, p.acceptsConnections)
	}
	if !p.Has(cluster.Gateway) {
		return out
	}
	check(p.gatewayAddress(), p.servesPages)
	redirect := p.RedirectListen
	if redirect == "" && p.ServesTLS() && port(p.GatewayListen) == "443" {
		redirect = config.DefaultRedirect
	}
	if p.agent == Running && redirect != "" && redirect != config.RedirectOff {
		check(redirect, p.redirects)
	}
	return out
}

func portIsFree(address string) []sign {
	listener, err := net.Listen("tcp", address)
	if err == nil {
		err = listener.Close()
	}
	switch {
	case err == nil:
		return well("%s is available", address)
	case errors.Is(err, syscall.EADDRINUSE):
		return ill("port", "another program is listening on %s", address)
	case errors.Is(err, fs.ErrPermission):
		return unchecked("checking whether %s is available requires sudo", address)
	}
	return ill("closed", "cannot listen on %s: %v", address, err)
}

// notServing reports a port of the agent that doesn't work.
func (p *patient) notServing(address string, err error) []sign {
	f := fault("closed")
	if p.agent == Running {
		f = "not-serving"
	}
	if errors.Is(err, syscall.ECONNREFUSED) {
		return ill(f, "nothing is listening on %s", address)
	}
	return ill(f, "%s is not working: %v", address, err)
}

func (p *patient) acceptsConnections(ctx context.Context, address string) []sign {
	conn, err := (&net.Dialer{Timeout: probeTimeout}).DialContext(ctx, "tcp", localAddress(address))
	if err == nil {
		err = conn.Close()
	}
	if err != nil {
		return p.notServing(address, err)
	}
	return well("%s accepts connections", address)
}

func (p *patient) servesPages(ctx context.Context, address string) []sign {
	answer, err := p.request(ctx, localAddress(address), p.ServesTLS())
	switch {
	case err != nil:
		return p.notServing(address, err)
	case answer.ready == nil && p.agent != Running:
		return ill("port", "another program is listening on %s", address)
	case answer.ready == nil:
		return p.notServing(address, fmt.Errorf("its health check returned HTTP %d", answer.status))
	case !*answer.ready:
		return ill("closed", "the gateway is responding on %s, but is not ready for participants", address)
	case p.agent != Running:
		return ill("port", "a gateway is responding on %s, but it may belong to another agent", address)
	}
	return well("the web server is responding on %s", address)
}

func (p *patient) redirects(ctx context.Context, address string) []sign {
	if answer, err := p.request(ctx, localAddress(address), false); err != nil || answer.status != http.StatusPermanentRedirect {
		return ill("no-redirect", "%s doesn't redirect to HTTPS, so http:// addresses won't work", address)
	}
	return well("%s redirects to HTTPS", address)
}

// certificate reads the files as the agent's user and, if the agent is running, checks what it serves.
func (p *patient) certificate(ctx context.Context) []sign {
	switch {
	case p.AutoCertificate():
		return p.autoCertificate(ctx)
	case !p.Has(cluster.Gateway) || p.TLSCert == "" && strings.HasPrefix(p.GatewayListen, "127."):
		return nil
	case p.TLSCert == "":
		return ill("plain", "no TLS certificate is set, so passwords are sent unencrypted unless a proxy provides HTTPS")
	}
	for _, path := range []string{p.TLSKey, p.TLSCert} {
		switch err := p.checkRead(path); {
		case errors.Is(err, fs.ErrPermission):
			return ill("key-access", "%s can't read %s", p.userName(), path)
		case err != nil && !errors.Is(err, fs.ErrNotExist): // Load explains a missing file.
			return unchecked("could not read %s as %s: %v", path, p.userName(), err)
		}
	}
	f, err := certificate.Load(certificate.Config{Cert: p.TLSCert, Key: p.TLSKey, Host: p.domain, Logger: slog.New(slog.DiscardHandler)})
	if err == nil {
		err = f.Valid()
	}
	if err != nil {
		return ill("invalid", "%s", life.Sentence(err))
	}
	chain, subject := f.Chain(), p.userName()+" can read a certificate and key"
	if p.agent == Running {
		answer, err := p.request(ctx, localAddress(p.gatewayAddress()), true)
		switch {
		case err != nil:
			return ill("not-serving", "the TLS handshake with the gateway failed: %v", err)
		case len(answer.chain) == 0 || !answer.chain[0].Equal(f.Leaf()):
			return ill("not-serving", "the gateway is not serving the certificate in %s", p.TLSCert)
		}
		chain, subject = answer.chain, "the gateway is serving a certificate"
	}
	if err := f.Fresh(renewWithin); err != nil {
		return ill("renew", "%s", life.Sentence(err))
	}
	if err := verifyChain(chain); err != nil {
		return untrusted(err)
	}
	if p.agent == Down {
		return unchecked("%s for %s, but the gateway's live certificate can't be checked until the agent is ready", subject, f.Host())
	}
	return well("%s for %s, valid until %s", subject, f.Host(), f.Day(f.Leaf().NotAfter))
}

func (p *patient) autoCertificate(ctx context.Context) []sign {
	if p.gateway.OrderProblem == nil {
		return unchecked("the automatic certificate can't be checked until the agent is ready")
	}
	switch problem, valid := p.gateway.OrderProblem(); {
	case !valid:
		return ill("not-issued", "%s", problem)
	case problem != "":
		return ill("not-renewed", "%s", problem)
	}
	answer, err := p.request(ctx, localAddress(p.gatewayAddress()), true)
	if err != nil {
		return ill("not-serving", "the TLS handshake with the gateway failed: %v", err)
	}
	if err := verifyChain(answer.chain); err != nil {
		return untrusted(err)
	}
	return well("the gateway is serving a certificate for %s, valid until %s UTC and renewed automatically", p.domain(), answer.chain[0].NotAfter.UTC().Format(time.DateOnly))
}

func untrusted(err error) []sign {
	return ill("untrusted", "this machine doesn't trust the certificate, so browsers may show a warning (%v)", err)
}

func verifyChain(chain []*x509.Certificate) error {
	options := x509.VerifyOptions{Intermediates: x509.NewCertPool()}
	for _, issuer := range chain[1:] {
		options.Intermediates.AddCert(issuer)
	}
	_, err := chain[0].Verify(options)
	return err
}

// dns resolves the domain while there is no agent to test the whole address.
func (p *patient) dns(ctx context.Context) []sign {
	domain := p.domain()
	if domain == "" || !p.Has(cluster.Gateway) || p.gateway.Prober != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	found, err := net.DefaultResolver.LookupHost(ctx, domain)
	if failed, ok := errors.AsType[*net.DNSError](err); ok && failed.IsNotFound {
		return ill("dns", "%s does not resolve to an IP address", domain)
	}
	if err != nil {
		return ill(faultUnreached, "could not look up %s: %v", domain, err)
	}
	return well("%s resolves to %s", domain, strings.Join(found, ", "))
}

func (p *patient) publicAddress(ctx context.Context) (out []sign) {
	if p.gateway.Prober == nil || !p.Has(cluster.Gateway) {
		return nil
	}
	faults := map[*condition.Kind]fault{}
	for f, kind := range faultKinds() {
		faults[kind] = f
	}
	rejected := func(s sign) bool { return s.Fault == "invalid" || s.Fault == "untrusted" || s.Fault == "not-issued" }
	for _, r := range p.gateway.Prober.Probe(ctx) {
		if (r.Kind == condition.AddressCertificate || r.Kind == condition.CertificateUntrusted) && slices.ContainsFunc(p.certificate(ctx), rejected) {
			continue // The certificate check reports it, with the cause.
		}
		out = append(out, sign{Fault: faults[r.Kind], What: r.Detail})
	}
	return out
}
