package gateway

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/listener"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/adminproxy"
	"github.com/ahelme/comfyume/roles/gateway/apiv2"
	"github.com/ahelme/comfyume/roles/gateway/assets"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
	"github.com/ahelme/comfyume/roles/gateway/carry"
	"github.com/ahelme/comfyume/roles/gateway/dailies"
	"github.com/ahelme/comfyume/roles/gateway/frontend"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/h2"
	"github.com/ahelme/comfyume/roles/gateway/internal/class/capture"
	"github.com/ahelme/comfyume/roles/gateway/internal/comfyui/minversion"
	"github.com/ahelme/comfyume/roles/gateway/internal/comfyui/missingroutes"
	"github.com/ahelme/comfyume/roles/gateway/internal/comfyui/rgthree"
	"github.com/ahelme/comfyume/roles/gateway/internal/comfyui/vhs"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/failures"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/film"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/frames"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/newtake"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/render"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/lineage"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
	"github.com/ahelme/comfyume/roles/gateway/krita"
	"github.com/ahelme/comfyume/roles/gateway/lastwork"
	"github.com/ahelme/comfyume/roles/gateway/live"
	"github.com/ahelme/comfyume/roles/gateway/login"
	"github.com/ahelme/comfyume/roles/gateway/looks"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/ownmodels"
	"github.com/ahelme/comfyume/roles/gateway/ownpacks"
	"github.com/ahelme/comfyume/roles/gateway/problems"
	"github.com/ahelme/comfyume/roles/gateway/prompts"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/seat"
	"github.com/ahelme/comfyume/roles/gateway/shared"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/uploads"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/gateway/wheels"
)

// Tables are this node's copy of the rows. Each function lets its argument
// read; it must not keep the table nor block.
type Tables interface {
	Jobs(func(*jobs.Table))
	Files(func(*files.Table))
	People(func(*people.Table))
	Models(func(*models.Table))
	Classroom(func(*classroom.Table))
	Catalogue() *catalogue.Table
	takes.Tables
	dailies.Tables
}

