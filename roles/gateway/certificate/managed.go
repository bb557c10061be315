package certificate

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"time"
)

// NewManaged returns a certificate that is supplied through Replace, and must not be Run. Until
// then it is self-signed and expired at Unix time 0, so that health probes can still connect.
func NewManaged(cfg Config) (*File, error) {
	f := newFile(cfg)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{DNSNames: []string{f.cfg.Host()}, NotBefore: time.Unix(0, 0), NotAfter: time.Unix(0, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	f.served = &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
	return f, err
}

// Replace serves another certificate to new connections. Its Leaf must be set.
func (f *File) Replace(pair *tls.Certificate) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.served = pair
}
