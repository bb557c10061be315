package status

import (
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
)

// Printed is the end of a ComfyUI's log.
type Printed struct {
	Worker cluster.WorkerID `cbor:"1,keyasint" json:"worker"`
	Lines  []Line           `cbor:"2,keyasint" json:"lines"`
}

// Line is one line that was printed.
type Line struct {
	At   int64  `cbor:"1,keyasint" json:"at"` // milliseconds since 1970, by that node's clock
	Text string `cbor:"2,keyasint" json:"text"`
}

// PassKind is what lets somebody in without a password.
type PassKind string

// The kinds of passes.
const (
	PassLink  PassKind = "link"  // signs a browser in, once
	PassToken PassKind = "token" // lets a program in, sent as a Bearer
)

// Pass lets User in. Its text is shown to who asked for it and stands nowhere.
type Pass struct {
	User  cluster.User `json:"user"`
	Kind  PassKind     `json:"kind"`
	Text  string       `json:"text"`  // the link's address, or the token
	Until int64        `json:"until"` // milliseconds since 1970
}

// MaxTroubles bounds the requests and the jobs of Troubles.
const MaxTroubles = 50

// Troubles is what went wrong for one person, or behind an error id.
type Troubles struct {
	Schema   int       `json:"schema_version"`
	Of       string    `json:"of"`
	Requests []Request `json:"requests"` // answered with a status >= 400, newest first
	Jobs     []Job     `json:"jobs"`     // open ones first, then the newest
	Silent   []string  `json:"silent"`   // nodes that did not say what they refused
}

// Request is one that was not answered as a person hoped.
type Request struct {
	At     int64        `json:"at"`
	User   cluster.User `json:"user"`
	Node   string       `json:"node"` // whose door it was, and whose log has the line
	Method string       `json:"method"`
	Route  string       `json:"route"` // its pattern, "" = none
	Path   string       `json:"path"`
	Status int          `json:"status"`
	Text   string       `json:"text"`
	Cure   string       `json:"cure"`
	ID     string       `json:"id"` // as the person's dialog shows it
	// Advice is Cure for the instructor, if Cure needs a terminal.
	Advice string `json:"advice,omitempty"`
}

// MinPrefix is the shortest beginning of an id that names a job, or an error.
const MinPrefix = 4

// SchemaVersion rises when a field of View changes its meaning or goes away.
const SchemaVersion = 1

// View is everything the page shows. Times are milliseconds since 1970 by the
// serving node's clock, 0 = never: the page works out ages itself, so a row
// that does not change is not sent again.
type View struct {
	Schema    int       `json:"schema_version"`
	Now       int64     `json:"now"`
	Head      Head      `json:"head"`
	Counts    Counts    `json:"counts"`
	Nodes     []Node    `json:"nodes"`
	Workers   []Worker  `json:"workers"`
	Queue     []Job     `json:"queue"` // running first, then waiting in queue order; at most MaxQueue
	More      int       `json:"more"`  // open jobs beyond Queue
	Recent    []Job     `json:"recent"`
	Attention []Problem `json:"attention"`
	People    []Person  `json:"people"`
	Audit     []Act     `json:"audit"`
	Log       Log       `json:"log"`
	Backups   []Backup  `json:"backups,omitempty"`
	Packs     []Pack    `json:"packs"`
	Classroom Classroom `json:"classroom"`
	Frontend  Frontend  `json:"frontend"`
	// Templates are the workshop's workflows, each with the workers that can run it.
	Templates []Template `json:"templates"`
	// Connections are the outside services that can be set up on the Connections page.
	Connections []Connection `json:"connections,omitempty"`
	// PaidWorkers only run jobs that call a paid service. They are not GPUs, so Workers leaves them out.
	PaidWorkers []Worker `json:"paid_workers"`
	// PaidOnGPUs holds the GPU usage of such jobs in the last 24 hours.
	PaidOnGPUs PaidUse `json:"paid_on_gpus"`
	// Readiness holds the conditions that matter before a class but need no attention now, such as a missing rehearsal.
	Readiness []Problem       `json:"readiness,omitempty"`
	Checklist []ChecklistStep `json:"checklist,omitempty"`
	// Problems is doctor's list without the checks that passed: Attention, Readiness, and what the last
	// check of the machines found. Assistants and GPU-only machines get neither it nor Verdict.
	Problems []Finding `json:"problems,omitempty"`
	Verdict  Verdict   `json:"verdict,omitzero"`
	// Machines joins Nodes, Workers, PaidWorkers and the rentals. A view from an older server has none.
	Machines []Machine `json:"machines,omitempty"`
	// Standbys are the servers that could continue the class.
	Standbys []StandbyServer `json:"standbys,omitempty"`
	// MachineNames gives the name that pages use for a rented machine, such as "GPU 1", by Rental.Name.
	MachineNames map[string]string `json:"machine_names,omitempty"`
	// Display is Costs.Display. Assistants don't get it.
	Display operations.DisplayRate `json:"display,omitzero"`
	// Unlisted holds the problems that a row of Attention replaces. Metrics count them, and their notifications stay open.
	Unlisted []Problem `json:"-"`
}