// Config of a Gateway.
type Config struct {
	Node      cluster.NodeID
	Listener  net.Listener            // the public port, already open
	TimeZone  func() cluster.TimeZone // the workshop's; nil = not set
	Course    func() course.Table     // the current one; nil = untitled and running
	Tables    Tables
	Replica   Replica // the table as a place in its history; nil: there is no other gateway
	Propose   cluster.Proposer
	Watch     func() live.Watcher
	Blobs     blob.Store
	Subscribe func(func(jobs.Event)) (cancel func())
	Tell      func(jobs.Event) // to the other gateways; it must not block. Nil: there is none
	SignIn    *signin.SignIn
	// Named refuses a request by the names that it gives: the Host, and what a proxy
	// says of it. Nil: every name is answered.
	Named    func(hosts ...string) error
	Frontend *frontend.Files
	Online   bool // the frontend may talk to other sites: Comfy.org, and what packs use

	OfficialTemplates *wheels.Shelf // ComfyUI's own, for /templates; nil = none
	NodeDocs          *wheels.Shelf // pages about nodes, for /docs; nil = none

	// TemplateDir is the folder of the workshop's workflows now, "" = none; DefaultTemplate the
	// name of the one that opens first, "" = the usual one. Nil: "".
	TemplateDir, DefaultTemplate func() string
	// OmitSketchExamples leaves out the built-in templates that real GPUs cannot run.
	OmitSketchExamples bool
	// Instructors may not look into participants' ComfyUI. PriorityUser is the person as
	// whom they work in one of their own; its jobs get instructor priority.
	PriorityUser cluster.User
	// Admin is the dashboard, served at /admin/ to the instructor under the
	// actor's name. It may stream.
	Admin func(actor string) http.Handler
	// AdminFile reports whether a name is one of the dashboard's own files, "" its
	// page: they show nothing of the workshop. Nil: none is.
	AdminFile func(name string) bool
	// Health is /healthz: its status and its JSON. Without all it says whether the
	// node is ready, and since when.
	Health func(all bool) (status int, body []byte)
	// IsToken reports whether a text is the node's own token, with which programs
	// look into it. Nil: none is.
	IsToken func(text string) bool
	// Models is how far machines are with model files. Nil: not known.
	Models func(context.Context) (status.Models, error)
	// Packs asks the leader for one, or how they stand. Nil: there are none.
	Packs func(context.Context, status.Order) (status.Plan, error)
	// Binary opens the agent that has a SHA-256, for new machines. Nil: none is served.
	Binary func(sum string) (io.ReadCloser, error)
	// GPUs counts the workers that are there now. Nil: a worker that was ever seen
	// counts as there.
	GPUs func() int
	// Turns are what is expected of a user's waiting jobs. Nil: nothing is known.
	Turns func(cluster.User) map[jobs.ID]jobs.Turn
	// Held is why people let nothing of a user's begin now, a clause for that user; "" if
	// they do. Nil: they do.
	Held func(cluster.User) string
	// Stopped is why no GPU may start a job, as a clause for participants; "" if one may. It may be nil.
	Stopped func() string
	// Fallback and Losses inform participants' pages. Either may be nil.
	Fallback live.Fallback
	Losses   seat.Losses
	// Standing is the same for their page, taken apart, and what the class does. Nil: the
	// queue is open for everybody.
	Standing func(cluster.User) seat.Queue
	// Called is how participants know who acted. Nil: as the table does.
	Called func(actor string) string
	// Quota refuses who may not queue more now, with TooManyQueued or TooMuchGPU. Nil:
	// nobody is.
	Quota func(cluster.User) error
	// PaidWorker reports whether a worker that is reserved for paid services is online. It may be nil.
	PaidWorker func() bool
	// QueueLimit is how many jobs a user may have in the queue, 0 = no limit. It may be nil.
	QueueLimit func(cluster.User) int64
	// NextStart is when a new job would start, in milliseconds since 1970; 0 = unknown. It may be nil.
	NextStart func() int64
	// OnDemand reports whether queued jobs start machines, and whether the end of class prevents that now. It may be nil.
	OnDemand func() (starts, afterClass bool)
	// Room refuses, with NoSpace or Quota, a user's new work that may store n bytes
	// more. Nil: there is room.
	Room func(u cluster.User, n int64) error
	// Admit replaces Room for uploads. Nil: Room decides.
	Admit func(cluster.User, quota.Upload) error
	// Bound is how many bytes a user's files may take, 0 = as many as there is room
	// for. Nil: 0.
	Bound func(cluster.User) int64
	// Take keeps an upload. It is Put of Blobs, but may leave room for what runs.
	// Nil: Put.
	Take func(ctx context.Context, r io.Reader, size int64) (blob.Ref, int64, error)
	// NodeWeb names the packs of custom nodes that are allowed at first sight, as a
	// machine has them that holds the workshop's data; "*" means all. What other
	// machines bring waits for AllowPack.
	NodeWeb []string
	// Machine is what the workshop knows of a worker's machine. Nil: all hold the workshop's data.
	Machine func(cluster.NodeID) capabilities.Machine
	// KeepTemp is how long temporary files are kept now; KeepOutputs results, 0 = for ever.
	KeepTemp, KeepOutputs func() time.Duration
	MaxWaiting            func() uint64 // waiting jobs over which a new one is refused now; 0 = no limit
	MaxBody               int           // of a request that is not an upload, in bytes; 0 = 64 MiB
	MaxUpload             int64         // of one upload, in bytes; 0 = 10 GB
	UploadDir             string        // where unfinished uploads lie, on the disk of Blobs
	// MaxReplaced is how many bytes more than they have now one person may have stored
	// in the last day or two; 0 = 10 GiB.
	MaxReplaced int64
	Logger      *slog.Logger
	Now         func() time.Time // nil: time.Now
}

