package h2

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"math/big"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster/listener"
)

const (
	readTimeout  = 20 * time.Second
	stallTimeout = time.Minute
	idleTimeout  = 2 * time.Minute
)

// fixture is a Server behind a real listener, on in-memory connections and virtual time.
type fixture struct {
	t        *testing.T
	server   *Server
	pipes    *handover
	listener *listener.Listener
	tls      *tls.Config // of both sides
}

// run calls test with a server for handler. /ping always responds immediately.
func run(t *testing.T, limits listener.Limits, handler fasthttp.RequestHandler, test func(*testing.T, *fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		quiet := slog.New(slog.DiscardHandler)
		f := &fixture{t: t, tls: selfSigned(t), pipes: &handover{conns: make(chan net.Conn, 1), closed: make(chan struct{})}}
		f.listener = listener.New(f.pipes, listener.Config{Limits: limits, Logger: quiet})
		f.server = New(Config{
			Handler: func(ctx *fasthttp.RequestCtx) {
				if string(ctx.Path()) != "/ping" {
					handler(ctx)
				}
			},
			ErrorHandler: func(ctx *fasthttp.RequestCtx, err error) {
				ctx.SetStatusCode(http.StatusBadRequest)
				if errors.Is(err, ErrHeaderTooLarge) {
					ctx.SetStatusCode(http.StatusRequestHeaderFieldsTooLarge)
				}
			},
			MaxHeaderBytes: 16 << 10, ReadTimeout: readTimeout, StallTimeout: stallTimeout, IdleTimeout: idleTimeout, Logger: quiet,
		})
		t.Cleanup(func() {
			f.server.Shutdown(context.Background())
			time.Sleep(time.Hour) // for handlers that outlive their connection
			f.server.budget.mu.Lock()
			defer f.server.budget.mu.Unlock()
			if len(f.server.budget.used) != 0 || f.listener.Open() != 0 {
				t.Errorf("still charged: %v; open connections: %d", f.server.budget.used, f.listener.Open())
			}
		})
		test(t, f)
	})
}

func selfSigned(t *testing.T) *tls.Config {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	check(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"gateway.test"}, NotAfter: time.Now().AddDate(1, 0, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	check(t, err)
	leaf, err := x509.ParseCertificate(der)
	check(t, err)
	roots := x509.NewCertPool()
	roots.AddCert(leaf)
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}, RootCAs: roots,
		NextProtos: []string{Protocol}, SessionTicketsDisabled: true,
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// client is one connection. It never reconnects, so a later request proves that it survived.
type client struct {
	t *testing.T
	*http.ClientConn
}

// clientWindow is how much of each response a client buffers.
const clientWindow = 64 << 10

func (f *fixture) connect() client {
	f.t.Helper()
	near, far := net.Pipe()
	f.pipes.conns <- near
	accepted, err := f.listener.Accept()
	check(f.t, err)
	go func() { _ = f.server.ServeConn(tls.Server(accepted, f.tls)) }()
	transport := &http.Transport{
		DialContext:     func(context.Context, string, string) (net.Conn, error) { return far, nil },
		TLSClientConfig: f.tls.Clone(), ForceAttemptHTTP2: true, DisableCompression: true,
		HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: clientWindow, StrictMaxConcurrentRequests: true},
	}
	conn, err := transport.NewClientConn(f.t.Context(), "https", "gateway.test:443")
	check(f.t, err)
	f.t.Cleanup(func() { _ = far.Close() })
	synctest.Wait()
	return client{f.t, conn}
}

func (c client) request(method, path string, body io.Reader) *http.Request {
	req, err := http.NewRequestWithContext(c.t.Context(), method, "https://gateway.test"+path, body)
	if err != nil {
		panic(err)
	}
	return req
}

// open returns a response whose body has not been read.
func (c client) open(path string) *http.Response {
	c.t.Helper()
	resp, err := c.RoundTrip(c.request("GET", path, nil))
	check(c.t, err)
	c.t.Cleanup(func() { _ = resp.Body.Close() })
	return resp
}

type result struct {
	status int
	header http.Header
	body   string
	err    error
}

func (c client) do(req *http.Request) result {
	resp, err := c.RoundTrip(req)
	if err != nil {
		return result{err: err}
	}
	body, err := io.ReadAll(resp.Body)
	return result{resp.StatusCode, resp.Header, string(body), errors.Join(err, resp.Body.Close())}
}

func (c client) get(path string) result { return c.do(c.request("GET", path, nil)) }

// start sends n requests at once and waits until nothing more happens.
func (c client) start(n int, path string) <-chan result {
	results := make(chan result, n)
	for range n {
		go func() { results <- c.get(path) }()
	}
	synctest.Wait()
	return results
}

// ping fails unless the connection answers without delay.
func (c client) ping() {
	c.t.Helper()
	began := time.Now()
	if got := c.get("/ping"); got.err != nil || got.status != http.StatusOK || time.Since(began) > 0 {
		c.t.Errorf("another request on the connection got %+v after %v", got, time.Since(began))
	}
}

// zeros is an endless body that counts what was read from it.
type zeros struct{ read, closed atomic.Int64 }

func (z *zeros) Read(p []byte) (int, error) {
	clear(p)
	z.read.Add(int64(len(p)))
	return len(p), nil
}

func (z *zeros) Close() error {
	z.closed.Add(1)
	return nil
}
