package autocert

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/crypto/acme"

	"github.com/ahelme/comfyume/agent/internal/connections"
	"github.com/ahelme/comfyume/deploy/test/acmetest"
	"github.com/ahelme/comfyume/roles/gateway/certificate"
)

const (
	domain = "comfy.example.test"
	day    = 24 * time.Hour
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type memorySecrets struct {
	values connections.Values
	err    error
}

func (s *memorySecrets) Values(string) (connections.Values, bool) { return s.values, s.values != nil }

func (s *memorySecrets) Store(_ context.Context, _ string, v connections.Values) error {
	if s.err == nil {
		s.values = v
	}
	return s.err
}

// fixture has one public address, which belongs to the gateway that was started last.
type fixture struct {
	*acmetest.Authority
	t             *testing.T
	host, address string
	secrets       memorySecrets
	ahead         time.Duration // of the managers' clock
	stop          func() error
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	f := &fixture{Authority: acmetest.New(t, ln.Addr().(*net.TCPAddr).Port, 0), t: t, host: domain, address: ln.Addr().String(), stop: ln.Close}
	t.Cleanup(func() { check(t, f.stop()) })
	f.Point(domain, "127.0.0.1")
	return f
}

func (f *fixture) manager(dir string) *Manager {
	served, err := certificate.NewManaged(certificate.Config{Host: func() string { return f.host }})
	check(f.t, err)
	m, err := New(Config{
		Directory: f.Directory, Client: f.Client, Email: "me@example.test", StateDir: dir, Certificate: served,
		Secrets: &f.secrets, Ready: func() bool { return true }, Logger: slog.New(slog.DiscardHandler),
	})
	check(f.t, err)
	m.now = func() time.Time { return time.Now().Add(f.ahead) }
	return m
}

func (f *fixture) start(dir string) *Manager {
	m := f.manager(dir)
	check(f.t, f.stop())
	ln, err := net.Listen("tcp", f.address)
	check(f.t, err)
	server := &httptest.Server{Listener: m.Listen(ln), Config: &http.Server{ReadTimeout: time.Minute, ErrorLog: log.New(io.Discard, "", 0)}}
	server.Start()
	f.stop = func() error { server.Close(); return nil }
	return m
}

// settle lets a manager do all that is due, and checks the total number of orders.
func (f *fixture) settle(m *Manager, orders int) {
	f.t.Helper()
	for range 3 {
		m.step(f.t.Context())
	}
	if got := f.Orders(); got != orders {
		f.t.Fatalf("%d orders, want %d: %+v", got, orders, m.Status())
	}
}

// served returns the certificate that a browser gets and trusts.
func (f *fixture) served() *x509.Certificate {
	f.t.Helper()
	conn, err := tls.Dial("tcp", f.address, &tls.Config{ServerName: f.host, RootCAs: f.Roots})
	check(f.t, err)
	leaf := conn.ConnectionState().PeerCertificates[0]
	check(f.t, conn.Close())
	return leaf
}

func wantProblem(t *testing.T, m *Manager, valid bool, text string) {
	t.Helper()
	if s := m.Status(); s.Valid != valid || s.Pending || !strings.Contains(s.Problem, text) || text == "" && s.Problem != "" {
		t.Fatalf("got %+v, want valid=%t and %q", s, valid, text)
	}
}

func TestRenewalNeedsNoRestartAndSurvivesAFailure(t *testing.T) {
	f := newFixture(t)
	m := f.start(t.TempDir())
	f.settle(m, 1)
	first := f.served()
	f.ahead = 59 * day
	f.settle(m, 1)

	f.ahead = 61 * day
	f.Point(domain, "")
	f.settle(m, 2)
	wantProblem(t, m, true, "A and AAAA records")
	if !f.served().Equal(first) {
		t.Fatal("a failed renewal replaced the certificate")
	}

	f.ahead += 5 * time.Minute
	f.Point(domain, "127.0.0.1")
	f.settle(m, 3) // The clock is ahead of the authority's, which must not cause more orders.
	wantProblem(t, m, true, "")
	if f.served().Equal(first) {
		t.Fatal("the old certificate is still served")
	}
}

func TestRestartsAndRetriesStayWithinTheLimit(t *testing.T) {
	f, dir := newFixture(t), t.TempDir()
	f.Point(domain, "")
	f.settle(f.start(dir), 1)
	for i := 1; i < 8; i++ {
		m := f.start(dir)
		f.settle(m, min(i, 4))
		wantProblem(t, m, false, "The next attempt is at")
		m.Retry()
		f.settle(m, min(i+1, 4))
	}
	f.Point(domain, "127.0.0.1")
	f.ahead = time.Hour
	f.settle(f.start(dir), 5)
	f.served()
}

func TestAYearOfFailuresStaysWithinTheLimits(t *testing.T) {
	var s schedule
	var all []time.Time
	for now := time.Unix(0, 0); now.Before(time.Unix(0, 0).Add(365 * day)); now = s.next(false) {
		s, all = s.withAttempt(now), append(all, now)
		if n := len(all); n > 5 && now.Sub(all[n-5]) < time.Hour || n > 365+50 {
			t.Fatalf("attempt %d is at %v", n, now)
		}
	}
}

func TestRetryAfterIsObeyedAcrossRestarts(t *testing.T) {
	for _, header := range []string{"10800", time.Now().Add(3 * time.Hour).UTC().Format(http.TimeFormat)} {
		t.Run(header[:3], func(t *testing.T) {
			f, dir := newFixture(t), t.TempDir()
			var refused atomic.Bool
			front := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/order-plz" || refused.Swap(true) {
					f.ServeHTTP(w, r)
					return
				}
				w.Header().Set("Retry-After", header)
				http.Error(w, `{"type":"urn:ietf:params:acme:error:rateLimited","detail":"too many certificates"}`, http.StatusTooManyRequests)
			}))
			defer front.Close()
			f.Directory, f.Client = front.URL+"/directory", front.Client()
			f.settle(f.start(dir), 0)
			f.ahead = 2 * time.Hour
			m := f.start(dir)
			m.Retry()
			f.settle(m, 0)
			wantProblem(t, m, false, "rate limit")
			f.ahead = 3 * time.Hour
			f.settle(m, 1)
		})
	}
}