// Gateway is one web address of a workshop.
type Gateway struct {
	lastActivity atomic.Int64

	cfg       Config
	log       *slog.Logger
	server    *fasthttp.Server
	http2     *h2.Server
	routes    *router
	hub       *live.Hub
	caps      *capabilities.Known
	templates *templates.Live
	versions  *minversion.Checker
	prompts   *prompts.Queue
	problems  *problems.Book
	reader    *jobview.Reader
	login     *login.Pages
	last      *lastwork.Finder
	looks     *looks.Desk
	admin     *adminproxy.Proxy
	lately    lately
	life      context.Context // until Run returns; what requests derive theirs from
	end       context.CancelFunc
	assets    *assets.Server
	userdata  *userdata.Store
	media     *media.Store
	apiv2     *apiv2.API
	krita     *krita.Desk
	vhs       *vhs.Handler
	rgthree   *rgthree.Handler
	missing   *missingroutes.Monitor
	seats     *seat.Seats
	takes     *takes.Desk
	shared    *shared.Handler
	shots     *shots.Index
	film      *film.Service
	cut       *cut.Service
	frames    *frames.Service
	render    *render.Service
	failures  *failures.Handler
	dailies   *dailies.Desk
	newTakes  *newtake.Service
	captures  *capture.Service
	repeats   *newtake.Notices
	uploads   *uploads.Desk
	models    *ownmodels.Desk
	packs     *ownpacks.Desk
	carry     *carry.Carrier
	memory    *web.Memory
	quotas    *quota.Book
}