// PaidUse is the GPU time and cost of some jobs that only called a paid service.
type PaidUse struct {
	Jobs int  `json:"jobs"`
	Used Used `json:"used"`
}

// Template is one of the workshop's workflows.
type Template struct {
	Name  string             `json:"name"`
	Runs  []cluster.WorkerID `json:"runs"`            // on which it can
	Lacks string             `json:"lacks,omitempty"` // what the others have not, in words

	Title     string      `json:"title,omitempty"`
	Thumbnail cluster.Ref `json:"thumbnail,omitempty"` // from its rehearsal, or from the official catalogue

	Default bool     `json:"default,omitempty"` // it opens first
	NoLink  []string `json:"no_link,omitempty"` // required models that have no download link, as FOLDER/FILE

	Hidden    bool              `json:"hidden,omitempty"`
	Source    string            `json:"source,omitempty"`    // added, replaced (added in place of a folder's file), folder or example
	Makes     string            `json:"makes,omitempty"`     // video, image or audio
	Rehearsal operations.Result `json:"rehearsal,omitempty"` // passed or failed, if this version was rehearsed
	Licences  []string          `json:"licences,omitempty"`  // of one from the official catalogue
	Changed   int64             `json:"changed,omitempty"`   // when its workflow last changed

	Version      cluster.Ref       `json:"version,omitempty"`       // its checksum
	LoadsImage   bool              `json:"loads_image,omitempty"`   // it takes an image as input
	MissingNodes []string          `json:"missing_nodes,omitempty"` // some of the node classes that no GPU has
	Proven       operations.Result `json:"proven,omitempty"`        // its rehearsal result with the current GPUs, ComfyUI and node packs
	Problem      *Problem          `json:"problem,omitempty"`       // the first thing to fix
	Capture      Capture           `json:"capture,omitzero"`
	Purpose      string            `json:"purpose,omitempty"` // such as "Video from an image"

	Flat bool `json:"flat,omitempty"` // the rehearsal in Proven gave one flat colour

	Paid     bool `json:"paid,omitempty"`      // it calls a paid service
	PaidOnly bool `json:"paid_only,omitempty"` // it calls a paid service and needs no GPU
	// FP8File names a smaller version of one of its models, if one of its notes links to that.
	FP8File string `json:"fp8_file,omitempty"`
	// LinksAgree is set if a gateway has checked that no conflict between model links stops its jobs.
	LinksAgree bool `json:"links_agree,omitempty"`
}

// Bounds of the lists.
const (
	MaxQueue  = 200
	MaxRecent = 50
	MaxAudit  = 50
)

