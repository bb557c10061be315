// Package autocert gets and renews the gateway's certificate from an ACME authority.
//
// Each gateway has its own account and retry schedule, so ordering needs no coordination: only the
// gateway that the domain points to can succeed. It shares the result as a saved secret.
package autocert

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/ahelme/comfyume/agent/internal/connections"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/certificate"
)

// SecretName names the saved secret that holds the certificate and its key.
const SecretName = "certificate"

const (
	pollInterval = time.Second
	shareTimeout = 10 * time.Second
)

// Secrets is the store that servers share.
type Secrets interface {
	Values(name string) (connections.Values, bool)
	Store(ctx context.Context, name string, v connections.Values) error
}

// Config configures a Manager.
type Config struct {
	Directory, Email string
	StateDir         string
	Certificate      *certificate.File // from certificate.NewManaged; its host is the domain
	Secrets          Secrets
	Ready            func() bool  // reports whether Secrets is up to date and the gateway is serving
	Client           *http.Client // nil uses the default
	Logger           *slog.Logger
}

// Manager keeps a certificate current. Its methods are safe for concurrent use.
type Manager struct {
	cfg       Config
	log       *slog.Logger
	now       func() time.Time
	challenge atomic.Pointer[tls.Certificate]

	shareWarning rate.Sometimes

	// Only Run's goroutine changes record and pair, so it reads them without the lock.
	mu       sync.Mutex
	record   record
	pair     *tls.Certificate // record.PEM, parsed; nil if there is none
	ordering bool
	retry    bool // Retry was called since the last attempt
}

// New starts serving the certificate in the state folder, if there is one.
func New(cfg Config) (*Manager, error) {
	saved, err := readRecord(cfg.StateDir)
	if err != nil {
		return nil, err
	}
	m := &Manager{cfg: cfg, log: cfg.Logger.With("component", "certificate"), now: time.Now, record: saved, pair: parsePair(saved.PEM)}
	m.shareWarning.Interval = time.Hour
	if m.pair != nil {
		cfg.Certificate.Replace(m.pair)
	}
	return m, nil
}

// Run orders, renews and shares the certificate until ctx ends.
func (m *Manager) Run(ctx context.Context) error {
	for {
		m.step(ctx)
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(pollInterval):
		}
	}
}

func (m *Manager) step(ctx context.Context) {
	ready := m.cfg.Ready() // before the secret is read
	shared, _ := m.cfg.Secrets.Values(SecretName)
	if shared["pem"] != m.record.PEM {
		theirs := parsePair(shared["pem"])
		switch {
		case m.suits(theirs, shared["directory"]) && (!m.suits(m.pair, m.record.Directory) || newer(theirs, m.pair)):
			m.install(shared["pem"], theirs, false)
		case ready && newer(m.pair, theirs):
			m.share(ctx)
		}
	}
	if ready && m.beginAttempt() {
		m.attempt(ctx)
	}
}

// suits reports whether a certificate is for the domain and from the configured authority.
func (m *Manager) suits(pair *tls.Certificate, directory string) bool {
	return pair != nil && directory == m.cfg.Directory && pair.Leaf.VerifyHostname(m.cfg.Certificate.Host()) == nil
}

func newer(a, b *tls.Certificate) bool {
	return a != nil && (b == nil || a.Leaf.NotBefore.After(b.Leaf.NotBefore))
}

func lifetime(pair *tls.Certificate) time.Duration {
	return pair.Leaf.NotAfter.Sub(pair.Leaf.NotBefore)
}

func (m *Manager) share(ctx context.Context) {
	ctx, cancel := context.WithTimeout(cluster.ActedBy(ctx, "the workshop"), shareTimeout)
	defer cancel()
	if err := m.cfg.Secrets.Store(ctx, SecretName, connections.Values{"pem": m.record.PEM, "directory": m.record.Directory}); err != nil {
		m.shareWarning.Do(func() { m.log.Warn("could not share the certificate with the other servers; retrying", "err", err) })
	}
}

// needsOrder reports whether the certificate is missing or due for renewal. The gateway that
// ordered it goes first, because the domain probably still points there.
func (m *Manager) needsOrder() bool {
	if !m.suits(m.pair, m.record.Directory) {
		return true
	}
	margin := lifetime(m.pair) / 4
	if m.record.OrderedHere {
		margin = lifetime(m.pair) / 3
	}
	return m.pair.Leaf.NotAfter.Sub(m.now()) <= margin
}

