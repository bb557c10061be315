package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ahelme/comfyume/agent/accounts"
	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/dashboard"
	"github.com/ahelme/comfyume/agent/doctor"
	"github.com/ahelme/comfyume/agent/gpus"
	"github.com/ahelme/comfyume/agent/gpus/serverless"
	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/internal/autocert"
	"github.com/ahelme/comfyume/agent/internal/connections"
	"github.com/ahelme/comfyume/agent/internal/diagnostics"
	"github.com/ahelme/comfyume/agent/internal/handback"
	"github.com/ahelme/comfyume/agent/internal/renders"
	"github.com/ahelme/comfyume/agent/internal/review"
	"github.com/ahelme/comfyume/agent/internal/standby"
	"github.com/ahelme/comfyume/agent/internal/startup"
	"github.com/ahelme/comfyume/agent/internal/trial"
	"github.com/ahelme/comfyume/agent/invite"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/models"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/notify"
	"github.com/ahelme/comfyume/agent/operator"
	"github.com/ahelme/comfyume/agent/options"
	"github.com/ahelme/comfyume/agent/pictures"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/agent/sitename"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/tailnet"
	"github.com/ahelme/comfyume/roles/gateway/certificate"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
	"github.com/ahelme/comfyume/ui"
)

// Agent is one running node.
type Agent struct {
	cfg   config.Config
	log   *slog.Logger
	stack *life.Stack

	self       cluster.Member
	options    *options.Options
	names      sitename.Names // under which its sites are answered
	network    tailnet.Network
	node       *node.Node
	accounts   *accounts.Accounts // nil without the role gateway
	health     *life.Health
	site       *site.Site
	service    *life.Service
	sign       *signin.SignIn // nil on a node that holds no table
	door       net.Listener   // nil without the role gateway
	roles      *roles
	models     *models.Models
	operator   *operator.Operator
	invites    *invite.Desk
	standby    *standby.Service
	notifier   *notify.Notifier
	admin      *admin.API // what people may ask
	operations api.Table
	review     *review.Service                 // shared takes
	pictures   *pictures.Pictures              // what people make
	backups    atomic.Pointer[backups.Backups] // nil: this node keeps none
	leave      chan struct{}                   // closed when the node has permanently left the workshop
	disk       *gauge

	diagnostics   *diagnostics.Service
	connections   *connections.Service
	handBack      *handback.Service
	backupManager *backups.Manager

	startup    *startup.Gate // open once the node can answer ordinary requests
	logStarted atomic.Bool   // false on a node without the replicated log

	certificate *certificate.File // nil: the gateway speaks plain HTTP
	plain       net.Listener      // from where browsers are sent to the gateway; nil: nowhere

	autocert atomic.Pointer[autocert.Manager] // nil without automatic certificates
}

