package gateway

import (
	"context"
	"log/slog"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/roles/gateway/assets"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/system"
	"github.com/ahelme/comfyume/roles/gateway/internal/comfyui/minversion"
	"github.com/ahelme/comfyume/roles/gateway/internal/comfyui/missingroutes"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/film"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/newtake"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/catalog"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/replies"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
	"github.com/ahelme/comfyume/roles/gateway/lastwork"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/ownmodels"
	"github.com/ahelme/comfyume/roles/gateway/prompts"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/seat"
	"github.com/ahelme/comfyume/roles/gateway/shared"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// core holds the services that more than one of the gateway's three parts uses.
type core struct {
	cfg    Config
	sys    *system.System
	log    *slog.Logger
	memory *web.Memory
	life   context.Context // until Run returns; requests derive theirs from it
	end    context.CancelFunc

	templates *templates.Live
	caps      *capabilities.Known
	catalog   *catalog.Catalog
	versions  *minversion.Checker
	assets    *assets.Server

	userdata  *userdata.Store
	filmStore film.Store
	converter *ffmpeg.Runner // shared, so that its limits apply to the whole gateway
	media     *media.Store
	models    *ownmodels.Desk
	shares    *shared.Store

	reader  *jobview.Reader
	shots   *shots.Index
	film    *film.Service
	replies *replies.Tracker
	submit  *submit.Service
	repeats *newtake.Notices
	prompts *prompts.Queue
	takes   *takes.Desk
	last    *lastwork.Finder
	missing *missingroutes.Monitor
}

func newCore(cfg Config) *core {
	g := &core{cfg: cfg, log: cfg.Logger.With("component", "gateway"), memory: web.NewMemory(2 * int64(cfg.MaxBody))}
	g.life, g.end = context.WithCancel(context.Background())
	g.sys = &system.System{
		Tables: systemTables{cfg.Tables, &cfg}, Propose: cfg.Propose, Blobs: cfg.Blobs, Updates: system.NewUpdates(), Logger: g.log, Now: cfg.Now,
		Quotas: quota.New(quota.Config{
			Files: cfg.Tables.Files, Catalogue: cfg.Tables.Catalogue, Room: cfg.Room, Admit: cfg.Admit, MaxReplaced: cfg.MaxReplaced, Now: cfg.Now,
		}),
	}
	g.buildCatalog()
	g.buildStorage()
	g.buildJobs()
	return g
}

// buildCatalog builds the services that describe the workshop's nodes, models and templates.
func (g *core) buildCatalog() {
	cfg := &g.cfg
	source := templates.Config{
		Dir: cfg.TemplateDir, First: cfg.DefaultTemplate, OmitSketchExamples: cfg.OmitSketchExamples,
		Node: cfg.Node, Blobs: cfg.Blobs, Propose: cfg.Propose, Logger: g.log,
		Readiness: g.templateReadiness, // The default template depends on caps, which is built next.
	}
	if cfg.Replica != nil {
		source.Classroom = cfg.Tables.Classroom
	}
	g.templates = templates.New(source)
	g.caps = capabilities.New(capabilities.Config{
		Tables: cfg.Tables, Blobs: cfg.Blobs, Propose: cfg.Propose, Templates: g.templates.Now, Frontend: cfg.Frontend,
		Machine: cfg.Machine, NodeWeb: cfg.NodeWeb, Scripts: []string{seat.VersionedScript}, Online: cfg.Online, MaxUpload: cfg.MaxUpload, Logger: g.log,
	})
	g.catalog = &catalog.Catalog{System: g.sys, Templates: g.templates, Known: g.caps, Frontend: cfg.Frontend}
	g.versions = &minversion.Checker{Official: cfg.OfficialTemplates, Workshop: g.templates, ComfyUI: g.caps}
	g.assets = &assets.Server{Files: cfg.Frontend, Templates: cfg.OfficialTemplates, Docs: cfg.NodeDocs, Online: cfg.Online, Log: g.log}
}

// buildStorage builds the stores of participants' documents and files.
func (g *core) buildStorage() {
	cfg := &g.cfg
	documents := userdata.Config{
		Files: cfg.Tables.Files, Classroom: cfg.Tables.Classroom, Blobs: cfg.Blobs, Propose: cfg.Propose, Quotas: g.sys.Quotas,
		Templates: g.templates.Now, Asset: g.assets.Serve, Classes: g.caps.Info, Logger: g.log,
	}
	if cfg.Replica != nil {
		documents.Newest = cfg.Replica.Newest
	}
	g.userdata = userdata.New(documents)
	g.filmStore = film.Store{System: g.sys, Documents: g.userdata}
	g.converter = ffmpeg.New(cfg.Blobs)
	g.media = media.New(media.Config{
		Files: cfg.Tables.Files, Blobs: cfg.Blobs, Propose: cfg.Propose, Quotas: g.sys.Quotas, Take: cfg.Take, MaxUpload: cfg.MaxUpload, Bound: cfg.Bound,
		KeepTemp: cfg.KeepTemp, KeepOutputs: cfg.KeepOutputs, Runner: g.converter, TempDir: cfg.UploadDir, Logger: g.log, Now: cfg.Now,
		Starred: retention{g.filmStore, cfg, g.life}.exempts, InCut: cut.Usage{Films: g.filmStore}.Contains, FileID: takes.SourceID,
		Labels: func(c *web.Call) map[files.Place]string { return g.takes.Labels(c) }, // g.takes is built later
	})
	g.models = &ownmodels.Desk{
		Catalogue: cfg.Tables.Catalogue, Live: cfg.Models, Most: cfg.MaxUpload, Known: g.caps, Hub: hub.New(nil),
		Take: cfg.Take, Propose: cfg.Propose, Quotas: g.sys.Quotas,
	}
	g.shares = shared.NewStore(sharingTables(cfg.Tables), cfg.Blobs, cfg.Called)
}

// buildJobs builds the services that queue jobs and list their results.
func (g *core) buildJobs() {
	cfg := &g.cfg
	g.reader = jobview.NewReader(cfg.Blobs)
	g.shots = shots.New(shots.Config{Tables: g.sys.Tables, Workflows: g.userdata, Films: g.filmStore, Catalog: g.catalog})
	g.film = &film.Service{Store: g.filmStore, Shots: g.shots, Media: g.media}
	g.replies = &replies.Tracker{}
	g.submit = submit.New(submit.Config{
		System: g.sys, Node: cfg.Node, PriorityUser: cfg.PriorityUser, Known: g.caps, Media: g.media, History: g.reader, Shots: g.shots,
		Limits: limits{g}, Versions: g.versions, Replies: g.replies, Films: g.film,
	})
	g.takes = takes.New(takes.Config{
		Submissions: g.submit, Propose: cfg.Propose, Quotas: g.sys.Quotas, Bound: cfg.Bound,
		Tables: cfg.Tables, Documents: g.userdata, Media: g.media, Known: g.caps, Jobs: g.reader,
		Shots: g.shots, References: g.filmStore.ReferenceNames, Films: g.film, Blobs: cfg.Blobs,
	})
	g.repeats = &newtake.Notices{System: g.sys, Takes: g.takes, Submissions: g.submit}
	g.prompts = prompts.New(prompts.Config{
		Submissions: g.submit, PageQueued: g.repeats.Queued, Tables: cfg.Tables, Propose: cfg.Propose, Known: g.caps, Jobs: g.reader,
		GPUs: cfg.GPUs, PaidWorker: cfg.PaidWorker, OnDemand: cfg.OnDemand, Turns: cfg.Turns, Held: cfg.Held, Stopped: cfg.Stopped, Logger: g.log, Now: cfg.Now,
	})
	g.last = &lastwork.Finder{Tables: cfg.Tables, Reader: g.reader, Document: g.userdata.Document, Shots: g.shots, Titles: g.catalog.Titles}
	g.missing = missingroutes.New(g.sys, g.reader, g.caps)
}
