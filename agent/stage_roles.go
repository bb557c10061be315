package agent

import (
	"context"
	"path/filepath"
	"runtime"

	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/gpus"
	"github.com/ahelme/comfyume/agent/gpus/serverless"
	"github.com/ahelme/comfyume/agent/handouts"
	"github.com/ahelme/comfyume/agent/internal/manual"
	"github.com/ahelme/comfyume/agent/internal/standby"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/operator/rehearsal"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/roles/gateway"
	"github.com/ahelme/comfyume/roles/gateway/wheels"
	"github.com/ahelme/comfyume/ui"
)

// roleStage adds the running roles, which process.roles holds.
type roleStage struct {
	*nodeStage
	docs, official shelf
}

// startRoles starts the gateway before the GPUs, which send it their results.
func startRoles(a *nodeStage) (*roleStage, error) {
	if a.cfg.Has(cluster.Gateway) {
		a.stack.Run("accounts", a.accounts.Run)
		if err := a.openEndpoint(); err != nil {
			return nil, err
		}
	}
	if a.node.Core != nil {
		a.stack.Run("models", a.models.Run)
		a.stack.Run("operator", a.operator.Run)
	}
	if a.cfg.Standby() {
		a.stack.Run("hand-back", a.handBack.Run)
	}
	var docs, official shelf
	if a.cfg.Has(cluster.Gateway) {
		search, err := wheelFolders(&a.cfg)
		if err != nil {
			return nil, err
		}
		if a.cfg.NodeDocs {
			docs = a.shelve(a.wheelSource(search), "node docs", "node-docs", wheels.Docs())
		}
		if a.cfg.OfficialTemplates {
			official = a.shelve(a.wheelSource(search), "official templates", "official-templates", wheels.Templates())
		}
		a.startGateway(docs.Shelf, official.Shelf)
	}
	switch {
	case !a.cfg.Has(cluster.GPU):
	case a.node.Core != nil && a.diskExhausted():
		a.stack.Run("GPUs", a.runGPUsOnceThereIsSpace)
	default:
		if err := a.startGPUs(a.stack); err != nil {
			return nil, err
		}
	}
	return &roleStage{nodeStage: a, docs: docs, official: official}, a.startMaintenance()
}

func (a *nodeStage) startGateway(docs, official *wheels.Shelf) {
	core, public, events := a.node.Core, a.roles.endpoint.Load(), peer.NewEvents()
	events.Subscribe(a.pictures.Hear)
	events.Subscribe(a.diagnostics.Hear)
	rules := userLimits{core: core, store: a.node.Blobs, instructor: a.instructor()}
	gw := gateway.New(gateway.Config{
		Node: a.self.ID, Logger: a.cfg.Logger, Listener: public.listener, Named: public.checkHosts, AwaitStart: a.holdForDataFormat,
		SignIn: a.sign, IsToken: a.site.IsToken, PriorityUser: config.OwnName(a.instructor()),
		Admin: a.dashboardFor, AdminFile: ui.IsPublic, Health: a.healthz, Binary: a.invites.Binaries.Open, Manual: manual.ForParticipants,

		// The replicated tables and events.
		Tables: core.Machine, Replica: place{core}, Propose: core.Scheduler.Admit(), Watch: place{core}.watch,
		TimeZone: core.Machine.TimeZone, Course: core.Machine.Course, Losses: core.Machine,
		Subscribe: jobEvents{events, a.node}.subscribe, Tell: a.node.Links.Tell, Fallback: a.node,

		// ComfyUI's frontend, templates, models and node packs.
		Frontend: a.frontend.Files, Online: a.cfg.FrontendOnline, NodeDocs: docs, OfficialTemplates: official,
		TemplateDir: a.options.TemplateDir, DefaultTemplate: a.options.FirstTemplate, OmitSketchExamples: !a.cfg.Dev || a.cfg.Installs(),
		Models: a.models.All, Packs: a.operator.Do, NodeWeb: a.cfg.NodeWeb, Machine: a.machineOf,

		// The queue.
		GPUs: a.node.Gpus, PaidWorker: a.node.PaidWorkerOnline, OnDemand: a.operator.OnDemand, Stopped: a.whyGPUsStopped,
		Turns: a.node.Turns, StartOf: a.node.StartOf, EndsOf: a.node.EndsOf, MaxWaiting: a.options.MaxWaiting,
		Quota: rules.checkJobs, QueueLimit: rules.maxJobs, Allowances: rules, Held: rules.whyHeld, Standing: rules.queueStatus, Called: rules.actorName,

		// Files.
		Blobs: core.Mirror, Take: a.node.Blobs.Take, Room: rules.checkSpace, Bound: rules.maxBytes, Admit: a.admitUpload,
		KeepTemp: a.keepTemp, KeepOutputs: a.keepOutputs, MaxBody: int(a.cfg.MaxBody), UploadDir: filepath.Join(a.cfg.StateDir, "uploads"),
	})
	// The node is already running. From here on pages get events, and workers the tokens that came with a job.
	a.node.Hear(events.Publish)
	core.Secrets.Store(&node.GatewaySecrets{Of: gw.Secrets})
	a.roles.gateway.Store(gw)
	admin.ServeSubmits(a.node.Server, gw)
	(&rehearsal.Stage{Gateway: gw, Tables: core.Machine, Propose: core.Propose, Blobs: core.Mirror, Own: a.admin.Own, Logger: a.cfg.Logger}).Serve(a.node.Server)
	a.stack.Run("gateway", gw.Run)
	if a.cfg.Standby() {
		a.stack.Run("standby", func(ctx context.Context) error { return a.standby.Run(ctx, public.listener.Addr().String()) })
	}
	a.stack.Run("frontend version", func(ctx context.Context) error { return a.frontend.Run(ctx, a.options.Frontend, core.CaughtUp) })
	a.stack.Run("template models", a.models.AtGateway(gw.TemplateSet))
	a.stack.Run("templates", a.newTemplateAdmin().Run)
	a.stack.Run("lessons", handouts.At(&a.cfg, a.node, gw).Run)
}

// jobEvents tells the node when the gateway has subscribed.
type jobEvents struct {
	events *peer.Events
	node   *node.Node
}

func (e jobEvents) subscribe(f func(jobs.Event)) (cancel func()) {
	defer e.node.Listening()
	return e.events.Subscribe(f)
}

func (a *serviceStage) startGPUs(stack *life.Stack) error {
	cfg := a.cfg // a copy, because setup may change its models folders
	f, err := gpus.Start(&cfg, a.node, stack, a.models.Library, a.operator)
	a.roles.fleet.Store(f)
	return err
}

// startMaintenance starts the background work that needs the roles.
func (a *nodeStage) startMaintenance() error {
	if !a.node.Alone {
		a.stack.Run("identity", a.node.WatchDuplicates)
	}
	if err := a.startBackups(); err != nil {
		return err
	}
	if a.node.Core != nil {
		a.stack.Run("archived logs", a.admin.ReviewArchives)
	}
	if a.node.Core != nil && runtime.GOOS == "darwin" && !a.cfg.Dev {
		a.stack.Run("keep awake", func(ctx context.Context) error {
			standby.KeepAwake(ctx, a.node.Core.Raft, "/usr/bin/caffeinate", a.log)
			return nil
		})
	}
	if a.replacement != nil {
		a.stack.Run("restore", a.replacement.run)
	}
	return serverless.StartReporting(&a.cfg, a.stack, a.roles.hasJob, a.operator.Wanted, a.operator.Woke)
}
