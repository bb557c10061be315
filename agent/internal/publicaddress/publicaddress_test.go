package publicaddress_test

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/agent/internal/publicaddress"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/roles/gateway"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

const domain = "comfy.example.net"

func TestMain(m *testing.M) {
	new(fasthttp.ResponseHeader).Header() // This starts fasthttp's clock, which must run outside virtual time.
	m.Run()
}

// port is an in-memory listener whose connections come from, and lead to, one IP address.
type port struct {
	accepted chan net.Conn
	ip       string
	err      error
}

type conn struct {
	net.Conn
	ip string
}

func (c conn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.ip), Port: 443} }

func (p *port) DialContext(context.Context, string, string) (net.Conn, error) {
	if p.err != nil {
		return nil, p.err
	}
	client, server := net.Pipe()
	p.accepted <- conn{server, p.ip}
	return conn{client, p.ip}, nil
}

func (p *port) Accept() (net.Conn, error) {
	if c, ok := <-p.accepted; ok {
		return c, nil
	}
	return nil, io.EOF
}

func (p *port) Addr() net.Addr { return &net.TCPAddr{} }
func (p *port) Close() error   { return nil }

// site is a real gateway handler behind a working proxy, until a test changes it.
type site struct {
	front       *port
	certificate x509.Certificate
	untrusted   bool
	members     []ed25519.PublicKey
	tokenAge    time.Duration
	rewrite     func(*http.Request)
	maxBody     int64
	buffers     bool
	instead     http.HandlerFunc
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// probe asks as another server than the one that answers.
func probe(t *testing.T, change func(*site)) []publicaddress.Result {
	public, key, err := ed25519.GenerateKey(nil)
	must(t, err)
	back := &port{accepted: make(chan net.Conn), ip: "127.0.0.1"}
	s := &site{
		front: &port{accepted: make(chan net.Conn), ip: "203.0.113.7"}, members: []ed25519.PublicKey{public}, rewrite: func(*http.Request) {},
		certificate: x509.Certificate{DNSNames: []string{domain}, NotAfter: time.Now().Add(time.Hour)},
	}
	change(s)
	sign, err := signin.New(signin.Config{Keys: func() []ed25519.PublicKey { return s.members }})
	must(t, err)
	quiet := log.New(io.Discard, "", 0)
	backend := &fasthttp.Server{
		Handler:           func(ctx *fasthttp.RequestCtx) { gateway.ServeProbe(ctx, sign) },
		StreamRequestBody: true, KeepHijackedConns: true, Logger: quiet,
	}
	proxy := &httputil.ReverseProxy{
		ErrorLog: quiet, Transport: &http.Transport{DialContext: back.DialContext, ExpectContinueTimeout: time.Second},
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", "gateway"
			r.SetXForwarded()
			s.rewrite(r.Out)
		},
		ModifyResponse: func(r *http.Response) (err error) {
			if s.buffers && r.ContentLength < 0 {
				_, err = io.Copy(io.Discard, r.Body)
			}
			return err
		},
	}
	frontend := &http.Server{ErrorLog: quiet, ReadTimeout: 20 * time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case s.instead != nil:
			s.instead(w, r)
		case s.maxBody > 0 && r.ContentLength > s.maxBody:
			w.WriteHeader(http.StatusRequestEntityTooLarge)
		default:
			proxy.ServeHTTP(w, r)
		}
	})}
	der, err := x509.CreateCertificate(rand.Reader, &s.certificate, &s.certificate, public, key)
	must(t, err)
	leaf, err := x509.ParseCertificate(der)
	must(t, err)
	roots := x509.NewCertPool()
	if !s.untrusted {
		roots.AddCert(leaf)
	}
	frontend.TLSConfig = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}, MaxVersion: tls.VersionTLS12}
	go func() { _ = backend.Serve(back) }()
	go func() { _ = frontend.ServeTLS(s.front, "", "") }()
	defer func() {
		time.Sleep(time.Minute) // for requests to end
		close(back.accepted)
		close(s.front.accepted)
		time.Sleep(time.Minute) // for fasthttp's workers to end
	}()
	token, err := signin.NewProbeToken(key, time.Now().Add(-s.tokenAge))
	must(t, err)
	return publicaddress.Target{URL: "https://" + domain, Token: token, Roots: roots, Dialer: s.front}.Probe(t.Context())
}

