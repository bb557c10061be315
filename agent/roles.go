package agent

import (
	"context"
	"io"
	"net/http"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/agent/accounts"
	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/gpus"
	"github.com/ahelme/comfyume/agent/handouts"
	"github.com/ahelme/comfyume/agent/held"
	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/internal/courses"
	"github.com/ahelme/comfyume/agent/internal/frontends"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/operator/rehearsal"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
	"github.com/ahelme/comfyume/roles/gateway/live"
	"github.com/ahelme/comfyume/roles/gateway/seat"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/wheels"
	"github.com/ahelme/comfyume/ui"
)

// roles is what this node was started to do beside holding the table.
type roles struct {
	gateway  atomic.Pointer[gateway.Gateway]
	began    time.Time
	frontend *frontends.Switcher
	shelves  []shelf
	fleet    atomic.Pointer[gpus.Fleet] // nil without the role gpu

	// Set by open: the gateway is built before what is shown behind it.
	dashboard atomic.Pointer[http.Handler]
	health    atomic.Pointer[life.Health]

	mu       sync.Mutex
	compared time.Time // when the two below were worked out
	able     []status.Template
	lacking  []reports.Lack

	comparedSet *templates.Set // that they were worked out for
}

// startRoles builds and starts the roles in the order in which they need each
// other: who is asked before who asks.
func (a *Agent) startRoles() (err error) {
	if a.cfg.Has(cluster.Gateway) {
		if a.accounts, err = accounts.New(&a.cfg, a.node.Core.Propose, a.node.Core.Machine, a.log); err != nil {
			return err
		}
		a.admin.Accounts = a.accounts
		a.stack.Run("accounts", a.accounts.Run)
		if err := a.openGateway(); err != nil {
			return err
		}
	}
	if a.node.Core != nil {
		if a.sign, err = a.newSignIn(); err != nil {
			return err
		}
		a.admin.Sign = a.sign
		a.stack.Run("models", a.models.Run)
		a.operator.SetInviter(a.invites.RentedScript)
		a.stack.Run("operator", a.operator.Run)
	}
	if a.cfg.Standby() {
		a.stack.Run("hand-back", a.handBack.Run)
	}
	if a.cfg.Has(cluster.Gateway) {
		if err := a.startGateway(); err != nil {
			return err
		}
	}
	switch {
	case !a.cfg.Has(cluster.GPU):
	case a.node.Core != nil && a.diskExhausted():
		a.stack.Run("GPUs", a.runGPUsOnceThereIsSpace)
	default:
		return a.startGPUs(a.stack)
	}
	return nil
}

func (a *Agent) startGPUs(stack *life.Stack) error {
	cfg := a.cfg // a copy, because setup may change its models folders
	f, err := gpus.Start(&cfg, a.node, stack, a.models.Library, a.operator)
	a.roles.fleet.Store(f)
	return err
}

// wheelSource finds wheels in the search folders, or downloads them into the state folder.
func (a *Agent) wheelSource(search []string) wheels.Source {
	return wheels.Source{Dir: filepath.Join(a.cfg.StateDir, "frontend", "wheels"), Search: search, Index: a.cfg.PackageIndex, WithoutPip: wheels.PublicIndex(), Logger: a.cfg.Logger.With("component", "wheels")}
}

