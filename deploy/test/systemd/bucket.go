//go:build linux && real

package systemd

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/backup/s3test"
)

// R2Host is where machines reach Network.R2.
const R2Host = "acacacacacacacacacacacacacacacac.eu.r2.cloudflarestorage.com"

// startR2 starts the real S3 server, and returns a proxy for it that fails the test on any write.
func (n *Network) startR2(t *testing.T) http.Handler {
	t.Helper()
	t.Setenv("VGW_REGION", "auto")
	n.R2 = s3test.Start(t)
	address, err := url.Parse(strings.TrimPrefix(n.R2.Spec, "s3:"))
	must(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(readFile(t, n.R2.CA)))
	return &httputil.ReverseProxy{
		Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}},
		Rewrite: func(r *httputil.ProxyRequest) {
			if r.In.Method != http.MethodGet {
				t.Errorf("the read-only bucket got %s %s", r.In.Method, r.In.URL.Path)
			}
			r.Out.URL.Scheme, r.Out.URL.Host = address.Scheme, address.Host // The Host header is signed, so it stays.
		},
	}
}
