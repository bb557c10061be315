package e2e

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/fasthttp/websocket"
)

// Certificate is a self-signed certificate for 127.0.0.1.
type Certificate struct {
	*x509.Certificate
	CertFile, KeyFile string
}

// TrustedCertificate returns a certificate that Client and Socket trust until the test ends. It
// changes the default HTTP transport, so the test must not run in parallel with others.
func TrustedCertificate(t testing.TB) *Certificate {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("create a certificate: %v", err)
		}
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(err)
	template := &x509.Certificate{NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(0, 3, 0), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	template.Subject.CommonName = "127.0.0.1"
	public, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	check(err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	check(err)
	dir := t.TempDir()
	c := &Certificate{CertFile: filepath.Join(dir, "cert.pem"), KeyFile: filepath.Join(dir, "key.pem")}
	c.Certificate, err = x509.ParseCertificate(public)
	check(err)
	check(os.WriteFile(c.CertFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: public}), 0o600))
	check(os.WriteFile(c.KeyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600))

	transport, dialer := http.DefaultTransport, websocket.DefaultDialer.TLSClientConfig
	trusting := &http.Transport{TLSClientConfig: c.ClientConfig(), ForceAttemptHTTP2: true}
	http.DefaultTransport, websocket.DefaultDialer.TLSClientConfig = trusting, c.ClientConfig()
	t.Cleanup(func() {
		trusting.CloseIdleConnections()
		http.DefaultTransport, websocket.DefaultDialer.TLSClientConfig = transport, dialer
	})
	return c
}

// ClientConfig returns a new TLS configuration that trusts only this certificate.
func (c *Certificate) ClientConfig() *tls.Config {
	roots := x509.NewCertPool()
	roots.AddCert(c.Certificate)
	return &tls.Config{RootCAs: roots}
}