func TestAStandbyUsesTheSharedCertificateAndRenewsLater(t *testing.T) {
	f, dir := newFixture(t), t.TempDir()
	primary, standby := f.start(t.TempDir()), f.manager(dir)
	f.settle(standby, 1)
	wantProblem(t, standby, false, "didn't reach this server")
	f.settle(primary, 2)
	first := f.served()
	f.ahead = 61 * day
	f.settle(standby, 2)
	wantProblem(t, standby, true, "")

	standby = f.start(dir)
	if !f.served().Equal(first) {
		t.Fatal("the standby serves another certificate")
	}
	f.ahead = 68 * day
	f.settle(standby, 3)
	if f.served().Equal(first) {
		t.Fatal("the standby didn't renew")
	}
}

func TestACertificateIsKeptUntilItCanBeShared(t *testing.T) {
	f, dir := newFixture(t), t.TempDir()
	f.secrets.err = errors.New("no leader")
	f.settle(f.start(dir), 1)
	f.secrets.err = nil
	f.settle(f.start(dir), 1)
	check(t, os.WriteFile(filepath.Join(dir, recordFile), []byte("corrupt"), 0o600))
	f.settle(f.start(dir), 1)
	f.served()
}

func TestANewDomainGetsANewCertificate(t *testing.T) {
	f, dir := newFixture(t), t.TempDir()
	f.settle(f.start(dir), 1)
	f.host = "other.example.test"
	f.Point(f.host, "127.0.0.1")
	f.settle(f.start(dir), 2)
	f.served()
}

func TestNoOrderIsPlacedUnlessItCanBeCounted(t *testing.T) {
	f, dir := newFixture(t), t.TempDir()
	m := f.start(dir)
	check(t, os.Mkdir(filepath.Join(dir, recordFile), 0o700))
	f.settle(m, 0)
	wantProblem(t, m, false, "state folder")
}

func TestValidationErrorsAreExplained(t *testing.T) {
	for kind, want := range map[string]string{"dns": "Add an A record", "caa": "CAA record", "connection": "port 443", "tls": "proxy"} {
		err := &acme.AuthorizationError{Errors: []error{&acme.Error{ProblemType: "urn:ietf:params:acme:error:" + kind, Detail: "theirs"}}}
		if got := explain(err, time.Now()); !strings.Contains(got.Reason, want) || got.Detail != "theirs" {
			t.Errorf("%s: %+v", kind, got)
		}
	}
}
