package site

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/sitename"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/cluster/listener"
)

// Files through which the command line finds a running agent.
const (
	AddressFile = "site"  // HOST:PORT of the site while it runs
	TokenFile   = "token" // the secret that the site asks for, 0600
)

// Site is this node's own web server. It is up before anything else, so that
// a node that is still opening can be asked how far it is; what is not there
// yet is answered 503. Everything but the page's files asks for the token: other
// people may have an account on this machine. On the machine itself /healthz and
// /metrics do not, and name nobody.
type Site struct {
	Ln       *listener.Listener
	names    sitename.Names
	Token    string
	Tabs     *Tabs
	Began    time.Time
	opened   atomic.Pointer[http.Handler] // set by open
	Health   atomic.Pointer[life.Health]
	Login    atomic.Pointer[string] // the link that a person has to open first
	slowJoin atomic.Bool            // joining the tailnet is taking unusually long
	delay    atomic.Pointer[func(ctx context.Context, path string)]
	log      *slog.Logger
}

// DelayRequests makes each authorised API request call wait before it is handled.
func (s *Site) DelayRequests(wait func(ctx context.Context, path string)) { s.delay.Store(&wait) }

// AskToLogIn shows the link by which a person lets this machine into the
// tailnet; "" takes it away.
func (s *Site) AskToLogIn(url string) {
	s.Login.Store(&url)
	if url != "" {
		s.log.Warn("this machine has not joined the tailnet yet; open the link and sign in to Tailscale", "link", url)
	}
}

const waitingForControl = "this machine is waiting for the tailnet's control server, which is not responding"

// ReportSlowJoin explains a start that is held up by the tailnet, unless a sign-in link already does.
func (s *Site) ReportSlowJoin() {
	if url := s.Login.Load(); url == nil {
		s.slowJoin.Store(true)
		s.log.Warn(waitingForControl)
	}
}

// Joined clears the sign-in link and any report of a slow join.
func (s *Site) Joined() {
	s.AskToLogIn("")
	s.slowJoin.Store(false)
}

// New listens; answers begin with run.
func New(cfg *config.Config, names sitename.Names) (*Site, error) {
	token, err := siteToken(filepath.Join(cfg.StateDir, TokenFile))
	if err != nil {
		return nil, err
	}
	ln, err := listenSite(cfg)
	if err != nil {
		return nil, err
	}
	return &Site{Ln: ln, names: names, Token: token, Tabs: NewTabs(), Began: time.Now(), log: cfg.Logger.With("component", "site")}, nil
}

// siteTries is how many ports above the default are tried.
const siteTries = 100

func listenSite(cfg *config.Config) (*listener.Listener, error) {
	if cfg.SiteListener != nil {
		return listener.New(cfg.SiteListener, listener.Usual()), nil
	}
	addr := cfg.SiteListen
	if addr == "" {
		addr = config.DefaultSite
	}
	host, portText, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, cluster.Errorf(cluster.Invalid, "--site-listen=%s: use HOST:PORT", addr)
	}
	first, err := strconv.Atoi(portText)
	if err != nil {
		return nil, cluster.Errorf(cluster.Invalid, "--site-listen=%s: the port must be a number", addr)
	}
	for port := first; ; port++ {
		ln, err := listener.Open(cfg.Logger, "site-listen", net.JoinHostPort(host, strconv.Itoa(port)), listener.Usual())
		if err == nil || cfg.SiteFixed || first == 0 || port >= first+siteTries || cluster.CodeOf(err) != cluster.Conflict {
			return ln, err
		}
	}
}

// siteToken reads the token, or makes it once.
func siteToken(path string) (string, error) {
	b, err := os.ReadFile(path)
	if t := strings.TrimSpace(string(b)); err == nil && len(t) >= 32 {
		return t, nil
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("could not read the dashboard token: %w", err)
	}
	raw := make([]byte, 24)
	if _, err := rand.Read(raw); err != nil {
		return "", fmt.Errorf("could not generate the dashboard token: %w", err)
	}
	t := hex.EncodeToString(raw)
	return t, folder.Write(path, []byte(t+"\n"))
}

// Open puts the handler of everything in place.
func (s *Site) Open(h http.Handler, health *life.Health) {
	s.Health.Store(health)
	s.opened.Store(&h)
}

// Run serves until ctx ends. Open feeds are cut: pages connect again.
func (s *Site) Run(ctx context.Context) error {
	base, cut := context.WithCancel(context.Background())
	defer cut()
	srv := &http.Server{
		Handler: Named(s.names, s.Serve), ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute,
		BaseContext: func(net.Listener) context.Context { return base },
	}
	served := make(chan error, 1) // one send
	go func() { served <- s.Ln.Serve(srv) }()
	select {
	case err := <-served:
		return fmt.Errorf("the dashboard's web server failed: %w", err)
	case <-ctx.Done():
	}
	cut()
	end, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	err := srv.Shutdown(end)
	if errors.Is(err, context.DeadlineExceeded) {
		err = srv.Close()
	}
	<-served
	return err
}

// Names are those under which the sites of this node are answered; the gateway
// adds the certificate's, the site on the tailnet its name there.
func Names(cfg *config.Config) sitename.Names {
	machine, err := os.Hostname()
	if err != nil {
		cfg.Logger.Warn("could not get this machine's hostname; the dashboard and workshop will not be reachable by hostname", "err", err)
	}
	more := cfg.WebNames
	if cfg.Domain != "" { // also when the page has set another: who has one open there goes on
		more = append(slices.Clone(more), cfg.Domain)
	}
	return sitename.Names{More: more, Machine: machine}
}