// New builds the node and starts its parts, one after the other. What it
// refuses, it refuses in a sentence with the cure. After it succeeded, Run
// must be called: it takes everything down again.
func New(ctx context.Context, cfg config.Config) (_ *Agent, err error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	if cfg.Grace == 0 {
		cfg.Grace = 30 * time.Second
	}
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	recentLog := &diagnostics.Log{}
	cfg.Logger = recentLog.Logger(cfg.Logger)
	a := &Agent{cfg: cfg, log: cfg.Logger.With("component", "agent"), stack: life.NewStack(cfg.Logger), leave: make(chan struct{}), disk: newGauge(cfg.StateDir, time.Now)}
	defer func() {
		if err != nil {
			if stopped := a.stack.Stop(cfg.Grace); stopped != nil {
				a.log.Error("cleanup after a failed start did not complete", "err", stopped)
			}
		}
	}()

	// The site first: a node that is still opening can be asked how far it is.
	if err := folder.Open(cfg.StateDir); err != nil {
		return nil, err
	}
	lock, err := consensus.LockFolder(cfg.StateDir)
	if err != nil {
		return nil, err
	}
	a.stack.Push("folder", func(context.Context) error { return lock.Close() })
	stored, err := inspectFolder(&a.cfg)
	if err != nil {
		return nil, err
	}
	for _, parent := range []string{os.TempDir(), "/var/tmp"} { // Renders prefer the second.
		if err := folder.RemoveAbandoned(parent); err != nil {
			a.log.Warn("could not remove temporary files from an earlier run", "err", err)
		}
	}
	consensus.ReleaseForStartup(filepath.Join(cfg.StateDir, "raft"))
	doctor.Remember(&a.cfg)
	a.openDiagnostics(recentLog)
	a.connections = connections.New(cfg.StateDir, cfg.Logger)
	a.backupManager = backups.NewManager(&a.cfg, a.connections)
	a.options = options.New(&a.cfg, a.certificateFits)
	a.names = site.Names(&a.cfg)
	a.names.Domain = a.options.Domain
	if a.site, err = site.New(&a.cfg, a.names); err != nil {
		return nil, err
	}
	a.stack.Run("site", a.site.Run)
	a.service = a.newService()
	a.stack.Run("service manager", a.service.Run)
	a.stack.Run("orphans", func(ctx context.Context) error { return sandbox.Reap(ctx, 10*time.Second) })
	if err := a.announce(); err != nil {
		return nil, err
	}

	// The network before all that speaks over it, so it is closed after it.
	if err := a.joinNetwork(ctx); err != nil {
		return nil, err
	}
	me := a.network.Self()
	a.names.Tailnet = me.Host
	a.self = cluster.Member{ID: me.ID, Name: me.Name, Roles: cfg.Roles, Version: cfg.Version, Level: state.Level}

	switcher, err := a.prepare(ctx, stored)
	if err != nil {
		return nil, err
	}

	// This node's part in the workshop: the table, the other nodes.
	if a.node, err = node.New(&a.cfg, a.network, a.self); err != nil {
		return nil, err
	}
	a.startup = startup.NewGate(a.hasLeader)
	a.site.DelayRequests(a.startup.WaitForRoute)
	a.options.Switcher = switcher
	a.options.Join(a.node)
	a.connections.Join(a.node)
	a.roles = &roles{began: time.Now(), frontend: switcher}
	a.node.Report, a.node.Last = a.report, a.kept
	source := a.source()
	a.admin = admin.New(&a.cfg, a.node, source)
	a.admin.Gateway, a.admin.Backups, a.admin.Door, a.admin.Left = a.roles.gateway.Load, a.backups.Load, a.anyWebAddress, sync.OnceFunc(func() { close(a.leave) })
	a.review = review.New(a.node, cluster.User(a.cfg.AdminUsername))
	a.pictures = pictures.New(a.node)
	a.pictures.Shared = a.review
	a.models = models.New(&a.cfg, a.node)
	connectHubs(&a.cfg, a.connections, a.models)
	a.operator = operator.New(&a.cfg, a.node, a.models.Do)
	a.operator.SetViewer(source)
	a.operator.SetAddressProber(addressProber{a})
	a.invites = &invite.Desk{Config: &a.cfg, Node: a.node, Door: a.anyWebAddress, Models: a.models.Do}
	a.standby = standby.New(&a.cfg, a.node, a.invites)
	if a.notifier, err = notify.New(&a.cfg, source.View); err != nil {
		return nil, err
	}
	a.operator.ConnectVerda(&a.cfg, a.connections)
	a.notifier.Connect(a.connections, a.node.Reports.List)
	a.admin.Shown, a.admin.Site = a.options.Shown, a.site
	a.handBack = handback.New(&a.cfg, a.node, a.admin.Address)
	a.operations = a.declareOperations(source)
	board := ui.Handler(source, a.operations.Room())
	if a.node.Core != nil {
		dashboard.ServeViewWithArchives(a.node.Server, source, a.node.Archived)
		dashboard.ServeTroubles(a.node.Server, a.roles.gateway.Load)
		dashboard.ServePacks(a.node.Server, a.roles.gateway.Load)
		renders.Serve(a.node.Server, a.roles.gateway.Load)
	}
	if cfg.Has(cluster.GPU) {
		gpus.Serve(a.node.Server, a.roles.fleet.Load)
	}
	replacing, err := loadReplacement(&a.cfg, a.node)
	if err != nil {
		return nil, fmt.Errorf("could not read the restored backup: %w", err)
	}
	if err := a.node.Start(a.stack, a.people(board)); err != nil {
		return nil, err
	}
	a.logStarted.Store(a.node.Core != nil)
	a.stack.Run("connections", a.connections.Run)

	// The roles, gateway before gpu: who is asked before who asks.
	if err := a.startRoles(); err != nil {
		return nil, err
	}

	if !a.node.Alone {
		a.stack.Run("identity", a.node.WatchDuplicates)
	}
	if err := a.startBackups(source); err != nil {
		return nil, err
	}
	if a.node.Core != nil {
		a.stack.Run("archived logs", a.admin.ReviewArchives)
	}
	if replacing != nil {
		if cfg.Keeps() {
			replacing.backups = a.backupManager
		}
		a.stack.Run("restore", replacing.run)
	}
	if err := serverless.StartReporting(&a.cfg, a.stack, func() bool { f := a.roles.fleet.Load(); return f != nil && f.HasJob() }, a.operator.Wanted, a.operator.Woke); err != nil {
		return nil, err
	}

	// What tells about it all.
	a.health = life.NewHealth(cfg.Version, time.Now, a.checks()...)
	a.stack.Run("health", a.health.Run)
	a.stack.Run("diagnostics", a.diagnostics.Run)
	if len(cfg.NotifyTo) > 0 || a.node.Core != nil {
		a.stack.Run("notifications", a.notifier.Run)
	}
	registry := prometheus.NewRegistry()
	if err := newMetrics(registry, source, a.health, a.space); err != nil {
		return nil, fmt.Errorf("could not register the metrics: %w", err)
	}
	if err := a.gatewayMetrics(registry); err != nil {
		return nil, fmt.Errorf("could not register the gateway metrics: %w", err)
	}
	a.roles.open(board, a.health)
	a.site.Open(admin.Routes(a.admin, board, registry), a.health)
	a.stack.Run("start-up", a.finishStartup)
	return a, nil
}

