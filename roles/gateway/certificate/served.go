package certificate

import "crypto/x509"

// Chain returns the certificate that is served, followed by its issuers.
func (f *File) Chain() []*x509.Certificate {
	f.mu.RLock()
	defer f.mu.RUnlock()
	chain := []*x509.Certificate{f.served.Leaf}
	for _, der := range f.served.Certificate[1:] {
		if issuer, err := x509.ParseCertificate(der); err == nil {
			chain = append(chain, issuer)
		}
	}
	return chain
}