// New makes a Gateway. It listens on nothing before Run.
func New(cfg Config) *Gateway {
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Take == nil {
		cfg.Take = func(ctx context.Context, r io.Reader, size int64) (blob.Ref, int64, error) {
			return cfg.Blobs.Put(ctx, r, size)
		}
	}
	if cfg.Room == nil {
		cfg.Room = func(cluster.User, int64) error { return nil }
	}
	if cfg.Named == nil {
		cfg.Named = func(...string) error { return nil }
	}
	if cfg.MaxBody == 0 {
		cfg.MaxBody = 64 << 20
	}
	if cfg.MaxUpload == 0 {
		cfg.MaxUpload = 10_000_000_000
	}
	g := &Gateway{cfg: cfg, log: cfg.Logger.With("component", "gateway"), problems: problems.New(cfg.Logger.With("component", "gateway"), cfg.Now)}
	g.lastActivity.Store(cfg.Now().UnixMilli())
	given := templates.Config{Dir: cfg.TemplateDir, First: cfg.DefaultTemplate, Readiness: g.templateReadiness, Node: cfg.Node, Blobs: cfg.Blobs, Propose: cfg.Propose, Logger: g.log}
	given.OmitSketchExamples = cfg.OmitSketchExamples
	if cfg.Replica != nil {
		given.Classroom = cfg.Tables.Classroom
	}
	g.templates = templates.New(given)
	g.reader = jobview.NewReader(cfg.Blobs)
	g.memory = web.NewMemory(2 * int64(cfg.MaxBody))
	g.quotas = quota.New(quota.Config{Files: cfg.Tables.Files, Catalogue: cfg.Tables.Catalogue, Room: cfg.Room, Admit: cfg.Admit, MaxReplaced: cfg.MaxReplaced, Now: cfg.Now})
	g.caps = capabilities.New(capabilities.Config{
		Tables: cfg.Tables, Blobs: cfg.Blobs, Propose: cfg.Propose, Templates: g.templates.Now, Frontend: cfg.Frontend,
		Machine: cfg.Machine, NodeWeb: cfg.NodeWeb, Scripts: []string{seat.VersionedScript}, Online: cfg.Online, MaxUpload: cfg.MaxUpload, Logger: g.log,
	})
	g.assets = &assets.Server{Files: cfg.Frontend, Templates: cfg.OfficialTemplates, Docs: cfg.NodeDocs, Online: cfg.Online, Log: g.log}
	keeps := userdata.Config{
		Files: cfg.Tables.Files, Classroom: cfg.Tables.Classroom, Blobs: cfg.Blobs, Propose: cfg.Propose, Quotas: g.quotas, Templates: g.templates.Now, Asset: g.assets.Serve, Logger: g.log,
		Classes: g.caps.Info,
	}
	if cfg.Replica != nil {
		keeps.Newest = cfg.Replica.Newest
	}
	g.userdata = userdata.New(keeps)
	g.seats = seat.New(seat.Config{Classroom: cfg.Tables.Classroom, Files: cfg.Tables.Files, Handouts: g.userdata.Handouts, Titles: g.workflowTitles, Shares: func(u cluster.User) string { return g.shared.Version(u) }, OwnShares: func(u cluster.User) string { return g.shared.OwnVersion(u) }, Propose: cfg.Propose, Quotas: g.quotas, Queue: cfg.Standing, Called: cfg.Called, Name: cfg.SignIn.Called, TimeZone: g.timeZone, Course: g.course, MissingRoutes: g.missingRouteNotices, Repeats: g.repeatNotices, Losses: cfg.Losses, Now: cfg.Now})
	converter := ffmpeg.New(cfg.Blobs) // shared, so that its limits apply to the whole gateway
	g.media = media.New(media.Config{
		Files: cfg.Tables.Files, Blobs: cfg.Blobs, Propose: cfg.Propose, Quotas: g.quotas, Take: cfg.Take, MaxUpload: cfg.MaxUpload, Bound: cfg.Bound,
		KeepTemp: cfg.KeepTemp, KeepOutputs: cfg.KeepOutputs, Starred: g.neverExpires, Logger: g.log, Now: cfg.Now,
		UploadProxy: func(c *web.Call, f files.File) { g.render.ServeProxy(c, f) },
		InCut:       func(ctx context.Context, u cluster.User) func(*files.File) bool { return g.cut.Contains(ctx, u) },
		Runner:      converter,
	})
	films := film.Store{Documents: g.userdata, Files: cfg.Tables.Files, Propose: cfg.Propose}
	g.shots = shots.New(shots.Config{Planned: films.Planned, Takes: cfg.Tables.Takes, Jobs: cfg.Tables.Jobs, Sources: g.userdata.Sources, Titles: g.workflowTitles, CourseBegan: func() int64 { return g.course().Since }})
	g.film = &film.Service{Store: films, Shots: g.shots, Media: g.media, Course: g.course, Now: cfg.Now}
	g.versions = &minversion.Checker{ReadOfficial: cfg.OfficialTemplates.Read, Workshop: g.templates.Now, ComfyUI: g.caps.Doc, Replaced: g.caps.Replaced}
	g.prompts = prompts.New(prompts.Config{
		Node: cfg.Node, Tables: cfg.Tables, Propose: cfg.Propose, Known: g.caps, Media: g.media, Jobs: g.reader, Shots: g.shots,
		Waits:        func(client string, id jobs.ID, nodes []string) { g.hub.Waits(client, id, nodes) },
		HoldEvents:   func(client string, id jobs.ID) func() { return g.hub.HoldUntilReply(client, id) },
		PriorityUser: cfg.PriorityUser, MaxWaiting: cfg.MaxWaiting, Room: cfg.Room, Quota: cfg.Quota, GPUs: cfg.GPUs, Turns: cfg.Turns, Held: cfg.Held, Stopped: cfg.Stopped,
		Explain: g.versions.Explain, Account: g.accountVersion, Logger: g.log, Now: cfg.Now,
		QueueLimit: cfg.QueueLimit, PaidWorker: cfg.PaidWorker, PageQueued: func(ctx context.Context, job *jobs.Submit) { g.repeats.Queued(ctx, job) },
	})
	g.takes = takes.New(takes.Config{Tables: cfg.Tables, Documents: g.userdata, Media: g.media, Known: g.caps, Jobs: g.reader, Submit: g.prompts.Repeat, Propose: cfg.Propose, Quotas: g.quotas, Bound: cfg.Bound, Shots: g.shots, References: films.ReferenceNames})
	g.cut = &cut.Service{Documents: g.userdata, Takes: g.takes, Shots: g.shots, Media: g.media, Dailies: cfg.Tables.Dailies, Film: g.film, Files: cfg.Tables.Files, Propose: cfg.Propose, Blobs: cfg.Blobs, Now: cfg.Now}
	g.shared = &shared.Handler{
		Store: shared.NewStore(sharingTables(cfg.Tables), cfg.Blobs, cfg.Called), Instructor: cfg.PriorityUser, Takes: g.takes, TakeRows: cfg.Tables.Takes, History: g.reader.Made,
		Catalogue: cfg.Tables.Catalogue, Documents: g.userdata, Media: g.media, Propose: cfg.Propose, Quotas: g.quotas, RenderTitle: g.cut.RenderTitle,
	}
	g.film.Cut, g.cut.Comments = g.cut, g.shared.Store.MarkersByTake
	g.failures = &failures.Handler{Tables: cfg.Tables, Jobs: g.reader, Submit: g.prompts.Retry, Propose: cfg.Propose, Quotas: g.quotas}
	g.dailies = &dailies.Desk{Tables: cfg.Tables, Takes: g.takes, Prompts: g.prompts, Known: g.caps, Propose: cfg.Propose, Quotas: g.quotas, Now: cfg.Now, History: g.reader}
	g.addNewTakes()
	g.models = &ownmodels.Desk{Catalogue: cfg.Tables.Catalogue, Live: cfg.Models, Most: cfg.MaxUpload, Known: g.caps, Hub: hub.New(nil), Take: cfg.Take, Propose: cfg.Propose, Quotas: g.quotas}
	g.packs = &ownpacks.Desk{Leader: cfg.Packs, Quotas: g.quotas}
	g.uploads = &uploads.Desk{Dir: cfg.UploadDir, Most: cfg.MaxUpload, Media: g.media, Models: g.models, People: cfg.Tables.People, Quotas: g.quotas}
	g.uploads.IsFrame = func(u cluster.User, content cluster.Ref) (is bool) {
		cfg.Tables.Files(func(t *files.Table) { is = lineage.IsFrame(t, u, content) })
		return is
	}
	g.carry = carry.New(carry.Config{
		Takes: g.takes, Documents: g.userdata, InputFile: g.media.UserFile, Uploads: g.media.Uploads, Blobs: cfg.Blobs, Entry: g.reader.Made, Catalogue: cfg.Tables.Catalogue,
		Markers: g.shared.Store.MarkersByTake, Cut: g.cut.Export, OpenClean: g.shared.Store.OpenClean, Prober: g.media.Prober(), Known: g.caps,
	})
	g.apiv2 = apiv2.New(apiv2.Config{Tables: cfg.Tables, Prompts: g.prompts, Reader: g.reader, Media: g.media, Turns: cfg.Turns, Subscribe: cfg.Subscribe, Holds: cfg.SignIn.Holds})
	g.krita = &krita.Desk{Media: g.media, Known: g.caps}
	g.uploads.Thumbnails = uploads.NewThumbnails(g.media, converter)
	g.frames = &frames.Service{Take: g.takes.Source, Files: cfg.Tables.Files, Media: g.media, Runner: converter, Quotas: g.quotas, Propose: cfg.Propose, Logger: g.log}
	g.render = render.New(render.Config{
		Timeline: g.cut.Timeline, Upload: g.cut.UploadClip, KeepVersion: g.cut.KeepRendered, Record: g.cut.RecordRender, Frames: g.frames, Runner: converter, Blobs: cfg.Blobs, Quotas: g.quotas, Propose: cfg.Propose, Account: g.accountVersion, Logger: g.log, Now: cfg.Now,
	})
	g.vhs = vhs.New(vhs.Config{Files: cfg.Tables.Files, Blobs: cfg.Blobs, ServeFile: g.media.Whole, Converter: converter, Logger: g.log})
	g.rgthree = &rgthree.Handler{Workshop: g.caps}
	g.missing = missingroutes.New(missingroutes.Config{
		Jobs: cfg.Tables.Jobs, Request: g.reader.Item, Classes: g.caps.Info, Owners: g.caps.RouteOwners, Propose: cfg.Propose, Changed: func(u cluster.User) { g.hub.Refresh(u) }, Logger: g.log,
	})
	g.life, g.end = context.WithCancel(context.Background())
	g.lately = lately{cfg.Replica, g.life}
	g.login = login.New(g.life, cfg.SignIn, g.log)
	g.login.Title = func() string { return g.course().Title }
	g.login.WorksInComfyUI = g.worksInComfyUI
	g.last = &lastwork.Finder{Tables: cfg.Tables, Reader: g.reader, Document: g.userdata.Document, Shots: g.shots, Titles: g.workflowTitles}
	g.looks = &looks.Desk{Life: g.life, TimeZone: g.timeZone, SignIn: cfg.SignIn, Tables: cfg.Tables, Last: g.last, Memory: g.memory, Files: cfg.Frontend, Online: cfg.Online}
	g.admin = adminproxy.New(adminproxy.Config{Handler: cfg.Admin, File: cfg.AdminFile, Login: g.login, Logger: g.log})
	g.hub = live.New(live.Config{
		Tables: cfg.Tables, Watch: cfg.Watch, Subscribe: g.subscribeWithMonitor, Tell: cfg.Tell, Jobs: g.reader, Flags: g.caps.Flags(),
		Holds: cfg.SignIn.Holds, Dismissed: func() { g.admin.Dismiss(cfg.SignIn.Holds) },
		HeldUp: g.prompts.HoldsUp, Class: g.seats.Message, Ended: g.prompts.Ended, Catalogue: g.caps.Changed, Logger: g.log, Now: cfg.Now,
		BriefClass: g.seats.BriefMessage, SharesVersion: g.shared.Version, Fallback: cfg.Fallback,
	})
	g.routes = newRouter(g)
	g.server = &fasthttp.Server{
		Handler: g.serve, Name: "comfyume", NoDefaultServerHeader: true, NoDefaultContentType: true,
		StreamRequestBody: true, DisablePreParseMultipartForm: true, MaxRequestBodySize: int(cfg.MaxUpload),
		ReadBufferSize: maxHeader, WriteBufferSize: 16 << 10, ReduceMemoryUsage: true,
		// Else Close of a socket does nothing, and a page that does not read is
		// never cut off. Whoever upgrades closes.
		KeepHijackedConns: true,
		ConnState:         rested,
		ReadTimeout:       headerWithin, IdleTimeout: idleTimeout, CloseOnShutdown: true, Logger: fasthttpLog{g.log},
		ErrorHandler: g.badRequest,
	}
	g.http2 = h2.New(h2.Config{
		Handler: g.serve, ErrorHandler: g.badRequest, MaxHeaderBytes: maxHeader,
		ReadTimeout: headerWithin, StallTimeout: listener.StallTimeout, IdleTimeout: idleTimeout, Logger: g.log,
	})
	g.server.NextProto(h2.Protocol, g.http2.ServeConn)
	return g
}

