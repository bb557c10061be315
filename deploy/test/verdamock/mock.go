// Package verdamock simulates one account at the GPU provider Verda: instances, volumes, startup
// scripts, container deployments and the bill. It follows Verda's SDKs (Python 1.25.0, Go 1.4.3) and
// what others report of the API, and shares no code with the agent's client. It has never been
// compared with Verda itself.
//
// A Mock starts no goroutine or timer of its own. Each call first replays everything that was due
// since the last one, so it also works under testing/synctest, as an http.RoundTripper.
package verdamock

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"time"
)

// The credentials that a Mock accepts, and its address when it is used as an http.RoundTripper.
const (
	ClientID     = "mock-client-id"
	ClientSecret = "mock-client-secret"
	URL          = "http://verda.invalid/v1"
)

// Config describes the account. Hooks run in order and without the Mock's lock, so they may call it.
type Config struct {
	Seed      uint64        // of the faults
	Currency  string        // "eur" (the default) or "usd"
	Balance   float64       // prepaid; 0 means one million
	BootTime  time.Duration // from the order to "running"; 0 means two minutes
	StopTime  time.Duration // if set, replaces both the scale-down delay and the grace period of replicas
	TokenLife time.Duration // 0 means one hour
	PageSize  int           // of a list that was requested without one; 0 means the whole list
	NoSSHKey  bool          // the account starts without a key

	IgnoreExistingVolumes bool // an order's shared volume is not attached until PUT /volumes asks for it
	AttachReplaces        bool // attaching with PUT /volumes drops the volume's other instances
	MaxDeployments        int  // including the owner's; 0 means no limit

	ScalingLag time.Duration // before a scaling change shows in reads; Verda's CLI reports 5 to 20 seconds

	// DiskLag is how long a permanently deleted volume is still listed as "detached"; users' logs show 20 to 40 seconds.
	// It then answers by its ID as "deleted". Verda's answer to deleting it again is unknown, so that is refused.
	DiskLag time.Duration

	DeleteTime time.Duration // if set, deleting a deployment times out, and it is "terminating" for this long

	// Outcome decides each valid order that is in stock and affordable: "" or one of Unavailable,
	// OverQuota, VolumeRefused, LateNoCapacity and LateFailure. It must not call the Mock.
	Outcome func(Order) string
	// ReplicaOutcome decides each new replica. With a status, the replica never starts or reaches
	// OnReplica, and it goes as soon as it is not wanted. It is listed and billed unless the status is
	// "quota_reached". The lines of log are added to the system log, except that those starting with Printed
	// are the container's own output. It must not call the Mock.
	ReplicaOutcome func(deployment, compute string) (status, log string)

	OnBoot    func(Instance) // the instance is running and executes its Script
	OnEnd     func(Instance) // the instance was deleted or reclaimed, whether or not it had booted
	OnReplica func(deployment string, r Replica)
	Work      WorkFunc // nil holds each request until its replica ends or it expires
}

// Mock is safe for concurrent use.
type Mock struct {
	cfg Config
	mux *http.ServeMux

	mu       sync.Mutex
	now      time.Time // everything up to here has been simulated
	base     string    // scheme and host
	serial   int
	hooks    []func()
	inHooks  bool
	random   *rand.Rand
	faults   Faults
	injected map[string][]Fault
	calls    map[string]int
	window   rateWindow
	tokens   map[string]time.Time // expiry by access token
	refresh  string

	funds       float64
	bill        Bill
	soldOut     map[stockKey]bool
	prices      map[priceKey]float64 // in dollars, where SetPrice has changed them
	failBoots   []string
	images      []string    // nil means Verda's current ones
	instances   []*instance // all that ever existed
	active      []*instance // those that are still listed
	byID        map[string]*instance
	volumes     []*volume // including the trash
	purged      []*volume // permanently deleted, with DiskLag
	scripts     []document
	keys        []document
	deployments []*deployment
	secrets     map[string]string
	violations  []string
}

// New returns an account with one SSH key, no instances and everything in stock.
func New(cfg Config) *Mock {
	cfg.Currency = cmp.Or(cfg.Currency, "eur")
	cfg.BootTime = cmp.Or(cfg.BootTime, 2*time.Minute)
	cfg.TokenLife = cmp.Or(cfg.TokenLife, time.Hour)
	m := &Mock{
		cfg: cfg, mux: http.NewServeMux(), now: time.Now(), base: "http://verda.invalid",
		random: rand.New(rand.NewPCG(cfg.Seed, 1)), funds: cmp.Or(cfg.Balance, 1e6),
		injected: map[string][]Fault{}, calls: map[string]int{}, tokens: map[string]time.Time{},
		soldOut: map[stockKey]bool{}, prices: map[priceKey]float64{}, byID: map[string]*instance{}, secrets: map[string]string{},
	}
	if !cfg.NoSSHKey {
		m.keys = []document{{id: m.newID(), name: "owner", text: "ssh-ed25519 AAAA owner", created: m.now, foreign: true}}
	}
	m.routes()
	return m
}

