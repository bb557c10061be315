package config

import (
	"net"
	"net/mail"
	"strings"

	"github.com/ahelme/comfyume/agent/sitename"
	"github.com/ahelme/comfyume/cluster"
)

const letsEncrypt = "https://acme-v02.api.letsencrypt.org/directory"

// AutoCertificate reports whether the gateway gets its own certificate. Files take precedence.
func (c *Config) AutoCertificate() bool {
	return c.ACMEAcceptTerms && c.TLSCert == "" && c.Has(cluster.Gateway)
}

// ServesTLS reports whether the gateway has a certificate, from files or from an authority.
func (c *Config) ServesTLS() bool { return c.TLSCert != "" || c.AutoCertificate() }

func (c *Config) validateACME() error {
	address, err := mail.ParseAddress(c.ACMEEmail)
	switch {
	case !c.AutoCertificate():
	case !sitename.Valid(c.Domain) || !strings.Contains(c.Domain, ".") || net.ParseIP(c.Domain) != nil:
		return cluster.Errorf(cluster.Invalid, "--acme-accept-terms needs a public domain name, e.g. --domain=comfy.example.net")
	case c.ACMEEmail != "" && (err != nil || address.Address != c.ACMEEmail):
		return cluster.Errorf(cluster.Invalid, "--acme-email=%s: use one email address, e.g. me@example.net", c.ACMEEmail)
	case !safeForCredentials(c.ACMEDirectory):
		return cluster.Errorf(cluster.Invalid, "--acme-directory: use an https address such as %s", letsEncrypt)
	}
	return nil
}