func (a *Agent) startGateway() error {
	search, err := wheelFolders(&a.cfg)
	if err != nil {
		return err
	}
	r, core := a.roles, a.node.Core
	from := a.wheelSource(search)
	var docs, official *wheels.Shelf
	if a.cfg.NodeDocs {
		docs = a.shelve(from, "node docs", "node-docs", wheels.Docs())
	}
	if a.cfg.OfficialTemplates {
		official = a.shelve(from, "official templates", "official-templates", wheels.Templates())
	}
	events := peer.NewEvents()
	events.Subscribe(a.pictures.Hear)
	events.Subscribe(a.diagnostics.Hear)
	subscribe := func(f func(jobs.Event)) (cancel func()) {
		defer a.node.Listening()
		return events.Subscribe(f)
	}
	instructor := cluster.User(a.cfg.AdminUsername)
	gw := gateway.New(gateway.Config{
		Node: a.self.ID, Listener: a.door, Tables: core.Machine, Replica: place{core}, Propose: core.Scheduler.Admit(), Watch: func() live.Watcher { return core.Machine.Watch() },
		Blobs: core.Mirror, Subscribe: subscribe, Tell: a.node.Links.Tell, SignIn: a.sign, Named: a.named(), Frontend: r.frontend.Files, Online: a.cfg.FrontendOnline,
		TemplateDir: a.options.TemplateDir, DefaultTemplate: a.options.FirstTemplate, OmitSketchExamples: !a.cfg.Dev, Admin: r.admin, AdminFile: ui.IsPublic, Health: r.healthz, IsToken: a.site.IsToken,
		PriorityUser: config.OwnName(instructor),
		TimeZone:     core.Machine.TimeZone,
		Course:       core.Machine.Course,
		NodeDocs:     docs, OfficialTemplates: official, Models: a.models.All, Packs: a.operator.Do, Binary: a.invites.Binaries.Open,
		NodeWeb: a.cfg.NodeWeb, Machine: func(id cluster.NodeID) capabilities.Machine { return machineOf(core, id) }, GPUs: a.node.Gpus, PaidWorker: a.node.PaidWorkerOnline, Turns: a.node.Turns, Quota: func(u cluster.User) error { return quota(core, u) },
		Held:     func(u cluster.User) string { return held.Words(core.Machine.Settings(), u, instructor) },
		Stopped:  a.whyGPUsStopped,
		Standing: func(u cluster.User) seat.Queue { return held.Queue(core.Machine.Settings(), u, instructor) },
		Called:   func(actor string) string { return held.By(actor, instructor) },
		Room:     room(core, a.node.Blobs), Take: a.node.Blobs.Take, Admit: a.admitUpload,
		Bound:    func(u cluster.User) int64 { return core.Machine.Settings().Quota(u).Bytes },
		KeepTemp: a.expiring(a.options.KeepTemp), KeepOutputs: a.expiring(a.options.KeepOutputs),
		MaxWaiting: a.options.MaxWaiting, MaxBody: int(a.cfg.MaxBody), UploadDir: filepath.Join(a.cfg.StateDir, "uploads"), Logger: a.cfg.Logger,

		QueueLimit: func(u cluster.User) int64 { return core.Machine.Settings().Quota(u).Queued },
		NextStart:  a.nextStart,
		Fallback:   a.node,
		Losses:     core.Machine,
		OnDemand:   a.operator.OnDemand,
	})
	// From here on pages get events, and workers the tokens that came with a job.
	a.node.Hear(events.Publish)
	core.Secrets.Store(&node.GatewaySecrets{Of: gw.Secrets})
	r.gateway.Store(gw)
	admin.ServeSubmits(a.node.Server, gw)
	(&rehearsal.Stage{Gateway: gw, Tables: core.Machine, Propose: core.Propose, Blobs: core.Mirror, Own: a.admin.Own, Logger: a.cfg.Logger}).Serve(a.node.Server)
	a.stack.Run("gateway", gw.Run)
	if a.cfg.Standby() {
		a.stack.Run("standby", func(ctx context.Context) error { return a.standby.Run(ctx, a.door.Addr().String()) })
	}
	a.stack.Run("frontend version", func(ctx context.Context) error { return r.frontend.Run(ctx, a.options.Frontend, core.CaughtUp) })
	a.stack.Run("template models", a.models.AtGateway(gw.TemplateSet))
	a.stack.Run("templates", a.newTemplateAdmin().Run)
	a.stack.Run("lessons", handouts.At(&a.cfg, a.node, gw).Run)
	return nil
}

// expiring suspends a retention period on a standby, whose settings may be outdated, until it takes over.
func (a *Agent) expiring(keep func() time.Duration) func() time.Duration {
	return func() time.Duration {
		if a.node.StandingBy(a.self.ID) {
			return 20 * 365 * 24 * time.Hour
		}
		return keep()
	}
}

// nextStart is when a new job would start according to the leader's forecast, or 0.
func (a *Agent) nextStart() int64 {
	if forecast := a.node.Forecast(); forecast != nil {
		return forecast.NextStart
	}
	return 0
}

// place is this node's copy of the table as a place in its history.
type place struct{ *node.Core }

// At names the history and the last entry of it that was applied here.
func (p place) At() (history string, index uint64) {
	index, _ = p.Machine.Applied()
	return p.Raft.Lineage().Generation.String(), index
}

// Await returns when an entry has been applied here.
func (p place) Await(ctx context.Context, index uint64) error { return p.Machine.Await(ctx, index) }

// Newest returns when everything that was committed before has been applied here.
func (p place) Newest(ctx context.Context) error { return p.CaughtUp(ctx) }

// courseOperations lets the instructor describe, end and restore courses.
func (a *Agent) courseOperations(source ui.Source) api.Table {
	service := &courses.API{Backups: func() []status.Backup { return source.View().Backups }, Instructor: cluster.User(a.cfg.AdminUsername), Now: time.Now, OwnBackups: a.backups.Load}
	service.Billed = func(ctx context.Context) ([]status.Billed, error) {
		plan, err := a.operator.Do(ctx, status.Order{})
		return plan.Costs.Billed, err
	}
	if c := a.node.Core; c != nil {
		service.Machine, service.Propose = c.Machine, c.Propose
	}
	return service.Operations()
}

// workshopOf is what a backup is made of; nil on a node that holds no table.
func workshopOf(c *node.Core) *backups.Workshop {
	if c == nil {
		return nil
	}
	return &backups.Workshop{Machine: c.Machine, Log: c.Raft, Newest: c.CaughtUp, Open: func(ctx context.Context, ref cluster.Ref) (blob.File, error) { return c.Mirror.Open(ctx, ref) }}
}

// kept is a file of the backups, for a machine that lost its own. NotFound when
// this node keeps none, or it is in none of them.
func (a *Agent) kept(ctx context.Context, ref cluster.Ref) (io.ReadCloser, int64, error) {
	if b := a.backups.Load(); b != nil {
		return b.File(ctx, ref)
	}
	return nil, 0, cluster.Errorf(cluster.NotFound, "file %s is not stored on this machine", ref.Short())
}

// newService is this node's word to its service manager. It may be asked before
// the node is open.
func (a *Agent) newService() *life.Service {
	return &life.Service{Log: a.log, Tell: a.cfg.Notify, Watch: a.cfg.Watchdog, State: a.site.InWords, Alive: a.site.Alive}
}
