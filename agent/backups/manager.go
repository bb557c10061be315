package backups

import (
	"cmp"
	"context"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/connections"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/roles/backup"
)

const (
	reconcileEvery = 2 * time.Second
	// takeoverDelay is how long a server waits to hear that another is writing to a new target.
	takeoverDelay = 15 * time.Second
	// A server that isn't known to share the target asks it again after lookAgain.
	lookAgain   = 30 * time.Second
	lookTimeout = 10 * time.Second
)

// Manager runs a server's backups. The targets are those of --backup-to, or else the one on the
// Connections page, once its recovery kit has been downloaded.
//
// Every storage server that can reach the page's target reads from it. The server that created the
// kit writes the backups, and another takes over while it is offline.
type Manager struct {
	cfg         *config.Config
	connections *connections.Service
	current     atomic.Pointer[session] // nil before Start, and on a server that stores no files
	host        Host

	// Only Run uses these.
	seen      setup
	seenAt    time.Time
	reachable bool
	lookedAt  time.Time

	wake        chan chan struct{} // Run closes each channel when it has applied the stored settings
	creatingKit sync.Mutex

	backingUp, drilling task
}

// Host connects a Manager to the rest of its server.
type Host struct {
	Name     string
	ID       cluster.NodeID
	Workshop Workshop
	// Passive reports that this server must leave backups to the others. It may be nil.
	Passive func() bool
	// Writers returns the other online servers that write backups to a target.
	Writers func(place string) []cluster.NodeID
	// Use receives the current backups, or nil if there is no target.
	Use func(*Backups)
	// Archive archives courses until ctx ends. It runs while this server writes backups.
	Archive func(ctx context.Context, b *Backups)
}

// setup is the page's target as this server uses it. The zero value means that it uses none.
type setup struct {
	spec    string
	keys    backup.Keys
	lock    string
	standby bool
}

// session is the work that runs under one setup.
type session struct {
	setup setup
	*Backups
	tasks    chan func(context.Context)
	stopping chan struct{} // closed by run when it accepts no more tasks
}

// NewManager registers the backups connection. Nothing runs until Start and Run are called.
func NewManager(cfg *config.Config, c *connections.Service) *Manager {
	m := &Manager{cfg: cfg, connections: c, wake: make(chan chan struct{})}
	c.Register(m.kind())
	return m
}

// Start opens the targets of --backup-to. It is only called on a server that stores files.
func (m *Manager) Start(h Host) error {
	m.host = h
	b, err := New(m.cfg, h.Name, h.ID, h.Workshop)
	if err == nil {
		m.use(setup{}, b)
	}
	return err
}

// Current returns this server's backups, or nil if it has no target.
func (m *Manager) Current() *Backups {
	if s := m.current.Load(); s != nil && len(s.places) > 0 {
		return s.Backups
	}
	return nil
}

func (m *Manager) use(s setup, b *Backups) {
	m.current.Store(&session{setup: s, Backups: b, tasks: make(chan func(context.Context)), stopping: make(chan struct{})})
	m.host.Use(m.Current())
}

// Run follows the connection until ctx ends.
func (m *Manager) Run(ctx context.Context) error {
	stop := m.launch(ctx)
	defer func() { stop() }()
	var waiting chan struct{}
	for {
		changed := m.connections.Changed()
		if want, target := m.wanted(ctx); want != m.current.Load().setup && ctx.Err() == nil {
			if b, err := m.open(want, target); err != nil {
				logger(m.cfg).Error("could not apply the backup settings; will retry", "err", err)
			} else {
				stop()
				m.backingUp.forgetSuccess()
				m.drilling.forgetSuccess()
				m.use(want, b)
				stop = m.launch(ctx)
			}
		}
		if waiting != nil {
			close(waiting)
			waiting = nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case waiting = <-m.wake:
		case <-time.After(reconcileEvery):
		}
	}
}

// applied returns once this server uses the settings that were committed before the call.
func (m *Manager) applied(ctx context.Context) {
	if m.host.Workshop.Newest(ctx) != nil {
		return // Run applies them when they arrive.
	}
	done := make(chan struct{})
	select {
	case m.wake <- done:
		<-done
	case <-ctx.Done():
	}
}

// wanted returns the setup that the stored settings call for.
func (m *Manager) wanted(ctx context.Context) (setup, backup.Target) {
	target, keys, ok := m.storedTarget()
	kit := m.storedKit()
	if !ok || kit.lock == "" {
		return setup{}, target
	}
	want := setup{spec: target.Spec, keys: keys, lock: kit.lock}
	if want != m.seen {
		m.seen, m.seenAt, m.lookedAt = want, time.Now(), time.Time{}
		m.reachable = kit.spec == target.Spec && (target.Bucket() || kit.server == m.host.ID)
	}
	if !m.reachable && time.Since(m.lookedAt) >= lookAgain { // It may be a shared folder, or a copy of the bucket.
		m.reachable, m.lookedAt = m.lockOf(ctx, target) == kit.lock, time.Now()
	}
	if !m.reachable {
		return setup{}, target
	}
	if kit.server != m.host.ID {
		want.standby = time.Since(m.seenAt) < takeoverDelay
		for _, id := range m.host.Writers(target.String()) {
			want.standby = want.standby || id == kit.server || id < m.host.ID
		}
	}
	want.standby = want.standby || m.host.Passive != nil && m.host.Passive()
	return want, target
}