// Head says whose page this is and what the workshop can survive.
type Head struct {
	Node     string   `json:"node"` // that serves the page
	Version  string   `json:"version"`
	Leader   string   `json:"leader"` // name, "" = none
	Term     uint64   `json:"term"`
	Voters   int      `json:"voters"`
	Ready    bool     `json:"ready"`
	Degraded []string `json:"degraded"`
	Survives string   `json:"survives"` // a sentence
	ReadOnly string   `json:"readonly"` // why nothing can be changed from here, "" = it can
	// SurvivesSummary and ReadOnlySummary say the same for the instructor.
	SurvivesSummary string `json:"survives_summary,omitempty"`
	ReadOnlySummary string `json:"readonly_summary,omitempty"`
	// Via is the node whose view this is, if it is not this one's own, and Seen
	// when it was fetched.
	Via   string `json:"via,omitempty"`
	Seen  int64  `json:"seen,omitempty"`
	Mode  string `json:"mode"` // of the queue
	Level uint32 `json:"level"`
	// Pauses are what is held up, in words; Paused says that everything is.
	Paused bool   `json:"paused"`
	Class  string `json:"class,omitempty"` // what the class does, in words; "" = everybody runs freely
	Doing  string `json:"doing"`           // the same in a word: free, demo, hands-off, sprint or wind-down
	Until  int64  `json:"until,omitempty"` // of wind-down
	// Alone is since when there is no leader, 0 = there is one; Lost the voters that do not answer.
	Alone int64    `json:"alone,omitempty"`
	Lost  []string `json:"lost,omitempty"`
	// Address is where people come in, Certificate until when it is safe there; 0 = plain HTTP.
	Address     string  `json:"address,omitempty"`
	Certificate int64   `json:"certificate,omitempty"`
	Pauses      []Pause `json:"pauses"`
	// SpareAddress is the public address of the standby that has taken over or could, or "".
	SpareAddress string `json:"spare_address,omitempty"`
	// TakenOver is set while a standby is serving the class.
	TakenOver bool `json:"taken_over,omitempty"`
	// Renting is set while the workshop rents GPUs by itself, so having none can be normal.
	Renting bool `json:"renting,omitempty"`
	// PaidClass is set while reserved workers have the nodes for all of the course's templates, so it needs no GPU.
	PaidClass bool `json:"paid_class,omitempty"`
	// Course is the current course. It is nil in a view from an older server.
	Course *Course `json:"course,omitempty"`
	// TimeZone is the IANA name of the workshop's time zone, "" = not set.
	TimeZone string `json:"time_zone,omitempty"`
	// DynamicVRAM is the value of the workshop setting dynamic-vram, "" = not set.
	DynamicVRAM string `json:"dynamic_vram,omitempty"`
	// NextStart is when a job queued now by a typical participant with no other jobs is expected to start,
	// rounded up to the minute, or down if a GPU is free. 0 = no estimate, for example while the queue is paused.
	NextStart int64 `json:"next_start,omitempty"`
	// Stopped or Standby is set while no job can start. Both are empty in a view from an older server.
	Stopped *Stop   `json:"stopped,omitempty"`
	Standby Standby `json:"standby,omitempty"`
}

// Pause is one thing that is held up.
type Pause struct {
	Scope string `json:"scope"` // all, user/NAME or worker/ID
	Actor string `json:"actor"`
	Why   string `json:"why,omitempty"`
	At    int64  `json:"at"`
}

// Log is the replicated log, for those who look after it.
type Log struct {
	Workshop   string   `json:"workshop"` // its id
	Generation string   `json:"generation"`
	Last       uint64   `json:"last_index"`
	Copied     uint64   `json:"copied_index"` // up to here entries are on two machines; 0 = not known
	Servers    []Server `json:"servers"`
}

// Server is one member of the log.
type Server struct {
	Node    string `json:"node"`
	Part    string `json:"part"` // leader, voter, stand-by or copy
	Index   uint64 `json:"index"`
	Lag     uint64 `json:"lag"`     // entries behind the newest
	Contact int64  `json:"contact"` // when the leader last heard of it, if that was a while ago; 0 = now, or not known
}

// Counts stand at the top.
type Counts struct {
	Waiting   int `json:"waiting"`
	Running   int `json:"running"`
	Done      int `json:"done"`
	Failed    int `json:"failed"`
	Cancelled int `json:"cancelled"`
	Online    int `json:"online"` // people with an open page
	People    int `json:"people"`
	// AtRisk counts the files that are on one machine only, as far as the machines
	// that answer know. Backups are not counted.
	AtRisk int `json:"at_risk"`
}