// Run serves until ctx ends.
func (g *Gateway) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer g.end() // last: answers on their way still commit
	// Before the first request: a page that loads now must not see an empty list
	// of nodes, and a page that was cut off by a restart comes back at once.
	g.hub.Begin()
	g.caps.Reload(ctx)
	hubDone := make(chan error, 1)
	go func() { hubDone <- g.hub.Run(ctx) }()
	var aside sync.WaitGroup
	aside.Go(func() { g.templates.Run(ctx) })
	aside.Go(func() { g.caps.Run(ctx) })
	aside.Go(func() { g.media.Expire(ctx) })
	aside.Go(func() { g.uploads.Expire(ctx) })
	aside.Go(func() { g.render.Run(ctx) })
	defer aside.Wait()
	defer cancel()
	served := make(chan error, 1)
	go func() { served <- g.server.Serve(g.cfg.Listener) }()
	var err error
	select {
	case <-ctx.Done():
	case err = <-served:
		err = fmt.Errorf("the gateway stopped: %w", errors.Join(err, errors.New("listener closed")))
	case err = <-hubDone:
		hubDone <- nil
	}
	cancel()
	shut, done := context.WithTimeout(context.Background(), shutWithin)
	defer done()
	g.admin.Close(shut)
	g.apiv2.Close()
	g.hub.CloseAll() // sockets are hijacked: the server does not know them
	aside.Go(func() { g.http2.Shutdown(shut) })
	if e := g.server.ShutdownWithContext(shut); e != nil && !errors.Is(e, context.DeadlineExceeded) {
		err = errors.Join(err, e)
	}
	if shut.Err() != nil {
		g.log.Debug("shutdown timed out with requests still open")
	}
	return errors.Join(err, <-hubDone)
}