// lockOf returns the public key that a target encrypts for, or "" if it can't be read.
func (m *Manager) lockOf(ctx context.Context, t backup.Target) string {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	v, err := backup.New(backup.Config{Target: t, Logger: logger(m.cfg)})
	if err != nil {
		return ""
	}
	lock, _ := v.Lock(ctx) // An error leaves it empty.
	return lock
}

func (m *Manager) open(s setup, target backup.Target) (*Backups, error) {
	if s.spec == "" {
		return New(m.cfg, m.host.Name, m.host.ID, m.host.Workshop)
	}
	if known, _ := readOwn(m.cfg.StateDir, lockFile); known != s.lock { // An unreadable file is replaced.
		if err := folder.Write(filepath.Join(m.cfg.StateDir, lockFile), []byte(s.lock+"\n")); err != nil {
			return nil, err
		}
	}
	b, err := m.backupsFor(target, s.keys)
	if err == nil {
		b.standby, b.kitMade = s.standby, m.storedKit().made
	}
	return b, err
}

// configFor returns this server's settings with the page's target.
func (m *Manager) configFor(target backup.Target, keys backup.Keys) *config.Config {
	cfg := *m.cfg
	cfg.BackupTo, cfg.KeepKeys = []backup.Target{target}, keys
	cfg.BackupEvery = max(time.Second, cmp.Or(cfg.BackupEvery, 5*time.Minute)) // It is only validated with --backup-to.
	return &cfg
}

func (m *Manager) backupsFor(target backup.Target, keys backup.Keys) (*Backups, error) {
	b, err := New(m.configFor(target, keys), m.host.Name, m.host.ID, m.host.Workshop)
	if err == nil {
		b.manager = m
	}
	return b, err
}

// launch starts the current session, and returns a function that stops it and waits.
func (m *Manager) launch(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	s := m.current.Load()
	var wg sync.WaitGroup
	wg.Go(func() { s.run(ctx, m.host) })
	return func() {
		cancel()
		wg.Wait()
	}
}

func (s *session) run(ctx context.Context, h Host) {
	var wg sync.WaitGroup
	defer wg.Wait()
	defer close(s.stopping)
	wg.Go(func() { _ = s.WatchOffloaded(ctx) }) // Like Run, it only returns nil, when ctx ends.
	if s.manager != nil {
		wg.Go(func() { s.followOthers(ctx) })
	}
	if len(s.places) > 0 && !s.Standby() {
		wg.Go(func() { _ = s.Run(ctx) })
		wg.Go(func() { h.Archive(ctx, s.Backups) })
	}
	for {
		select {
		case <-ctx.Done():
			return
		case task := <-s.tasks:
			wg.Go(func() { task(ctx) })
		}
	}
}

// Standby reports whether another server writes the backups to this target.
func (b *Backups) Standby() bool { return b.standby }

// followOthers reads the results of drills that other servers ran, and on standby their backups too.
func (b *Backups) followOthers(ctx context.Context) {
	for p := b.places[0]; ; {
		if b.standby {
			b.look(ctx, p)
			b.covered(p, time.Now())
		} else if d, err := p.vault.LastDrill(ctx); err == nil {
			p.mu.Lock()
			if p.drill == nil || d.Made.After(p.drill.Made) {
				p.drill = d
			}
			p.mu.Unlock()
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(b.cfg.BackupEvery):
		}
	}
}

// firstTurn waits as needed, and returns the time until the first backup. A target from the page
// gets one immediately, because the instructor is waiting for it.
func (b *Backups) firstTurn(ctx context.Context) time.Duration {
	if b.manager == nil {
		return min(b.cfg.BackupEvery, time.Minute)
	}
	for b.core.Newest(ctx) != nil && ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
	return 0
}

// Checks returns the health checks of whichever backups are current. It must be called after Start.
func (m *Manager) Checks() []life.Check {
	made, offloaded := Check(nil), OffloadedCheck(nil)
	made.When = func() bool { s := m.current.Load(); return len(s.places) > 0 && !s.Standby() }
	made.Do = func(ctx context.Context) (string, error) { return Check(m.current.Load().Backups).Do(ctx) }
	offloaded.Do = func(ctx context.Context) (string, error) { return OffloadedCheck(m.current.Load().Backups).Do(ctx) }
	return []life.Check{made, offloaded}
}

// Vaults returns the workshop's targets, even before this server has started to use them.
func (m *Manager) Vaults() (vaults []*backup.Vault) {
	if b := m.Current(); b != nil {
		for _, p := range b.places {
			vaults = append(vaults, p.vault)
		}
		return vaults
	}
	targets := m.cfg.BackupTo
	if target, _, ok := m.storedTarget(); ok {
		targets = []backup.Target{target}
	}
	for _, t := range targets {
		if v, err := backup.New(backup.Config{Target: t, Logger: logger(m.cfg)}); err == nil { // Run reports an invalid target.
			vaults = append(vaults, v)
		}
	}
	return vaults
}