// Node is one machine.
type Node struct {
	ID      cluster.NodeID `json:"id"`
	Name    string         `json:"name"`
	Roles   []cluster.Role `json:"roles"`
	State   string         `json:"state"` // alive, slow, dead, silent or left
	Since   int64          `json:"since"` // of State, 0 = not known
	Version string         `json:"version"`
	Level   uint32         `json:"level"`
	Leader  bool           `json:"leader"`
	Voter   bool           `json:"voter"`
	Part    string         `json:"part"`              // in the log: leader, voter, stand-by, copy or ""
	Disk    int            `json:"disk"`              // per cent used where the state is kept, -1 = unknown
	Space   *Space         `json:"space,omitempty"`   // the same disk in bytes, nil = unknown
	Seen    int64          `json:"seen"`              // its last report if that was a while ago; 0 = now (alive or slow) or never
	Drained string         `json:"drained,omitempty"` // by whom it gets no new jobs
	Waits   string         `json:"waits,omitempty"`   // what it waits for to be part of the workshop
	Door    string         `json:"door,omitempty"`    // where people come in there now, "" = nowhere
	Standby bool           `json:"standby,omitempty"` // see View.Standbys
	// Joining is set for the few seconds between a machine's registration and its first report.
	Joining bool `json:"joining,omitempty"`
	// PaidServices is set if the whole machine is reserved for paid services.
	PaidServices bool `json:"paid_services,omitempty"`
	// What it costs, if its price was given: an hour, and so far.
	Price    int64  `json:"price,omitempty"` // micro-units of Currency
	Spent    int64  `json:"spent,omitempty"`
	Currency string `json:"currency,omitempty"`
}

// Worker is one ComfyUI process.
type Worker struct {
	ID       cluster.WorkerID `json:"id"`
	Name     string           `json:"name"` // GPU 1, GPU 2, in the order in which they were first seen
	Node     string           `json:"node"`
	State    string           `json:"state"`
	Since    int64            `json:"since"`
	ComfyUI  string           `json:"comfyui"`
	Device   string           `json:"device"`
	VRAM     int64            `json:"vram"` // bytes, of the device; 0 = unknown
	VRAMFree int64            `json:"vram_free"`
	Job      *jobs.ID         `json:"job,omitempty"`
	Percent  int              `json:"percent"`        // of Job, -1 = unknown
	At       string           `json:"at"`             // node of the graph of Job that runs
	Stage    jobs.Stage       `json:"stage,omitzero"` // of Job
	Detail   string           `json:"detail"`         // last error, or what it waits for
	Ours     bool             `json:"ours"`           // its agent started it: it can be restarted and its log read
	Starts   int              `json:"starts,omitempty"`
	Load     int              `json:"load"`               // of the GPU, per cent, -1 = unknown
	Heat     int              `json:"heat"`               // degrees Celsius, -1 = unknown
	Models   []string         `json:"models,omitempty"`   // in its memory, as far as its jobs tell
	Swaps    int              `json:"swaps"`              // of the last hour: starts for which models had to be loaded
	Loading  int              `json:"loading_s"`          // seconds that this took, as far as it is known
	Lacks    []string         `json:"lacks,omitempty"`    // of the workshop's templates: "name: what it has not"
	Frontend string           `json:"frontend,omitempty"` // version that this ComfyUI is made for

	Isolation Isolation `json:"isolation,omitempty"`
	// CancelsTasks reports that its agent cancels a job's asynchronous nodes when the job ends.
	CancelsTasks bool `json:"cancels_tasks,omitempty"`
}

// Backup is a place of backups, as the node sees it that keeps them there.
type Backup struct {
	Node    string `json:"node"`
	Place   string `json:"place"`
	Name    string `json:"name"` // of the last one
	Made    int64  `json:"made"` // 0 = none yet
	Files   int    `json:"files"`
	Bytes   int64  `json:"bytes"`
	Missing int    `json:"missing"`
	Lost    int    `json:"lost,omitempty"` // files that it leaves out because they are marked as lost
	Proven  int64  `json:"proven"`         // last restore that brought everything back, 0 = none yet
	Problem string `json:"problem,omitempty"`
	Offline bool   `json:"offline,omitempty"` // the machine that writes them is not responding

	ChangedSinceTest BackupChange `json:"changed_since_test,omitempty"` // if set, Proven is 0
	SameDisk         bool         `json:"same_disk,omitempty"`          // it is a folder on the disk that has the workshop's data
}