// gatewayGCPercent trades some CPU time for memory. With Go's default of 100, a class that opens
// ComfyUI at the same moment can take the gateway over 150 MB.
const gatewayGCPercent = 65

// Run lets the node work until ctx ends, it leaves the workshop, or a part of
// it fails, and then takes it down.
func (a *Agent) Run(ctx context.Context) error {
	door := "none"
	if a.door != nil {
		door = a.door.Addr().String()
	}
	limit := config.MemoryLimit("/")
	if limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(limit / 10 * 9) // collect harder before the kernel kills
	}
	if a.door != nil && os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gatewayGCPercent)
	}
	a.log.Info("limits", "processors", runtime.GOMAXPROCS(0), "memory", limit, "enforced", limit > 0)
	a.log.Info("running", "node", a.self.Name, "id", a.self.ID, "roles", config.JoinRoles(a.cfg.Roles), "version", a.cfg.Version, "door", door, "site", a.site.Ln.Addr().String())
	var failed error
	select {
	case <-ctx.Done():
		a.log.Info("stopping", "grace", a.cfg.Grace)
	case <-a.leave:
		a.log.Info("this machine has left the workshop; stopping")
	case failed = <-a.stack.Failed:
		a.log.Error("a component failed; stopping", "err", failed)
	}
	a.service.Stopping()
	begin := time.Now()
	err := errors.Join(failed, a.stack.Stop(a.cfg.Grace))
	a.log.Info("stopped", "took", time.Since(begin).Round(time.Millisecond))
	return err
}

// announce leaves the site's address where the command line looks for it.
func (a *Agent) announce() error {
	path := filepath.Join(a.cfg.StateDir, site.AddressFile)
	address := a.site.Ln.Addr().String() + "\n"
	write := func() error { return folder.Write(path, []byte(address)) }
	err := write()
	if err != nil && !folder.IsFull(err) {
		return err
	}
	a.stack.Push("site address file", func(context.Context) error {
		if now, err := os.ReadFile(path); err != nil || string(now) != address {
			return nil // another agent's by now, or gone
		}
		return os.Remove(path)
	})
	if err != nil {
		a.log.Warn("the disk is full, so commands may not find this agent until there is space; use the dashboard", "err", err)
		a.stack.Run("site address", func(ctx context.Context) error {
			if pollUntil(ctx, func() bool { return write() == nil }) {
				<-ctx.Done()
			}
			return nil
		})
	}
	forget, err := site.Register(a.cfg.StateDir)
	if err != nil {
		a.log.Warn("could not register this agent; commands will need --state-dir to find it", "err", err)
		return nil
	}
	a.stack.Push("agent registration", func(context.Context) error { return forget() })
	return nil
}