// headerWithin is how long a header may take: a page's arrives at once. A body
// gets bodyWithin, but only from somebody who is signed in: video is large and
// lines are slow.
const (
	headerWithin = 20 * time.Second
	bodyWithin   = 6 * time.Hour
)

// Limits of both protocols.
const (
	maxHeader   = 16 << 10 // bytes
	idleTimeout = 2 * time.Minute
)

// shutWithin bounds how long answers that are on their way may take at the end.
const shutWithin = 5 * time.Second

// fasthttpLog lets the server's own complaints reach the log at debug: broken
// connections are the internet's weather.
type fasthttpLog struct{ s *slog.Logger }

func (l fasthttpLog) Printf(format string, args ...any) { l.s.Debug(fmt.Sprintf(format, args...)) }

// Sockets counts the open pages of each user.
func (g *Gateway) Sockets() map[cluster.User]int { return g.hub.Pages() }

// TemplateSet is the workshop's workflows now, with every change that this server has applied.
// It must not be called while a table is being read.
func (g *Gateway) TemplateSet() *templates.Set { return g.templates.Refresh() }

// TemplatesProblem is what is wrong with the templates folder, "" if nothing is; file says
// that it is a file in it.
func (g *Gateway) TemplatesProblem() (what string, file bool) {
	if what, file = g.templates.Problem(); what != "" {
		return what, file
	}
	what = g.templates.Now().KeysProblem(g.caps.Info())
	return what, what != ""
}