// Pack is a pack of custom nodes that brings scripts for participants' pages.
type Pack struct {
	Name  string     `json:"name"`
	Given bool       `json:"given"` // pages get them
	Since int64      `json:"since"` // when a person decided, 0 = it waits for that
	Forms []PackForm `json:"forms"`
}

// PackForm is one form of its files, as workers have them.
type PackForm struct {
	Form    cluster.Ref        `json:"form"`    // its digest
	Given   bool               `json:"given"`   // it is the one that pages get
	Workers []cluster.WorkerID `json:"workers"` // some of those that have it
	Files   int                `json:"files"`
	Bytes   int64              `json:"bytes"`
}

// Job is one row of Queue or Recent.
type Job struct {
	User     cluster.User `json:"user"`
	Prompt   string       `json:"prompt_id"`
	Number   int64        `json:"number"`
	Title    string       `json:"title"`
	State    jobs.State   `json:"state"`
	Position int          `json:"position"` // 1 = next, 0 = not waiting
	Created  int64        `json:"created"`
	Started  int64        `json:"started"`
	Ended    int64        `json:"ended"`
	Worker   string       `json:"worker"`
	Percent  int          `json:"percent"`         // -1 = unknown
	At       string       `json:"at"`              // node of the graph that runs
	Stage    string       `json:"stage,omitempty"` // of a running job, such as "Sampling, pass 1 of 2"
	Reason   string       `json:"reason"`          // why it waits, failed or was cancelled
	Cure     string       `json:"cure,omitempty"`  // of a failed one: what can be done
	Outputs  int64        `json:"outputs"`
	Strikes  uint8        `json:"strikes"`
	GPU      int64        `json:"gpu,omitempty"`  // milliseconds that it has held a GPU
	Cost     int64        `json:"cost,omitempty"` // micro-units of Currency
	Currency string       `json:"currency,omitempty"`
	// What is expected while it waits: Start is a time, 0 = not known; Load (of
	// models) and Run are milliseconds.
	Start int64 `json:"expected_start,omitempty"`
	Load  int64 `json:"expected_load,omitempty"`
	Run   int64 `json:"expected_run,omitempty"`
	End   int64 `json:"expected_end,omitempty"` // of a running job
	// Blocked is set for a waiting job that no GPU could take even if it were next, such as one whose
	// model is still downloading. Reason says why.
	Blocked bool `json:"blocked,omitempty"`
	// ReasonIsPause is set if Reason says that the queue or the job's owner is paused.
	ReasonIsPause bool `json:"reason_is_pause,omitempty"`
	// Copies is on how many machines the job is known to be, 0 = not known.
	Copies int `json:"copies,omitempty"`
	// Advice is Cure for the instructor, if Cure needs a terminal.
	Advice string `json:"advice,omitempty"`
	// Paid is set if the job has a paid node, whose charge stands if it is interrupted.
	Paid bool `json:"paid,omitempty"`
}

// Level of a Problem.
type Level string

// The levels.
const (
	Fail Level = "fail"
	Warn Level = "warn"
)

// Problem is one line of Attention: what is wrong and what to do.
type Problem struct {
	Level Level        `json:"level"`
	What  string       `json:"what"`
	Short string       `json:"short,omitempty"` // the same in a few words, where there is room for no more
	Cure  string       `json:"cure"`
	User  cluster.User `json:"user,omitempty"`
	Since int64        `json:"since"`
	// Cause names it, if it is worth a message to somebody who is not looking: KIND, KIND@NODE if only that
	// node can know of it, KIND#STAGE if it is told again at each stage.
	Cause string `json:"cause,omitempty"`

	Condition
}

// NoGPU is the Cause of a workshop in which no GPU works.
const NoGPU = "no-gpu"

// LeftOverReason is the Reason of a waiting job that was queued during the last class or the night after it.
const LeftOverReason = "Class has ended, so this job won't start a paid GPU. It will run when a GPU is next available."