// Serve listens on a loopback port until the test ends, and returns the API's address. It also calls
// Advance regularly, so that hooks run without a request.
func (m *Mock) Serve(t interface{ Cleanup(func()) }) string {
	server := httptest.NewServer(m)
	m.do(func() { m.base = server.URL })
	stop := make(chan struct{}) // closed by the cleanup
	var ticker sync.WaitGroup
	ticker.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(100 * time.Millisecond):
				m.Advance()
			}
		}
	})
	t.Cleanup(func() {
		close(stop)
		ticker.Wait()
		server.CloseClientConnections()
		server.Close()
	})
	return server.URL + "/v1"
}

// Advance simulates everything that is due and runs the resulting hooks.
func (m *Mock) Advance() { m.do(func() {}) }

// do runs f under the lock at the current time, and then the hooks that have become due.
func (m *Mock) do(f func()) {
	m.mu.Lock()
	m.advance(time.Now())
	f()
	if m.inHooks { // another call is running them, and will also run ours
		m.mu.Unlock()
		return
	}
	m.inHooks = true
	for len(m.hooks) > 0 {
		hook := m.hooks[0]
		m.hooks = m.hooks[1:]
		m.mu.Unlock()
		hook()
		m.mu.Lock()
	}
	m.inHooks = false
	m.mu.Unlock()
}

// advance steps from event to event, because each one can change the hourly rate.
func (m *Mock) advance(to time.Time) {
	for m.now.Before(to) {
		next := to
		consider := func(t time.Time) {
			if t.After(m.now) && t.Before(next) {
				next = t
			}
		}
		for _, in := range m.active {
			consider(in.due)
		}
		for _, d := range m.deployments {
			d.events(consider)
		}
		rate := m.rate()
		if left := m.funds - m.bill.Total(); left > 0 && left < rate.Total()*next.Sub(m.now).Hours() {
			consider(m.now.Add(time.Duration(left/rate.Total()*float64(time.Hour)) + time.Millisecond))
		}
		m.bill.add(rate, next.Sub(m.now).Hours())
		m.now = next
		m.settle()
	}
}

// settle applies every state change that is due now.
func (m *Mock) settle() {
	if m.bill.Total() >= m.funds {
		m.runOutOfFunds()
	}
	for _, in := range m.active {
		m.progress(in)
	}
	m.active = slices.DeleteFunc(m.active, func(in *instance) bool { return in.Status == "discontinued" })
	m.volumes = slices.DeleteFunc(m.volumes, func(v *volume) bool { return v.inTrash() && m.now.Sub(v.trashed) >= trashLife })
	for _, d := range slices.Clone(m.deployments) {
		m.scale(d)
		if !d.goneAt.IsZero() && !d.goneAt.After(m.now) {
			m.removeDeployment(d)
		}
	}
}

func (m *Mock) newID() string {
	m.serial++
	return fmt.Sprintf("00000000-0000-4000-8000-%012d", m.serial)
}

func (m *Mock) violate(format string, args ...any) {
	m.violations = append(m.violations, fmt.Sprintf(format, args...))
}

// Violations lists every attempt to change a foreign instance, volume or key, to delete or detach
// a shared volume, or to send instance_ids. The Mock carries such requests out, as Verda would.
func (m *Mock) Violations() (out []string) {
	m.do(func() { out = slices.Clone(m.violations) })
	return out
}

// Leftovers lists everything that was created through the API, or adopted, and still exists.
func (m *Mock) Leftovers() (out []string) {
	m.do(func() {
		for _, in := range m.active {
			if !in.Foreign && in.Ended.IsZero() {
				out = append(out, "instance "+in.Hostname)
			}
		}
		for _, v := range m.volumes {
			if !v.foreign && !v.shared() {
				out = append(out, fmt.Sprintf("volume %s (%s)", v.name, v.status()))
			}
		}
		for _, s := range m.scripts {
			out = append(out, "script "+s.name)
		}
		for _, k := range m.keys {
			if !k.foreign {
				out = append(out, "SSH key "+k.name)
			}
		}
		for _, d := range m.deployments {
			for _, r := range d.replicas {
				out = append(out, "replica "+r.ID+" of "+d.Name)
			}
		}
	})
	return out
}
