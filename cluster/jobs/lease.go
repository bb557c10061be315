package jobs

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// Claim is a worker asking for work.
type Claim struct {
	Worker  cluster.WorkerID `cbor:"1,keyasint" json:"worker"`
	Node    cluster.NodeID   `cbor:"2,keyasint" json:"node"`
	Classes map[string]bool  `cbor:"3,keyasint" json:"classes"` // node classes it can run; nil = unknown, takes anything
	Memory  Memory           `cbor:"20,keyasint,omitempty" json:"memory"`
	// Models are the model files that it lists, with slashes; nil = unknown, takes
	// anything. What needs one that another worker lists is not for this one. False: its copy is damaged.
	Models map[string]bool `cbor:"22,keyasint" json:"models"`
	// Holds are jobs that the worker has and goes on with: it asks ahead. What else
	// the table says it holds is taken back.
	Holds []Lease `cbor:"21,keyasint,omitempty" json:"holds,omitempty"`
	// Shared is the worker's GPU if other workers use it too, and its memory can be measured.
	Shared *SharedGPU `cbor:"23,keyasint,omitempty" json:"shared,omitempty"`
	// CancelsTasks reports that the agent cancels a job's asynchronous nodes when the job ends.
	CancelsTasks bool `cbor:"24,keyasint,omitempty" json:"cancels_tasks,omitempty"`

	// The scheduler sets the next three fields. They are not encoded, so a machine cannot set them.

	// PaidOnly limits the worker to jobs that only call a paid service.
	PaidOnly bool `cbor:"-" json:"-"`
	// NoPaidJobs is set if the worker's paid nodes could keep buying after their job.
	NoPaidJobs bool `cbor:"-" json:"-"`
	// PaidWorkers are the available PaidOnly workers. A GPU leaves them the jobs that they can run.
	PaidWorkers []Claim `cbor:"-" json:"-"`
}

// AnyCan reports whether one of the workers can run the job.
func AnyCan(workers []Claim, j *Job) bool {
	return slices.ContainsFunc(workers, func(c Claim) bool { return c.Can(j) })
}

// Can reports whether the job is for this kind of worker, and the worker has every class that it
// needs and a GPU on which it has not run out of memory yet.
func (c Claim) Can(j *Job) bool {
	if c.NoPaidJobs && j.APINodes || c.PaidOnly && !j.PaidOnly || j.PaidOnly && AnyCan(c.PaidWorkers, j) {
		return false
	}
	for _, m := range j.NoRoom {
		if !c.Memory.Roomier(m) {
			return false
		}
	}
	if c.Classes == nil {
		return true
	}
	for _, class := range j.Classes {
		if !c.Classes[class] {
			return false
		}
	}
	return true
}

// Roomier reports whether a job that ran out of memory on o may fit: it is
// another kind of GPU, and has more of it as far as that is known.
func (m Memory) Roomier(o Memory) bool {
	return m.Device != o.Device && (m.VRAM > o.VRAM || m.VRAM == 0 || o.VRAM == 0)
}

// Lease is the right to report on one attempt of a job.
type Lease struct {
	Job    ID               `cbor:"1,keyasint" json:"job"`
	Worker cluster.WorkerID `cbor:"2,keyasint" json:"worker"`
	Epoch  uint64           `cbor:"3,keyasint" json:"epoch"`
}

// Assignment is a lease with what the worker needs to begin.
type Assignment struct {
	Lease
	Row Job // with Body
}

// Verdict answers a renewal.
type Verdict string

// The verdicts.
const (
	Go   Verdict = "go"   // carry on
	Stop Verdict = "stop" // the user cancelled: interrupt, then Finish as cancelled
	Lost Verdict = "lost" // the lease is not yours any more: interrupt and forget
)

// Event is something a participant's page should see of a running job. Events
// are pictures and progress: they never enter the log, and losing one loses no
// work. Text is a whole ComfyUI message {"type":...,"data":...}, Binary a whole
// binary frame; prompt ids in both are already the user's.
type Event struct {
	Job       ID
	ClientID  string
	Epoch     uint64
	Type      string // the message's type, or "preview" for a frame
	Text      []byte
	Binary    []byte
	Index     uint64 // the commit this event relies on: show it only after applying that
	Droppable bool   // a slow page may miss it (previews and progress)

	// Progress is that of the whole job when the event was sent; nil if the worker has no estimate.
	Progress *Progress `cbor:",omitempty"`
}

// EventHeard is the Type of an event between gateways: the page that queued the
// job has heard how it ended, and need not be told when it connects elsewhere.
const EventHeard = "heard"