// Named answers under a site's own names alone.
func Named(names sitename.Names, next http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := names.Check("", append(r.Header.Values("X-Forwarded-Host"), r.Host)...); err != nil {
			http.Error(w, cluster.MessageOf(err), cluster.CodeOf(err).Status())
			return
		}
		next(w, r)
	})
}

// Serve answers one request: health and tabs itself, the rest once the node is open.
func (s *Site) Serve(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/healthz" {
		s.healthz(w, r)
		return
	}
	if r.URL.Path == "/metrics" && !s.watches(r) {
		Refuse(w, errNoToken)
		return
	}
	if r.URL.Path == "/api/tab" {
		s.tab(w, r)
		return
	}
	if strings.HasPrefix(r.URL.Path, "/api/") {
		if !s.knows(bearer(r)) {
			Refuse(w, errNoToken)
			return
		}
		r = r.WithContext(cluster.ActedBy(r.Context(), Actor(r)))
		if wait := s.delay.Load(); wait != nil {
			(*wait)(r.Context(), r.URL.Path)
		}
	}
	h := s.opened.Load()
	if h == nil {
		var reason error = life.ErrOpening
		if s.watches(r) { // The details can include the tailnet's sign-in link.
			reason = s.opening()
		}
		Refuse(w, reason)
		return
	}
	(*h).ServeHTTP(w, r)
}

// knows reports whether a text is the token, or what a tab shows in its place.
func (s *Site) knows(given string) bool { return s.IsToken(given) || s.Tabs.holds(given) }

// IsToken reports whether a text is the node's token.
func (s *Site) IsToken(given string) bool {
	return subtle.ConstantTimeCompare([]byte(given), []byte(s.Token)) == 1
}

// opening is why there is nothing to see yet.
func (s *Site) opening() error {
	if url := s.Login.Load(); url != nil && *url != "" {
		return cluster.Errorf(cluster.Unavailable, "this machine has not joined the tailnet yet; open %s and sign in to Tailscale", *url)
	}
	if s.slowJoin.Load() {
		return cluster.Errorf(cluster.Unavailable, "%s. %s", waitingForControl, cure.ReachTailnet.Say())
	}
	return life.ErrOpening
}

func (s *Site) healthz(w http.ResponseWriter, r *http.Request) {
	status, body := 0, []byte(nil)
	if h := s.Health.Load(); h != nil {
		status, body = h.Answer(s.watches(r))
	} else {
		now := life.Opening(s.Began)
		if url := s.Login.Load(); url != nil && *url != "" {
			now.Checks = []life.Checked{{Name: life.TailnetCheck, Age: -1, Detail: "this machine has not joined the tailnet yet", Cure: cure.LogIn.Say(*url), Waiting: life.WaitingForSignIn}}
		} else if s.slowJoin.Load() {
			now.Checks = []life.Checked{{Name: life.TailnetCheck, Age: -1, Detail: waitingForControl, Cure: cure.ReachTailnet.Say()}}
		}
		status, body = now.Answer(s.watches(r))
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_, _ = w.Write(body) // a reader that went away is not our failure
}

// watches reports whether a request may look into this node: it comes from the
// machine itself and through no proxy, or brings the token.
func (s *Site) watches(r *http.Request) bool {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err == nil && from.Addr().Unmap().IsLoopback() && r.Header.Get("X-Forwarded-For") == "" && r.Header.Get("Forwarded") == "" {
		return true
	}
	return s.knows(bearer(r))
}

// NotFound is what people's part of the network site says to strangers.
func NotFound() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		Refuse(w, cluster.Errorf(cluster.Forbidden, "this page is for the instructor only; sign in at the workshop's web address, or have your tailnet login added to --admin-login"))
	})
}

// InWords is what this node is doing, in one line.
func (s *Site) InWords() (ready bool, say string) {
	h := s.Health.Load()
	if h == nil {
		return false, oneLine(life.Sentence(s.opening()))
	}
	r := h.Report()
	if i := slices.IndexFunc(r.Checks, func(c life.Checked) bool { return c.Name == life.TailnetCheck && !c.OK }); i >= 0 {
		if r.Ready {
			return true, life.OffTailnet.Line(r.Checks[i].Detail)
		}
		return false, life.NotReady.Line(r.Checks[i].Detail)
	}
	if r.Ready {
		if len(r.Degraded) > 0 {
			return true, "ready, with warnings (see /healthz): " + strings.Join(r.Degraded, ", ")
		}
		return true, "ready"
	}
	for _, c := range r.Checks {
		if !c.OK && c.Required {
			return false, life.NotReady.Line(c.Name + ": " + c.Detail)
		}
	}
	return false, string(life.NotReady)
}

func oneLine(s string) string { return strings.Join(strings.Fields(s), " ") }

// Alive asks the site as anybody would, over its port, and whether the checks
// without which the node can do nothing still come back. What they say does not
// matter: a node without a leader is alive.
func (s *Site) Alive(ctx context.Context) error {
	host, port, err := net.SplitHostPort(s.Ln.Addr().String())
	if err != nil {
		return err
	}
	if ip := net.ParseIP(host); ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+net.JoinHostPort(host, port)+"/healthz", http.NoBody)
	if err != nil {
		return err
	}
	asks := &http.Transport{DisableKeepAlives: true}
	resp, err := (&http.Client{Transport: asks}).Do(r)
	if err != nil {
		return fmt.Errorf("could not query the local health endpoint: %w", err)
	}
	if err := resp.Body.Close(); err != nil {
		return fmt.Errorf("could not query the local health endpoint: %w", err)
	}
	if h := s.Health.Load(); h != nil {
		return h.Stuck()
	}
	return nil
}