// Person is one cell of the people grid.
type Person struct {
	Name     cluster.User `json:"name"`
	Online   int          `json:"online"` // open pages
	Disabled bool         `json:"disabled"`
	Visited  int64        `json:"visited"`
	Waiting  int          `json:"waiting"`
	Running  int          `json:"running"`
	Title    string       `json:"title"` // how people call them; their name if nobody said
	Error    string       `json:"error"` // of their last job, "" when it went well
	Cure     string       `json:"cure,omitempty"`
	Failures int          `json:"failures,omitempty"`  // jobs that failed one after the other, up to now
	FailedAt int64        `json:"failed_at,omitempty"` // when the last of them did
	Hand     int64        `json:"hand,omitempty"`      // since when their hand is up, 0 = it is not
	HandText string       `json:"hand_text,omitempty"`
	Look     bool         `json:"look,omitempty"` // their ComfyUI may be looked at now
	Disk     int64        `json:"disk"`           // bytes of their files
	Bound    int64        `json:"disk_bound,omitempty"`
	Used     Used         `json:"used"` // by their jobs, as far as the table still has them

	// Enrolled is set if the account was imported or added by a command, rather than generated.
	Enrolled bool `json:"enrolled,omitempty"`
	// Instructor is set for the instructor's own workspace, which is not a member of the class.
	Instructor bool `json:"instructor,omitempty"`
	// Advice is Cure for the instructor, if Cure needs a terminal.
	Advice string `json:"advice,omitempty"`
	// PriorityUntil is when their jobs stop going first, or 0 if they have no priority.
	PriorityUntil int64 `json:"priority_until,omitempty"`
	// ViewDeclined is when they declined to have their workspace viewed, or 0.
	ViewDeclined int64 `json:"view_declined,omitempty"`
}

// Act is one line of the audit.
type Act struct {
	At    int64  `json:"at"`
	Actor string `json:"actor"`
	What  string `json:"what"`
}

// Verb is what a button asks for.
type Verb string

// The verbs.
const (
	CancelJob     Verb = "cancel"
	RetryJob      Verb = "retry"  // queue it again, as its user did
	FrontJobs     Verb = "front"  // to the very front, in the order of Jobs
	MoveJobs      Verb = "move"   // Jobs go before Before, in the order in which pages show what waits; without it to the end
	UnmoveJobs    Verb = "unmove" // Jobs get their own places back
	DisablePerson Verb = "disable"
	EnablePerson  Verb = "enable"
	SignOutPerson Verb = "signout" // of every browser, and their links and tokens end
	PauseQueue    Verb = "pause"   // Scope: all, user/NAME or worker/ID
	ResumeQueue   Verb = "resume"  // likewise
	SetMode       Verb = "mode"
	NowJobs       Verb = "now"   // to the very front; running jobs are stopped for them
	SetClass      Verb = "class" // Mode: free, demo, hands-off, sprint (N jobs each), wind-down (Until)
	SetQuota      Verb = "quota" // of User, "" = everybody: Queued, N at work, Minutes of GPU a day; 0 = no bound
	SetDisk       Verb = "disk"  // of User, "" = everybody: their files may take Bytes; 0 = no bound
	BoostPerson   Verb = "boost" // User's jobs go first until Until; 0 ends it
	DrainNode     Verb = "drain" // no new jobs; running ones go on
	UndrainNode   Verb = "undrain"
	ForgetNode    Verb = "forget"
	RestartWorker Verb = "restart-worker" // end its ComfyUI and start it again
	StopWorker    Verb = "stop-worker"    // end it until it is started
	StartWorker   Verb = "start-worker"
	FreeWorker    Verb = "free-worker"    // let it give the GPU's memory back
	ReleaseWorker Verb = "release-worker" // return it to service
	PaidWorker    Verb = "paid-worker"    // reserve it for jobs that only call a paid service
	GPUWorker     Verb = "gpu-worker"     // undo that
	AllowPack     Verb = "allow-pack"     // pages get the files of Pack, in the form whose digest begins with Form
	ForbidPack    Verb = "forbid-pack"
	SayText       Verb = "say"     // Text to Users
	UnsayText     Verb = "unsay"   // takes back what was said at Until
	LowerHand     Verb = "hand"    // User's
	RecallHandout Verb = "recall"  // number N
	SetLesson     Verb = "lesson"  // begins the one called Text; "" ends it
	PlanDailies   Verb = "dailies" // in Night; without one they stop
	SetLooks      Verb = "looks"   // Mode told: the class knows that its workspaces may be looked at; ask: each is asked
)

