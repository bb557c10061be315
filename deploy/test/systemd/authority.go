//go:build linux && real

package systemd

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"testing"
	"time"
)

// authority is the certificate authority that the machines and the test trust.
type authority struct {
	certificate    *x509.Certificate
	certificatePEM string
	key            *ecdsa.PrivateKey
}

func newAuthority(t testing.TB) *authority {
	t.Helper()
	a := &authority{key: newKey(t), certificate: certificateTemplate("ComfyuME test authority")}
	a.certificate.IsCA, a.certificate.BasicConstraintsValid, a.certificate.KeyUsage = true, true, x509.KeyUsageCertSign
	a.certificatePEM = a.sign(t, a.certificate, a.key)
	return a
}

// issue returns a server certificate and its key, both in PEM.
func (a *authority) issue(t testing.TB, names ...string) (certificate, key string) {
	t.Helper()
	return a.issueFrom(t, certificateTemplate(names[0]), names)
}

// ExpiredCertificate returns a server certificate that was trusted until yesterday, and its key.
func (n *Network) ExpiredCertificate(t testing.TB, names ...string) (certificate, key string) {
	t.Helper()
	template := certificateTemplate(names[0])
	template.NotBefore, template.NotAfter = time.Now().AddDate(-1, 0, 0), time.Now().AddDate(0, 0, -1)
	return n.authority.issueFrom(t, template, names)
}

func (a *authority) issueFrom(t testing.TB, template *x509.Certificate, names []string) (certificate, key string) {
	t.Helper()
	private := newKey(t)
	template.DNSNames, template.ExtKeyUsage = names, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	der, err := x509.MarshalPKCS8PrivateKey(private)
	must(t, err)
	return a.sign(t, template, private), string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
}

func (a *authority) sign(t testing.TB, template *x509.Certificate, key *ecdsa.PrivateKey) string {
	t.Helper()
	der, err := x509.CreateCertificate(rand.Reader, template, a.certificate, key.Public(), a.key)
	must(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func certificateTemplate(name string) *x509.Certificate {
	return &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(90 * 24 * time.Hour)}
}

func newKey(t testing.TB) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	return key
}
