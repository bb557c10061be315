// Package acmetest runs Pebble, Let's Encrypt's test authority, inside a test. It validates
// challenges for real, and resolves names only through its own DNS server.
package acmetest

import (
	"crypto/x509"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/letsencrypt/pebble/v2/ca"
	"github.com/letsencrypt/pebble/v2/db"
	"github.com/letsencrypt/pebble/v2/va"
	"github.com/letsencrypt/pebble/v2/wfe"
	"github.com/miekg/dns"
)

// Authority is a certificate authority. It is also a handler, which can be served over HTTPS under
// another name, with its directory at /directory.
type Authority struct {
	Directory string       // its address on the loopback interface
	Client    *http.Client // trusts that address
	Roots     *x509.CertPool
	RootPEM   []byte // the root of the certificates that it issues

	pebble    http.Handler
	store     *db.MemoryStore
	lastAuthz atomic.Pointer[string] // its ID
	addresses sync.Map               // net.IP by fully qualified name
	orders    atomic.Int64
	nextAge   atomic.Int64 // a time.Duration
}

// New starts an authority that validates on a port, normally 443. A lifetime of 0 means 90 days.
func New(tb testing.TB, port int, lifetime time.Duration) *Authority {
	tb.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	// Pebble only reads these from the environment, and tb.Setenv would rule out parallel tests.
	if err = errors.Join(err, os.Setenv("PEBBLE_VA_NOSLEEP", "1"), os.Setenv("PEBBLE_AUTHZREUSE", "100")); err != nil {
		tb.Fatal(err)
	}
	a := &Authority{Roots: x509.NewCertPool()}
	stopped := make(chan error, 1)
	go func() { stopped <- dns.ActivateAndServe(ln, nil, dns.HandlerFunc(a.resolve)) }()
	tb.Cleanup(func() {
		if err := errors.Join(ln.Close(), <-stopped); !errors.Is(err, net.ErrClosed) {
			tb.Errorf("the authority's DNS server: %v", err)
		}
	})

	quiet, store := log.New(io.Discard, "", 0), db.NewMemoryStore()
	issuer := ca.New(quiet, store, "", "ecdsa", 0, 1, map[string]ca.Profile{"default": {ValidityPeriod: uint64(lifetime.Seconds())}})
	front := wfe.New(quiet, store, va.New(quiet, port, port, true, ln.Addr().String(), store), issuer, []string{"pebble.test"}, true, false, 0, 0)
	a.pebble, a.store, a.RootPEM = front.Handler(), store, issuer.GetRootCert(0).PEM()
	a.Roots.AppendCertsFromPEM(a.RootPEM)
	server := httptest.NewTLSServer(a)
	tb.Cleanup(server.Close)
	a.Directory, a.Client = server.URL+"/directory", server.Client()
	return a
}

// Point sets a domain's A record. An empty address removes it.
func (a *Authority) Point(domain, address string) {
	a.addresses.Store(dns.Fqdn(domain), net.ParseIP(address))
}

// Orders returns the number of orders that were created.
func (a *Authority) Orders() int { return int(a.orders.Load()) }

// BackdateNext makes the next certificate this old when it is issued.
func (a *Authority) BackdateNext(age time.Duration) { a.nextAge.Store(int64(age)) }

func (a *Authority) backdate(orderID string) {
	age := time.Duration(a.nextAge.Swap(0))
	if order := a.store.GetOrderByID(orderID); order != nil && age > 0 {
		order.Lock()
		defer order.Unlock()
		order.NotBefore = time.Now().Add(-age).Format(time.RFC3339)
	}
}

func (a *Authority) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	path := r.URL.Path
	if path == "/directory" {
		r = r.Clone(r.Context())
		r.URL.Path = wfe.DirectoryPath
	}
	if id, ok := strings.CutPrefix(path, "/authZ/"); ok {
		a.lastAuthz.Store(&id)
	} else if path == "/order-plz" {
		a.expireAuthorization()
	} else if id, ok := strings.CutPrefix(path, "/finalize-order/"); ok {
		a.backdate(id)
	}
	a.pebble.ServeHTTP(w, r)
	if path == "/order-plz" && w.Header().Get("Location") != "" {
		a.orders.Add(1)
	}
}

// expireAuthorization makes the next order validate again. Pebble can't be configured never to
// reuse an authorization, so it is set to always try, which keeps the tests deterministic.
func (a *Authority) expireAuthorization() {
	id := a.lastAuthz.Load()
	if id == nil {
		return
	}
	if authz := a.store.GetAuthorizationByID(*id); authz != nil {
		authz.Lock()
		defer authz.Unlock()
		authz.ExpiresDate = time.Time{}
	}
}

func (a *Authority) resolve(w dns.ResponseWriter, query *dns.Msg) {
	reply := new(dns.Msg).SetReply(query)
	for _, q := range query.Question {
		stored, _ := a.addresses.Load(q.Name)
		if ip, ok := stored.(net.IP); ok && ip != nil && q.Qtype == dns.TypeA {
			reply.Answer = append(reply.Answer, &dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: ip})
		}
	}
	_ = w.WriteMsg(reply) // Pebble reports a missing reply.
}