// Verbs lists every verb.
func Verbs() []Verb {
	return []Verb{
		CancelJob, RetryJob, FrontJobs, DisablePerson, EnablePerson, SignOutPerson, PauseQueue, ResumeQueue, SetMode, NowJobs, MoveJobs, UnmoveJobs, SetClass, SetQuota, SetDisk, BoostPerson, DrainNode, UndrainNode, ForgetNode,
		RestartWorker, StopWorker, StartWorker, FreeWorker, ReleaseWorker, PaidWorker, GPUWorker, AllowPack, ForbidPack, SayText, UnsayText, LowerHand, RecallHandout, SetLesson, SetLooks, PlanDailies,
	}
}

// Action is what a button sends. Which fields count depends on the verb.
type Action struct {
	Verb   Verb             `json:"verb"`
	User   cluster.User     `json:"user,omitempty"`
	Prompt string           `json:"prompt_id,omitempty"`
	Jobs   []jobs.ID        `json:"jobs,omitempty"`
	Before *jobs.ID         `json:"before,omitempty"`
	Users  []cluster.User   `json:"users,omitempty"` // empty = everybody
	Text   string           `json:"text,omitempty"`
	Scope  string           `json:"scope,omitempty"`
	Mode   string           `json:"mode,omitempty"`
	Node   string           `json:"node,omitempty"` // name or id
	Why    string           `json:"why,omitempty"`
	Worker cluster.WorkerID `json:"worker,omitempty"`
	Within int64            `json:"within,omitempty"` // of a drain: after so many milliseconds what still runs goes elsewhere; 0 = never
	Pack   string           `json:"pack,omitempty"`
	Form   string           `json:"form,omitempty"`  // "" = the only one that pages do not have
	Lines  int              `json:"lines,omitempty"` // of a log; 0 = all that is kept
	Night  Night            `json:"night,omitzero"`
	// Followers makes cancel include every full render that would enter the queue after an earlier shot.
	Followers bool `json:"followers,omitempty"`
	// Numbers of class, quota and boost; Until is milliseconds since 1970.
	N       int64 `json:"n,omitempty"`
	Queued  int64 `json:"queued,omitempty"`
	Minutes int64 `json:"minutes,omitempty"`
	Bytes   int64 `json:"bytes,omitempty"`
	Until   int64 `json:"until,omitempty"`
}

// Filled is v with empty lists in place of missing ones: the page walks them all.
func (v View) Filled() View {
	v.Schema = SchemaVersion
	v.Head.Degraded, v.Head.Pauses, v.Log.Servers = list(v.Head.Degraded), list(v.Head.Pauses), list(v.Log.Servers)
	v.Nodes, v.Workers, v.Queue, v.Recent = list(v.Nodes), list(v.Workers), list(v.Queue), list(v.Recent)
	v.Attention, v.People, v.Audit, v.PaidWorkers = list(v.Attention), list(v.People), list(v.Audit), list(v.PaidWorkers)
	v.Packs, v.Templates, v.Classroom = list(v.Packs), append([]Template{}, v.Templates...), v.Classroom.filled() // others may read the same rows
	for i := range v.Templates {
		v.Templates[i].Runs = list(v.Templates[i].Runs)
	}
	return v
}

// Filled is t with empty lists likewise.
func (t Troubles) Filled() Troubles {
	t.Schema = SchemaVersion
	t.Requests, t.Jobs, t.Silent = list(t.Requests), list(t.Jobs), list(t.Silent)
	return t
}

func list[T any](s []T) []T {
	if s == nil {
		return []T{}
	}
	return s
}

// NewUser is a person's name and password, in requests and, when the password
// was made here, in answers.
type NewUser struct {
	Name     cluster.User `json:"name"`
	Password string       `json:"password,omitempty"` // "" asks for one to be made
}
