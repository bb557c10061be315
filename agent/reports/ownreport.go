package reports

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/internal/dynamicvram"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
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
	out.Replica, out.BlobAck = r.Replica, r.BlobAck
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
	r.Disk, r.Replica, r.BlobAck = within(in.Disk, -1, 100), in.Replica, within(in.BlobAck, 0, 2)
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
		Stage: w.Stage.Sanitized(), Ours: w.Ours, Starts: within(w.Starts, 0, 1_000_000), Isolation: w.Isolation.Known(),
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

	WrongDiskFull        wrongKind = "disk-full"
	WrongResultsWaiting  wrongKind = "results-waiting"
	WrongResultsExpiring wrongKind = "results-expiring" // likewise, on a machine with a shutdown command
)

// Problem is w for people; false for a kind that this build does not know. b is what
// the machine costs.
func (w Wrong) Problem(node string, b *Bill, now time.Time) (status.Problem, bool) {
	p := status.Problem{Level: status.Warn, Since: w.Since}
	switch w.Kind {
	case WrongNoGPU:
		p.What, p.Cure = "the gpu role is unavailable", cure.GPUAgain.Say()
	case WrongBlind:
		p.What = "GPU usage cannot be measured"
	case WrongLeaves:
		p.What = "the machine is not accepting new jobs"
	case WrongLoops:
		p.Level, p.What, p.Cure = status.Fail, fmt.Sprintf("ComfyUI on GPU %s keeps crashing", w.Worker), cure.WorkerLog.Say(w.Worker)
	case WrongGPUCheck:
		p.Level, p.What, p.Cure = status.Fail, fmt.Sprintf("GPU %s failed its check and takes no jobs", w.Worker), cure.GPUCheckFailed.Say()
	case WrongGPUWarning:
		p.What, p.Cure = fmt.Sprintf("GPU %s passed its check with a warning", w.Worker), cure.GPUCheckWarns.Say()
	case WrongCacheFault:
		p.What, p.Cure = fmt.Sprintf("GPU %s restarts ComfyUI between participants, because it can't keep their cached results apart", w.Worker), cure.AvoidStrictMode.Say()
	case WrongDynamicVRAM:
		p.What, p.Cure = "ComfyUI's dynamic VRAM has failed repeatedly in the last hour", dynamicVRAMAdvice(w.Suggestion)
	case WrongUnlisted:
		p.What = fmt.Sprintf("GPU %s has model files that do not appear in ComfyUI", w.Worker)
	case WrongPointers:
		p.What, p.Cure = fmt.Sprintf("GPU %s has placeholders instead of model files, so jobs that load them will fail", w.Worker), cure.FetchLFS.Say()
	case WrongAside:
		p.Level, p.What = status.Fail, fmt.Sprintf("GPU %s is out of service", w.Worker)
	case WrongDeaf:
		p.What = fmt.Sprintf("ComfyUI on GPU %s stopped reporting job progress %d times in 10 minutes; the agent reconnected each time and the jobs continued", w.Worker, w.Times)
		p.Cure = cure.OnePage.Say()
	case WrongOurUser:
		p.What, p.Cure = "a workflow can read the state folder, change models and custom nodes, and stop the agent, because ComfyUI runs as the agent's own user", cure.OwnUser.Say()
		if w.Landlock {
			p.What = "ComfyUI runs as the agent's own user, so even with Landlock, a node pack can control or stop the agent and read that user's other files"
		}
	case WrongOneUser:
		p.What, p.Cure = "one person's workflow can read or stop another's, because this machine's ComfyUI processes all run as one user", cure.EachUser.Say()
		if w.Landlock {
			p.What = "even with Landlock, one person's workflow can monitor or stop another's, because this machine's ComfyUI processes all run as one user"
		}
	case WrongWritable:
		p.What, p.Cure = "a workflow can change shared files because ComfyUI's system user can write to these folders", cure.NotWritable.Say()
	case WrongStalledVolume:
		p.Level, p.What, p.Cure = status.Fail, "the shared volume is not responding, so this machine is not accepting new jobs", cure.StalledVolume.Say()
	case WrongLocalModels:
		p.What = "the models folder could not be created on the shared volume (read-only or root_squash), so models are downloaded to this machine's own disk and the next machine will have to download them again"
		p.Cure = cure.LocalModels.Say()
	case WrongOneCopy:
		p.What = "results are waiting for a second storage server to accept a copy, because --blob-ack=2 is set"
	case WrongDiskFull:
		p.Level, p.What, p.Cure = status.Fail, "this GPU machine's own disk is full, so it is not accepting jobs until there is room", cure.GPUDisk.Say()
	case WrongResultsWaiting:
		p.What = "finished results are waiting for disk space and will be delivered automatically. If the agent on this machine is restarted first, those jobs will have to render again"
	case WrongResultsExpiring:
		p.Level, p.Cure = status.Fail, cure.LargerDisk.Say()
		p.What = fmt.Sprintf("finished results are waiting for disk space. After %s of waiting, or when the budget runs out, the machine will discard them and run its shutdown command, and those jobs will have to render again", roundly(gpu.ResultWaitLimit))
	case WrongOutOfRAM:
		p.What = fmt.Sprintf("ComfyUI on GPU %s ran out of system memory and was restarted (%s in 10 minutes)", w.Worker, english.Plural(w.Times, "time", ""))
		p.Cure = cure.MoreRAM.Say()
	case WrongIdle:
		if b == nil {
			return p, false
		}
		p.What = fmt.Sprintf("the machine has been idle for %s and costs %s per hour (%s spent so far)", roundly(now.Sub(time.UnixMilli(w.Since)).Round(time.Minute)), status.Money(b.Price.Hour, b.Price.Currency), status.Money(b.Spent, b.Price.Currency))
		p.Cure = cure.DrainGiveBack.Say(node)
		return p, true
	default:
		do, known := checkCures()[string(w.Kind)]
		if !known {
			return p, false
		}
		p.What, p.Cure = string(w.Kind), do.Say()
		if w.Worker != "" {
			p.Cure = cure.WaitComfyUI.Say(w.Worker)
		}
	}
	if w.Text != "" {
		p.What += ": " + w.Text
	}
	return p, true
}

func dynamicVRAMAdvice(suggestion string) string {
	switch suggestion {
	case dynamicvram.Off:
		return cure.DynamicVRAMOff.Say()
	case dynamicvram.NoCompiler:
		return cure.CompilerOff.Say()
	case dynamicvram.Unmanaged:
		return cure.DynamicVRAMAttached.Say()
	}
	return cure.DynamicVRAMUpdate.Say()
}

// The checks of health that a node which only runs jobs has.
const (
	NameJoined  = "joined"
	NameDisk    = "disk"
	NameComfyUI = "comfyui"
)

// checkCures says what to do when one of them fails.
func checkCures() map[string]cure.Cure {
	return map[string]cure.Cure{NameJoined: cure.StartQueue, NameDisk: cure.GPUDisk, NameComfyUI: cure.StartComfyUI}
}
