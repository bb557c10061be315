package gateway_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/ahelme/comfyume/cluster/listener"
)

// overHTTP2 reports whether a test's requests reach the gateway over HTTP/2. That holds for
// tests with HTTP2 in their name. COMFYUME_TEST_HTTP2=1 tries any other test that way.
func overHTTP2(t testing.TB) bool {
	return strings.Contains(t.Name(), "HTTP2") || overSpareAddress(t) || os.Getenv("COMFYUME_TEST_HTTP2") != ""
}

// testTLS returns httptest's certificate, and a client configuration that trusts it.
var testTLS = sync.OnceValues(func() (server, client *tls.Config) {
	s := httptest.NewTLSServer(nil)
	defer s.Close()
	return &tls.Config{Certificates: s.TLS.Certificates, NextProtos: []string{"h2", "http/1.1"}}, s.Client().Transport.(*http.Transport).TLSClientConfig
})

// newHTTP2Transport returns a client that trusts the gateway and negotiates HTTP/2.
func newHTTP2Transport(t testing.TB) *http.Transport {
	_, client := testTLS()
	transport := &http.Transport{TLSClientConfig: client.Clone(), ForceAttemptHTTP2: true, DisableCompression: true}
	context.AfterFunc(t.Context(), transport.CloseIdleConnections) // or the shutdown waits a second for it
	return transport
}

// openPort opens the gateway's port and sets w.addr, where tests write HTTP/1.1. Over HTTP/2, w.addr
// is a bridge that sends each request as a stream of one connection that all users share.
func (w *world) openPort(t testing.TB) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	w.addr = l.Addr().String()
	if !overHTTP2(t) {
		return l
	}
	w.tlsAddr = w.addr
	if overSpareAddress(t) {
		w.tlsAddr = startSpareProxy(t, w.addr, takenOver{})
	}
	bridge := httptest.NewServer(newBridge(w.tlsAddr, newHTTP2Transport(t)))
	t.Cleanup(func() {
		bridge.CloseClientConnections()
		bridge.Close()
	})
	w.addr = bridge.Listener.Addr().String()
	if overSpareAddress(t) {
		return l
	}
	server, _ := testTLS()
	return tls.NewListener(listener.New(l, listener.ForGateway()), server)
}

// newBridge forwards requests unchanged, except for what TLS changes: the origin's scheme and the
// prefix of cookie names. WebSockets use HTTP/1.1 over TLS, as in a browser.
// A reset stream closes the test's connection.
func newBridge(addr string, transport http.RoundTripper) http.Handler {
	proxy := &httputil.ReverseProxy{
		Transport: transport, FlushInterval: -1, ErrorLog: log.New(io.Discard, "", 0),
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL = &url.URL{Scheme: "https", Host: addr, Opaque: "//" + r.In.Host + r.In.RequestURI}
			if r.Out.Header.Get("Upgrade") != "" {
				r.Out.URL.Opaque = r.In.RequestURI
			}
			for name, values := range r.In.Header {
				if strings.HasPrefix(name, "X-Forwarded-") {
					r.Out.Header[name] = values
				}
			}
			if r.In.Header.Get("X-Forwarded-Proto") == "https" {
				return
			}
			for i, cookies := range r.Out.Header["Cookie"] {
				r.Out.Header["Cookie"][i] = cookies + "; __Host-" + strings.ReplaceAll(cookies, "; ", "; __Host-")
			}
			if origin, ok := strings.CutPrefix(r.In.Header.Get("Origin"), "http://"); ok {
				r.Out.Header.Set("Origin", "https://"+origin)
			}
		},
		ModifyResponse: func(r *http.Response) error {
			if r.ProtoMajor != 2 && r.Request.Header.Get("Upgrade") == "" {
				return errors.New("the gateway did not negotiate HTTP/2")
			}
			if r.Request.Header.Get("X-Forwarded-Proto") != "https" {
				for i, cookie := range r.Header["Set-Cookie"] {
					r.Header["Set-Cookie"][i] = strings.TrimPrefix(cookie, "__Host-")
				}
			}
			return nil
		},
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).EnableFullDuplex() // HTTP/1.1 always supports it
		w.Header()["Content-Type"] = nil
		proxy.ServeHTTP(w, r)
		if r.ContentLength != 0 { // in full duplex, the body must be finished before the handler returns
			_ = http.NewResponseController(w).Flush()
			_ = r.Body.Close()
		}
	})
}
