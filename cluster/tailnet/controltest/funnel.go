package controltest

import (
	"bufio"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"tailscale.com/envknob"
	"tailscale.com/tsnet"
)

// Visitor is the address from which all of an Ingress's connections appear to come.
const Visitor = "203.0.113.9"

// Ingress plays Tailscale Funnel's public relay, as TestFunnel in Tailscale's tsnet does. It only
// connects to nodes of its tailnet. To reach an agent's spare address:
//
//   - start every server with Env added to its environment;
//   - call Certify with the standby's STATE/tailnet folder;
//   - turn the workshop setting spare-address on;
//   - use Transport, or start Chrome with --proxy-server=ProxyURL and --ignore-certificate-errors.
type Ingress struct {
	// Down makes new connections fail.
	Down atomic.Bool

	control   *Control
	dir       string
	node      *tsnet.Server
	proxy     *httptest.Server
	cert, key []byte // PEM, for every name in the tailnet
}

// StartIngress joins the tailnet, and keeps its files in dir.
func (c *Control) StartIngress(ctx context.Context, dir string) (*Ingress, error) {
	envknob.SetNoLogsNoSupport()
	in := &Ingress{control: c, dir: dir}
	if err := in.createCertificate(); err != nil {
		return nil, err
	}
	in.node = &tsnet.Server{Dir: dir, Hostname: "funnel-ingress", ControlURL: c.url, AuthKey: c.NewKey(KeyOptions{Untagged: true}), UserLogf: c.logf}
	if _, err := in.node.Up(ctx); err != nil {
		return nil, errors.Join(err, in.node.Close())
	}
	in.proxy = httptest.NewServer(http.HandlerFunc(in.serveConnect))
	return in, nil
}

// Close leaves the tailnet.
func (in *Ingress) Close() error {
	in.proxy.Close()
	return in.node.Close()
}

func (in *Ingress) createCertificate() error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	template := &x509.Certificate{DNSNames: []string{"*." + in.control.cfg.Domain}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(0, 3, 0)}
	template.Subject.CommonName = "test Funnel"
	cert, certErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	private, keyErr := x509.MarshalECPrivateKey(key)
	in.cert = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})
	in.key = pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: private})
	return errors.Join(certErr, keyErr, os.WriteFile(filepath.Join(in.dir, "root.pem"), in.cert, 0o600))
}

// Certify puts a certificate in the cache of the node with this folder and name, and returns its public address.
func (in *Ingress) Certify(tailnetDir, name string) (address string, err error) {
	host := name + "." + in.control.cfg.Domain
	path := filepath.Join(tailnetDir, "certs", host)
	err = errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path+".key", in.key, 0o600), os.WriteFile(path+".crt", in.cert, 0o600))
	return "https://" + host, err
}

// Env makes a process reach and trust this ingress, and keeps it from ordering certificates.
func (in *Ingress) Env() []string {
	return []string{
		"TS_CERT_SHARE_MODE=ro", "TS_DEBUG_ACME_DIRECTORY_URL=" + in.control.url,
		"HTTPS_PROXY=" + in.ProxyURL(), "SSL_CERT_FILE=" + filepath.Join(in.dir, "root.pem"),
	}
}

// ProxyURL is an HTTP proxy that only answers CONNECT, with DialContext.
func (in *Ingress) ProxyURL() string { return in.proxy.URL }

// Transport returns a client for public addresses.
func (in *Ingress) Transport() *http.Transport {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(in.cert)
	return &http.Transport{DialContext: in.DialContext, TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}, ForceAttemptHTTP2: true}
}

// DialContext connects to the Funnel at HOST:PORT.
func (in *Ingress) DialContext(ctx context.Context, _, target string) (net.Conn, error) {
	client, err := in.node.LocalClient()
	if err != nil {
		return nil, err
	}
	status, err := client.Status(ctx)
	if err != nil {
		return nil, err
	}
	for _, p := range status.Peer {
		if strings.HasPrefix(target, strings.TrimSuffix(p.DNSName, ".")+":") && len(p.PeerAPIURL) > 0 && !in.Down.Load() {
			return in.enter(ctx, strings.TrimPrefix(p.PeerAPIURL[0], "http://"), target)
		}
	}
	return nil, fmt.Errorf("no Funnel at %s", target)
}

func (in *Ingress) enter(ctx context.Context, peerAPI, target string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	c, err := in.node.Dial(ctx, "tcp", peerAPI)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	const request = "POST /v0/ingress HTTP/1.1\r\nHost: %s\r\nTailscale-Ingress-Src: %s:4000\r\nTailscale-Ingress-Target: %s\r\n\r\n"
	if _, err := fmt.Fprintf(c, request, peerAPI, Visitor, target); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	reply, err := http.ReadResponse(bufio.NewReader(c), nil) //nolint:bodyclose // the connection is returned or closed
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	if reply.StatusCode != http.StatusSwitchingProtocols {
		return nil, errors.Join(fmt.Errorf("%s answered %s", target, reply.Status), c.Close())
	}
	return c, nil
}

func (in *Ingress) serveConnect(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodConnect {
		http.Error(w, "only CONNECT is supported", http.StatusMethodNotAllowed)
		return
	}
	node, err := in.DialContext(r.Context(), "tcp", r.Host)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	visitor, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		_ = node.Close()
		return
	}
	pipe := func(to net.Conn, from io.Reader) {
		_, _ = io.Copy(to, from) // Either side sees a failure as a closed connection.
		_ = to.Close()
	}
	var copying sync.WaitGroup
	copying.Go(func() { pipe(node, visitor) })
	pipe(visitor, io.MultiReader(strings.NewReader("HTTP/1.1 200 OK\r\n\r\n"), node))
	copying.Wait()
}
