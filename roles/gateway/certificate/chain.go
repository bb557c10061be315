package certificate

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"slices"
	"strings"
)

// errLocked is a key that only a passphrase opens.
var errLocked = errors.New("the key has a passphrase")

// parse reads a pair. Browsers want the key's own certificate first and each one's issuer
// after it; files that were put together by hand have them in any order.
func parse(cert, key []byte) (pair tls.Certificate, err error) {
	if bytes.Contains(key, []byte("ENCRYPTED")) {
		return pair, errLocked
	}
	var all []*x509.Certificate
	for rest := cert; err == nil; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		if block.Type == "CERTIFICATE" {
			var one *x509.Certificate
			one, err = x509.ParseCertificate(block.Bytes)
			all = append(all, one)
		}
	}
	if err != nil || len(all) == 0 {
		return tls.X509KeyPair(cert, key) // says what is there instead
	}
	for _, one := range all {
		pair, err = tls.X509KeyPair(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: one.Raw}), key)
		if err == nil {
			pair.Leaf, pair.Certificate = one, chain(one, all)
			return pair, nil
		}
	}
	return pair, err
}

// chain is a certificate and its issuers, as far as they are among all.
func chain(leaf *x509.Certificate, all []*x509.Certificate) (out [][]byte) {
	for at := leaf; at != nil && len(out) < len(all); {
		out = append(out, at.Raw)
		var issuer *x509.Certificate
		for _, one := range all {
			if !one.Equal(at) && at.CheckSignatureFrom(one) == nil {
				issuer = one
			}
		}
		at = issuer
	}
	return out
}

// alone reports whether the certificates between this one and an authority that browsers know
// are missing. A public authority marks what it issues, and never issues it directly.
func alone(c *tls.Certificate) bool {
	public := func(p x509.OID) bool { return strings.HasPrefix(p.String(), publicPolicy) }
	return len(c.Certificate) == 1 && slices.ContainsFunc(c.Leaf.Policies, public)
}

// withoutIssuer reports whether a certificate that is not self-signed is served on its own. Only
// its issuer's certificate would show whether clients need an intermediate.
func withoutIssuer(c *tls.Certificate) bool {
	return len(c.Certificate) == 1 && !bytes.Equal(c.Leaf.RawIssuer, c.Leaf.RawSubject)
}

// publicPolicy begins what browsers' makers have such authorities write into certificates.
const publicPolicy = "2.23.140.1."