// schedule returns the schedule that applies to the current settings.
func (m *Manager) schedule() schedule {
	return m.record.Schedule.forSubject(m.cfg.Directory+" "+m.cfg.Certificate.Host(), m.now())
}

// beginAttempt counts an attempt if one is due.
func (m *Manager) beginAttempt() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.schedule()
	if !m.needsOrder() || m.now().Before(s.next(m.retry)) {
		return false
	}
	m.record.Schedule, m.ordering, m.retry = s.withAttempt(m.now()), true, false
	return true
}

func (m *Manager) attempt(ctx context.Context) {
	domain := m.cfg.Certificate.Host()
	// Saving first makes an attempt count even if the agent crashes during it.
	if err := m.record.write(m.cfg.StateDir); err != nil {
		m.fail(failure{Reason: "The state folder can't be written to.", Detail: err.Error()})
		return
	}
	text, err := m.order(ctx, domain)
	switch pair := parsePair(text); {
	case err != nil && ctx.Err() != nil:
		m.fail(failure{Reason: "The last attempt was interrupted."})
	case err != nil:
		m.fail(explain(err, m.now()))
	case !m.suits(pair, m.cfg.Directory):
		m.fail(failure{Reason: "The certificate authority sent an unusable certificate."})
	default:
		m.install(text, pair, true)
	}
}

func (m *Manager) fail(f failure) {
	m.log.Warn("could not get a certificate", "reason", f.Reason, "err", f.Detail)
	m.finish(func(r *record) { r.Schedule.Failure, r.Schedule.HoldUntil = f, f.retryAfter })
}

func (m *Manager) install(text string, pair *tls.Certificate, orderedHere bool) {
	m.log.Info("serving a new certificate", "until", pair.Leaf.NotAfter.UTC().Format(time.DateOnly))
	m.finish(func(r *record) {
		m.cfg.Certificate.Replace(pair)
		m.pair, r.PEM, r.Directory, r.OrderedHere = pair, text, m.cfg.Directory, orderedHere
		r.Schedule.Failures, r.Schedule.Failure = 0, failure{}
		if orderedHere { // With a wrong clock, every new certificate could seem due for renewal.
			r.Schedule.HoldUntil = m.now().Add(lifetime(pair) / 3)
		}
	})
}

// finish ends any attempt, and saves a change to the record.
func (m *Manager) finish(change func(*record)) {
	m.mu.Lock()
	change(&m.record)
	m.ordering, m.retry = false, false
	m.mu.Unlock()
	if err := m.record.write(m.cfg.StateDir); err != nil {
		m.log.Warn("could not save the certificate's state", "err", err)
	}
}

// Retry repeats a failed order as soon as the authority's limits allow.
func (m *Manager) Retry() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.retry = true
}

// Status describes the certificate and its latest order.
type Status struct {
	Valid   bool   `json:"valid"`             // it is current and matches the domain
	Pending bool   `json:"pending"`           // an order is in progress or about to start
	Problem string `json:"problem,omitempty"` // why it isn't valid, or wasn't renewed
}

// Status returns the current state without waiting for an order.
func (m *Manager) Status() Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	s, needed, domain := m.schedule(), m.needsOrder(), m.cfg.Certificate.Host()
	wait := s.next(m.retry).Sub(m.now())
	out := Status{Valid: m.cfg.Certificate.Valid() == nil, Pending: m.ordering || needed && wait <= 0}
	next := "Trying now."
	if !out.Pending {
		next = "The next attempt is at " + s.next(m.retry).UTC().Format("15:04 UTC on 2 January") + "."
	}
	switch {
	case needed && s.Failure.Reason != "":
		out.Problem = fmt.Sprintf("could not get a certificate for %s. %s %s", domain, s.Failure.Reason, next)
		if s.Failure.Detail != "" {
			out.Problem += " Details: " + cluster.Plain(s.Failure.Detail, maxDetail)
		}
	case out.Valid:
	case out.Pending || s.Failures > 0 || m.pair == nil:
		out.Problem = fmt.Sprintf("there is no valid certificate for %s yet. %s", domain, next)
	default:
		out.Problem = "the new certificate's dates don't match this machine's clock: check the clock"
	}
	return out
}
