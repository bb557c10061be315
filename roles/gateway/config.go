package gateway

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
	"github.com/ahelme/comfyume/roles/gateway/dailies"
	"github.com/ahelme/comfyume/roles/gateway/frontend"
	"github.com/ahelme/comfyume/roles/gateway/internal/class/helppage"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/newtake"
	"github.com/ahelme/comfyume/roles/gateway/live"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/seat"
	"github.com/ahelme/comfyume/roles/gateway/signin"
	"github.com/ahelme/comfyume/roles/gateway/takes"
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
	Named func(hosts ...string) error
	// AwaitStart delays a request that needs a sign-in, for a bounded time, while the node is starting. It may be nil.
	AwaitStart func(context.Context)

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
	// Manual renders the participants' pages of the manual, for Help. Nil: only the participant guide.
	Manual helppage.Manual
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
	// Allowances lets forms warn before a job would exceed a limit. It may be nil.
	Allowances newtake.Allowances
	// NextStart is when a new job would start, in milliseconds since 1970; 0 = unknown. It may be nil.
	NextStart func() int64
	// StartOf replaces NextStart with an estimate for one person's job. It may be nil.
	StartOf func(context.Context, jobs.Job) int64
	// EndsOf estimates when each of several such jobs would end, if they were queued together. It may be nil.
	EndsOf func(context.Context, jobs.Job) []int64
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
	Now         func() time.Time // nil: cluster.Now
}

func (cfg Config) withDefaults() Config {
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	if cfg.Now == nil {
		cfg.Now = cluster.Now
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
	if cfg.Course == nil {
		cfg.Course = func() course.Table { return course.Table{} }
	}
	if cfg.TimeZone == nil {
		cfg.TimeZone = func() cluster.TimeZone { return cluster.TimeZone{} }
	}
	return cfg
}

// systemTables adds the course and the time zone, which Config has beside its Tables.
type systemTables struct {
	Tables
	cfg *Config
}

// Course returns the current course.
func (t systemTables) Course() course.Table { return t.cfg.Course() }

// TimeZone returns the workshop's time zone.
func (t systemTables) TimeZone() cluster.TimeZone { return t.cfg.TimeZone() }

// Level returns the agreed data format. Tables that aren't replicated have this release's.
func (t systemTables) Level() uint32 {
	if replicated, ok := t.Tables.(interface{ Level() uint32 }); ok {
		return replicated.Level()
	}
	return state.Level
}