// LackingAt compares each template with each worker: what one lacks another may
// have. Known are the workers that could be compared.
func (g *Gateway) LackingAt() (lacks []templates.WorkerLacks, known []cluster.WorkerID) {
	return g.caps.LackingAt()
}

// Packs lists the packs of custom nodes that workers have.
func (g *Gateway) Packs() []capabilities.Pack { return g.caps.Packs() }

// AllowPack lets pages have a pack in the form whose digest begins so; "" stands for
// the only one that they do not have.
func (g *Gateway) AllowPack(ctx context.Context, name, form string) error {
	return g.caps.AllowPack(ctx, name, form)
}

// Unfit lists the workers whose descriptions pages do not get.
func (g *Gateway) Unfit() []capabilities.Unfit { return g.caps.Unfit() }

// LoadDefinitions reads the workers' node definitions now, if they have changed.
func (g *Gateway) LoadDefinitions(ctx context.Context) { g.caps.Reload(ctx) }

// LoadingDefinitions reports whether the first worker's node definitions are still being read.
func (g *Gateway) LoadingDefinitions() bool { return g.caps.Loading() }

// LoadedDefinitions lists the worker descriptions that /object_info includes. It is never nil.
func (g *Gateway) LoadedDefinitions() []cluster.Ref { return g.caps.Loaded() }

// Documents are what people's pages keep.
func (g *Gateway) Documents() *userdata.Store { return g.userdata }

// Media is people's files.
func (g *Gateway) Media() *media.Store { return g.media }

// Submit validates a POST /prompt body for a user and answers after the job
// was committed. Errors are *comfy.PromptError (ComfyUI's own refusals) or
// *cluster.Error.
func (g *Gateway) Submit(ctx context.Context, user cluster.User, body []byte) (comfy.PromptResponse, error) {
	return g.prompts.Submit(ctx, user, body)
}

// Prepare makes the job of a request without queueing it. Errors are those of Submit.
func (g *Gateway) Prepare(user cluster.User, req *comfy.PromptRequest) (*jobs.Submit, error) {
	return g.prompts.Prepare(user, req)
}

// accountVersion changes when a username passes to someone else, or all its sessions end.
func (g *Gateway) accountVersion(u cluster.User) (version string) {
	g.cfg.Tables.People(func(t *people.Table) {
		person, _ := t.Person(u)
		version = fmt.Sprint(person.Created, t.Era(u), person.Hash)
	})
	return version
}

// Classes are those that workers have; nil while none is known.
func (g *Gateway) Classes() *workflow.ObjectInfo { return g.caps.Info() }

// Secrets returns the tokens that came with a job, for its worker.
func (g *Gateway) Secrets(ctx context.Context, id jobs.ID) (map[string]string, bool) {
	return g.prompts.Secrets(ctx, id)
}

// Resubmission makes the POST /prompt body that queues an ended job's workflow
// again, for the same pages. It returns an error if the workflow has a paid node.
func (g *Gateway) Resubmission(ctx context.Context, id jobs.ID) ([]byte, error) {
	return g.prompts.Resubmission(ctx, id)
}

// ProblemsOf finds problems: the last of a user, or those whose error id begins
// with id. Newest first.
func (g *Gateway) ProblemsOf(u cluster.User, id string) []status.Request {
	g.problems.ForgetBefore(g.course().Since)
	return g.problems.Find(u, id)
}

// Problems are the last refused or failed requests of every user, newest first
// for each.
func (g *Gateway) Problems() map[cluster.User][]status.Request {
	g.problems.ForgetBefore(g.course().Since)
	return g.problems.All()
}
