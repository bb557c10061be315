package autocert

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net"
	"net/http"
	"slices"
	"time"

	"golang.org/x/crypto/acme"
)

// OrderTimeout limits one order.
const OrderTimeout = 2 * time.Minute

// Listen serves TLS on ln, and answers the authority's TLS-ALPN-01 challenges (RFC 8737) there.
// That challenge needs no port besides the one that browsers use.
func (m *Manager) Listen(ln net.Listener) net.Listener {
	cfg := m.cfg.Certificate.TLS()
	cfg.GetConfigForClient = func(hello *tls.ClientHelloInfo) (special *tls.Config, _ error) {
		if answer := m.challenge.Load(); answer != nil && slices.Equal(hello.SupportedProtos, []string{acme.ALPNProto}) {
			special = &tls.Config{MinVersion: tls.VersionTLS12, NextProtos: hello.SupportedProtos, Certificates: []tls.Certificate{*answer}}
		}
		return special, nil
	}
	return tls.NewListener(ln, cfg)
}

// order returns a new key and its certificate chain in PEM format.
func (m *Manager) order(ctx context.Context, domain string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, OrderTimeout)
	defer cancel()
	client, err := m.register(ctx)
	if err != nil {
		return "", err
	}
	order, err := client.AuthorizeOrder(ctx, acme.DomainIDs(domain))
	if err != nil {
		return "", err
	}
	for _, url := range order.AuthzURLs {
		if err := m.authorize(ctx, client, url, domain); err != nil {
			return "", err
		}
	}
	if order, err = client.WaitOrder(ctx, order.URI); err != nil {
		return "", err
	}
	key, keyDER, err := newKey()
	if err != nil {
		return "", err
	}
	request, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: []string{domain}}, key)
	if err != nil {
		return "", err
	}
	chain, _, err := client.CreateCertFromOrder(ctx, order, request, true)
	if err != nil {
		return "", err
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: keyDER})
	for _, der := range chain {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	return string(text), nil
}

// register finds or creates this gateway's account.
func (m *Manager) register(ctx context.Context) (*acme.Client, error) {
	key, err := x509.ParseECPrivateKey(m.record.AccountKey)
	if err != nil {
		return nil, err
	}
	client := &acme.Client{Key: key, DirectoryURL: m.cfg.Directory, HTTPClient: m.cfg.Client, UserAgent: "comfyume", RetryBackoff: requestBackoff}
	account := &acme.Account{}
	if m.cfg.Email != "" {
		account.Contact = []string{"mailto:" + m.cfg.Email}
	}
	if _, err = client.Register(ctx, account, acme.AcceptTOS); errors.Is(err, acme.ErrAccountAlreadyExists) {
		err = nil
	}
	return client, err
}

// requestBackoff repeats a request after a stale nonce or a brief fault. Longer waits are left to the schedule.
func requestBackoff(n int, _ *http.Request, resp *http.Response) time.Duration {
	if n > 4 || resp.StatusCode == http.StatusTooManyRequests || resp.Header.Get("Retry-After") != "" {
		return 0
	}
	return time.Duration(n) * 250 * time.Millisecond
}

func (m *Manager) authorize(ctx context.Context, client *acme.Client, url, domain string) error {
	authz, err := client.GetAuthorization(ctx, url)
	if err != nil || authz.Status == acme.StatusValid {
		return err
	}
	i := slices.IndexFunc(authz.Challenges, func(c *acme.Challenge) bool { return c.Type == "tls-alpn-01" })
	if i < 0 {
		return errors.New("the authority doesn't offer the TLS-ALPN-01 challenge")
	}
	answer, err := client.TLSALPN01ChallengeCert(authz.Challenges[i].Token, domain)
	if err != nil {
		return err
	}
	m.challenge.Store(&answer)
	defer m.challenge.Store(nil)
	if _, err := client.Accept(ctx, authz.Challenges[i]); err != nil {
		return err
	}
	_, err = client.WaitAuthorization(ctx, url)
	return err
}
