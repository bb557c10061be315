package reports

import (
	"encoding/json"
	"regexp"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gpu"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
)

// ownReport is what a machine that only runs jobs may say: numbers, words of short
// lists, and a few texts that are shown as its own. There is no place in it for
// advice, for other people's things, or for what only a node with the table knows.
// Its names are those of report, so that machines of before are understood.
type ownReport struct {
	Member struct {
		Version string `json:"version"`
		Level   uint32 `json:"level"`
	} `json:"member"`
	Workers []json.RawMessage `json:"workers,omitempty"` // counted before they are read
	Wrong   []json.RawMessage `json:"wrong,omitempty"`
	Disk    int               `json:"disk"`
	Space   *ownSpace         `json:"space,omitempty"`
	Bill    *Bill             `json:"bill,omitempty"`
	Replica bool              `json:"replica,omitempty"`
	BlobAck int               `json:"blob_ack,omitempty"`
	Clock   int64             `json:"clock,omitempty"`
}

type ownSpace struct {
	Used  int   `json:"used"`
	Free  int64 `json:"free"`
	Total int64 `json:"total"`
	Full  int64 `json:"full_s"`
}

// Bounds of an ownReport.
const (
	maxOwnReport = 64 << 10 // bytes
	maxWrong     = 2 * peer.MaxWorkers
	maxHour      = 1_000_000_000 // micro-units: a machine that costs more is none of ours
	maxBytes     = 1 << 50
)

// OfWorker is the part of a report that such a machine sends.
func OfWorker(r *Report) ([]byte, error) {
	var out ownReport
	out.Member.Version, out.Member.Level, out.Disk, out.Bill = r.Member.Version, r.Member.Level, r.Disk, r.Bill
	out.Replica, out.BlobAck, out.Clock = r.Replica, r.BlobAck, r.Clock
	if s := r.Space; s != nil {
		out.Space = &ownSpace{s.Used, s.Free, s.Total, s.Full}
	}
	for _, w := range r.Workers[:min(len(r.Workers), peer.MaxWorkers)] {
		raw, err := json.Marshal(w)
		if err != nil {
			return nil, err
		}
		out.Workers = append(out.Workers, raw)
	}
	all := slices.Clone(r.Wrong)
	for _, c := range r.Health.Checks {
		if !c.OK {
			w := Wrong{Kind: wrongKind(c.Name), Text: c.Detail}
			if i := slices.IndexFunc(r.Workers, Starts); i >= 0 && c.Name == NameComfyUI {
				w.Worker = r.Workers[i].ID // nobody needs to start what starts
			}
			all = append(all, w)
		}
	}
	for _, w := range all[:min(len(all), maxWrong)] {
		raw, err := json.Marshal(w)
		if err != nil {
			return nil, err
		}
		out.Wrong = append(out.Wrong, raw)
	}
	return json.Marshal(out)
}

// readOwnReport reads one. What is out of bounds is left out, what is text is quoted.
func readOfWorker(who peer.Who, raw []byte, now time.Time) (r Report, ok bool) {
	var in ownReport
	if len(raw) > maxOwnReport || json.Unmarshal(raw, &in) != nil || len(in.Workers) > peer.MaxWorkers || len(in.Wrong) > maxWrong {
		return r, false
	}
	r.Member = cluster.Member{Roles: []cluster.Role{cluster.GPU}, Version: peer.Version(in.Member.Version), Level: min(in.Member.Level, 1<<16)}
	r.Disk, r.Replica, r.BlobAck, r.Clock = within(in.Disk, -1, 100), in.Replica, within(in.BlobAck, 0, 2), in.Clock
	if s := in.Space; s != nil {
		r.Space = &status.Space{Used: within(s.Used, -1, 100), Free: within(s.Free, 0, maxBytes), Total: within(s.Total, 0, maxBytes), Full: within(s.Full, status.FullNever, 1<<32)}
	}
	if b := in.Bill; b != nil && currency.MatchString(b.Price.Currency) {
		r.Bill = &Bill{jobs.Price{Hour: within(b.Price.Hour, 0, maxHour), Currency: b.Price.Currency}, within(b.Spent, 0, maxHour*24*365), since(b.Since, now)}
	}
	for _, one := range in.Workers {
		var w status.Worker
		if json.Unmarshal(one, &w) == nil && who.Holds(w.ID) && !slices.ContainsFunc(r.Workers, func(o status.Worker) bool { return o.ID == w.ID }) {
			r.Workers = append(r.Workers, ownWorker(who, w, now))
		}
	}
	for _, one := range in.Wrong {
		var w Wrong
		if json.Unmarshal(one, &w) == nil && (w.Worker == "" || who.Holds(w.Worker)) {
			r.Wrong = append(r.Wrong, Wrong{Kind: w.Kind, Worker: w.Worker, Text: who.Says(w.Text), Since: since(w.Since, now), Times: within(w.Times, 0, 1000), Landlock: w.Landlock, Suggestion: w.Suggestion})
		}
	}
	return r, true
}