func TestProbe(t *testing.T) {
	rewrite := func(f func(*http.Request)) func(*site) { return func(s *site) { s.rewrite = f } }
	set := func(name, value string) func(*site) {
		return rewrite(func(r *http.Request) { r.Header.Set(name, value) })
	}
	answer := func(code int, body string) func(*site) {
		return func(s *site) { s.instead = func(w http.ResponseWriter, _ *http.Request) { http.Error(w, body, code) } }
	}
	dialError := func(err error) func(*site) {
		return func(s *site) {
			s.front.err = &net.OpError{Op: "dial", Addr: conn{ip: s.front.ip}.RemoteAddr(), Err: err}
		}
	}
	for name, c := range map[string]struct {
		change func(*site)
		kind   *condition.Kind
		text   string
	}{
		"working":        {func(*site) {}, nil, "reaches this workshop"},
		"expired":        {func(s *site) { s.certificate.NotAfter = time.Now().Add(-time.Hour) }, condition.AddressCertificate, "expired on"},
		"other name":     {func(s *site) { s.certificate.DNSNames = []string{"other.example.net"} }, condition.AddressCertificate, "other.example.net"},
		"self-signed":    {func(s *site) { s.untrusted = true }, condition.CertificateUntrusted, "trusted"},
		"other workshop": {func(s *site) { s.members = nil }, condition.AddressMisrouted, "different ComfyuME"},
		"old token":      {func(s *site) { s.tokenAge = time.Hour }, condition.AddressMisrouted, "different ComfyuME"},
		"v1":             {answer(200, "healthy"), condition.AddressMisrouted, "another site"},
		"wrong port":     {answer(502, ""), condition.AddressMisrouted, "not reaching"},
		"older gateway":  {answer(200, `{"ready":true,"since":""}`), condition.AddressUnconfirmed, "older release"},
		"no WebSocket":   {set("Upgrade", ""), condition.ProxyBroken, "WebSockets"},
		"decoded slash":  {rewrite(func(r *http.Request) { r.URL.RawPath = "" }), condition.ProxyBroken, "decodes %2F"},
		"1 MB limit":     {func(s *site) { s.maxBody = 1 << 20 }, condition.ProxyBroken, "16 MB"},
		"100 MB limit":   {func(s *site) { s.maxBody = 100 << 20 }, condition.ProxyLimited, "500 MB"},
		"buffering":      {func(s *site) { s.buffers = true }, condition.ProxyLimited, "live updates"},
		"no client":      {set("X-Forwarded-For", ""), condition.ProxyLimited, "X-Forwarded-For"},
		"forged client":  {set("X-Forwarded-For", "192.0.2.99"), condition.ProxyLimited, "X-Forwarded-For"},
		"no scheme":      {set("X-Forwarded-Proto", ""), condition.ProxyLimited, "cookies"},
		"no record":      {dialError(&net.DNSError{Name: domain, IsNotFound: true}), condition.DomainUnresolved, domain},
		"NAT drops":      {dialError(os.ErrDeadlineExceeded), condition.AddressUnconfirmed, "could not reach"},
		"NAT refuses":    {dialError(syscall.ECONNREFUSED), condition.AddressUnconfirmed, "could not reach"},
		"hosts file":     {func(s *site) { s.front.ip = "127.0.1.1" }, condition.AddressUnconfirmed, "loopback"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if got := probe(t, c.change); len(got) != 1 || got[0].Kind != c.kind || !strings.Contains(got[0].Detail, c.text) {
					t.Errorf("got %+v, want only %q", got, c.text)
				}
			})
		})
	}
}

func TestFailureComesBeforeWarnings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := probe(t, func(s *site) {
			s.front.ip, s.maxBody, s.rewrite = "127.0.0.1", 1, func(r *http.Request) { r.Header.Del("X-Forwarded-Proto") }
		})
		if len(got) != 3 || !got[0].Failed() || got[1].Kind != condition.AddressUnconfirmed {
			t.Errorf("got %+v", got)
		}
	})
}