// source is what this node's dashboard shows: its own tables, or what a core
// node shows it.
func (a *Agent) source() ui.Source {
	if a.node.Core == nil {
		return &dashboard.GPUOnly{Node: a.node}
	}
	instructor := config.OwnName(cluster.User(a.cfg.AdminUsername))
	onDemand := func() (starts, afterClass bool) { return a.operator.OnDemand() }
	readiness := func() []status.Problem { return a.operator.Readiness() }
	return &dashboard.Core{Node: a.node, Now: time.Now, Connections: a.connections.Status, OnDemand: onDemand, RentingReadiness: readiness, Instructor: instructor, Retry: func(ctx context.Context, id jobs.ID) (jobs.ID, error) { return a.admin.QueueAgain(ctx, id) }, Give: func(ctx context.Context, u cluster.User, kind status.PassKind) (status.Pass, error) {
		p, err := a.admin.Pass(ctx, u, kind, admin.UsualLife(kind))
		return status.Pass{User: p.Name, Kind: kind, Text: cmp.Or(p.URL, p.Token), Until: p.Until.UnixMilli()}, err
	}}
}

// people is what the node's address on the network shows to a person: the
// dashboard to those whose sign-in name was entered, nothing to others.
func (a *Agent) people(board http.Handler) http.Handler {
	return site.Named(a.names, func(w http.ResponseWriter, r *http.Request) {
		who, err := a.node.Reach.WhoIs(r.Context(), r.RemoteAddr)
		if err != nil || who.Login == "" || !a.isAdmin(who.Login) {
			site.NotFound().ServeHTTP(w, r)
			return
		}
		board.ServeHTTP(w, r.WithContext(cluster.ActedBy(r.Context(), "tailnet/"+who.Login)))
	})
}

func (a *Agent) isAdmin(login string) bool {
	for _, l := range a.cfg.AdminLogins {
		if l == login {
			return true
		}
	}
	return false
}

// report is what this node says of itself to the others.
func (a *Agent) report() reports.Report {
	r := reports.Report{Member: a.self, Space: a.space(), Workers: a.roles.fleet.Load().Rows()}
	r.Disk, r.Member.Level = r.Space.Used, trial.Limit(a.cfg.StateDir, r.Member.Level)
	r.Standby = a.standby.Report()
	r.NotifyFlag = len(a.cfg.NotifyTo) > 0
	r.AutoCertificate = a.cfg.AutoCertificate()
	if h := a.roles.health.Load(); h != nil {
		r.Health, r.Problems = h.Report(), h.Problems()
	}
	if f := a.roles.fleet.Load(); f != nil {
		r.Wrong, r.Bill, r.Replica = f.Wrong(), f.Bill(), a.cfg.ProbeListen != ""
		r.BlobAck = a.cfg.BlobAck
	}
	if c := a.node.Core; c != nil {
		r.Hears = a.node.Reports.Hears(time.Now())
		status := c.Raft.Status()
		r.Log, r.Waits, r.Concerns = &status, c.Waits(), a.operator.Concerns()
		if c.Scheduler != nil {
			r.Forecast = a.operator.Explain(c.Scheduler.Forecast())
		}
		r.Missing = r.Space.Missing
		if c.Mirror != nil {
			r.Lost = c.Mirror.MissingRefs(node.MaxLost)
		}
		if b := a.backups.Load(); b != nil && !b.Standby() {
			r.Backups = b.States()
		}
	}
	if g := a.roles.gateway.Load(); g != nil {
		r.Sockets, r.Troubles, r.Door, r.DoorUntil = g.Sockets(), a.roles.troubles(), a.publicAddress(), a.webUntil()
		r.Templates, r.Lacks = a.roles.templates(a.node.Core.Machine.PaidOnly())
		r.Frontend, r.Described = a.roles.frontend.Files.Version(), dashboard.DescribedBy(g)
		r.FrontendFixed, r.FrontendMissing = a.roles.frontend.Fixed, a.roles.frontend.Missing()
		r.Loaded, r.LastActivity = g.LoadedDefinitions(), g.LastActivity()
	}
	return r
}

// closed is err, unless it says that the thing was closed already.
func closed(err error) error {
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// Door is the address at which participants' browsers come in, nil without the
// role gateway.
func (a *Agent) Door() net.Addr {
	if a.door == nil {
		return nil
	}
	return a.door.Addr()
}

// Site is the address of this node's own site, and the token that it asks for.
func (a *Agent) Site() (addr net.Addr, token config.Secret) {
	return a.site.Ln.Addr(), config.Secret(a.site.Token)
}

// Health is what /healthz says now.
func (a *Agent) Health() life.Report { return a.health.Report() }

// StateDir is the folder of everything that survives a restart.
func (a *Agent) StateDir() string { return a.cfg.StateDir }