var (
	currency  = regexp.MustCompile(`^[A-Z]{3}$`)
	graphNode = regexp.MustCompile(`^[0-9:.]{1,40}$`)
)

// ownWorker is a worker as its machine describes it, field by field.
func ownWorker(who peer.Who, w status.Worker, now time.Time) status.Worker {
	out := status.Worker{
		ID: w.ID, State: ownState(w.State), Since: since(w.Since, now), ComfyUI: peer.Version(w.ComfyUI), Frontend: peer.Version(w.Frontend), Device: who.Device(w.Device), Detail: who.Says(w.Detail),
		VRAM: within(w.VRAM, 0, maxBytes), VRAMFree: within(w.VRAMFree, 0, maxBytes), Percent: within(w.Percent, -1, 100), Load: within(w.Load, -1, 100), Heat: within(w.Heat, -1, 200),
		Stage: w.Stage.Sanitized(), Ours: w.Ours, Starts: within(w.Starts, 0, 1_000_000), Isolation: w.Isolation.Known(), CancelsTasks: w.CancelsTasks,
	}
	if graphNode.MatchString(w.At) {
		out.At = w.At
	}
	if w.Job != nil && w.Job.User.Valid() && jobs.ValidPromptID(w.Job.Prompt) {
		out.Job = w.Job
	}
	return out
}

// ownState is a state that workers have; one that nobody knows is that of a worker
// which takes no jobs.
func ownState(s string) string {
	if slices.Contains(gpu.Phases(), gpu.Phase(s)) || slices.Contains(comfyui.Phases(), comfyui.Phase(s)) || s == WorkerNone || s == WorkerSetUp {
		return s
	}
	return string(gpu.Cordoned)
}

func within[T int | int64](n, low, high T) T { return max(low, min(n, high)) }

// since is a time that is over, as one machine's clock has it.
func since(ms int64, now time.Time) int64 { return within(ms, 0, now.UnixMilli()) }

// Wrong is something that is not well with a machine's GPUs. It has a kind; sentence
// and cure are made where it is shown, so that nobody is advised by a rented machine.
type Wrong struct {
	Kind   wrongKind        `json:"kind"`
	Worker cluster.WorkerID `json:"worker,omitempty"`
	Text   string           `json:"text,omitempty"` // the reason, in the machine's or its ComfyUI's words
	Since  int64            `json:"since,omitempty"`
	Times  int              `json:"times,omitempty"` // in ten minutes

	Landlock bool `json:"landlock,omitempty"` // it limits the harm of WrongOurUser and WrongOneUser

	Suggestion string `json:"suggestion,omitempty"` // of WrongDynamicVRAM. It selects the advice, and is never shown.
}

type wrongKind string

// The kinds; a check of health that fails is one by its name.
const (
	WrongNoGPU    wrongKind = "no-gpu"
	WrongBlind    wrongKind = "blind"
	WrongLeaves   wrongKind = "leaves"
	WrongIdle     wrongKind = "idle"
	WrongLoops    wrongKind = "loops"
	WrongUnlisted wrongKind = "unlisted"
	WrongPointers wrongKind = "pointers" // of machines from before the catalogue
	WrongAside    wrongKind = "aside"
	WrongDeaf     wrongKind = "deaf"
	WrongOurUser  wrongKind = "our-user"
	WrongOneUser  wrongKind = "one-user"
	WrongWritable wrongKind = "writable"

	WrongStalledVolume wrongKind = "stalled-volume"
	WrongOutOfRAM      wrongKind = "out-of-ram"
	WrongLocalModels   wrongKind = "local-models"
	WrongOneCopy       wrongKind = "one-copy"
	WrongGPUCheck      wrongKind = "gpu-check"
	WrongGPUWarning    wrongKind = "gpu-warning"
	WrongCacheFault    wrongKind = "cache-fault"
	WrongDynamicVRAM   wrongKind = "dynamic-vram"

	WrongKeyExposed      wrongKind = "key-exposed"
	WrongFramesUnlimited wrongKind = "frames-unlimited"
	WrongFastKernelsOff  wrongKind = "fast-kernels-off"
	WrongDiskFull        wrongKind = "disk-full"
	WrongResultsWaiting  wrongKind = "results-waiting"
	WrongResultsExpiring wrongKind = "results-expiring" // likewise, on a machine with a shutdown command
)

// The checks of health that a node which only runs jobs has.
const (
	NameJoined  = "joined"
	NameDisk    = "disk"
	NameComfyUI = "comfyui"
)
