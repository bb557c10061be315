// Package diagnostics builds the file that an instructor attaches to a bug report.
//
// Only the fields in format.go can appear in it. Text that a participant's job could have produced
// is never copied: it is left out, or reduced to phrases from a fixed list. As a second line of
// defence, known secrets, names and file names are then removed from the remaining text.
package diagnostics

import (
	"encoding/json"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/status"
)

// The format's name and version. Adding a field does not change the version.
const (
	Format  = "comfyume-diagnostics"
	Version = 1
)

// What people are told about the file, wherever it is offered.
const (
	Includes = "versions, machine names and addresses, check results, recent errors and logs, node definitions, " +
		"the workshop's own test jobs, GPU time totals, and Verda's recent replies, including prices and your balance"
	Excludes = "passwords, keys, setup scripts, prompts, participants' names, the names or contents of their files, " +
		"or ComfyUI's output during their jobs"
)

// Size limits.
const (
	MaxFileBytes = 16 << 20

	maxTextBytes    = 2000
	maxMachines     = 16
	maxMachineBytes = 512 << 10
	maxFailedJobs   = 30
	maxRented       = 20
)

// File is the diagnostic file. Times are in RFC 3339, in UTC.
type File struct {
	Format   string   `json:"format"`
	Version  int      `json:"version"`
	Created  string   `json:"created"`
	Includes string   `json:"includes"`
	Excludes string   `json:"excludes"`
	Notes    []string `json:"notes,omitempty"` // what is missing, and why

	Checks      []Check       `json:"checks,omitempty"`
	Machines    []Machine     `json:"machines,omitempty"` // the one that made the file is first
	Rented      []Rented      `json:"rented,omitempty"`
	RentalCheck []Step        `json:"rental_check,omitempty"`
	FailedJobs  []Job         `json:"failed_jobs,omitempty"`
	CheckJobs   []Job         `json:"check_jobs,omitempty"`
	Verda       []Reply       `json:"verda,omitempty"`
	Definitions []Definitions `json:"node_definitions,omitempty"`

	GPUTime        status.GPUTime  `json:"gpu_time,omitzero"`
	RehearsalTimes []RehearsalTime `json:"rehearsal_times,omitempty"`

	PerTake []status.GPUTypeTimes `json:"per_take,omitempty"`
}

// RehearsalTime shows where one template's time went in the latest rehearsal.
type RehearsalTime struct {
	Template string      `json:"template"`
	Device   string      `json:"device,omitempty"`
	Phases   jobs.Phases `json:"phases"`
}

// Check is one of doctor's findings.
type Check struct {
	Check   string `json:"check"`
	Machine string `json:"machine,omitempty"`
	Level   string `json:"level"`
	Text    string `json:"text,omitempty"`
}

// Machine holds one machine's report on itself.
type Machine struct {
	Name      string            `json:"name"`
	Roles     []cluster.Role    `json:"roles,omitempty"`
	State     string            `json:"state,omitempty"`
	Agent     string            `json:"agent_version,omitempty"`
	Platform  string            `json:"platform,omitempty"`
	Collected string            `json:"collected,omitempty"` // "" if it could not be asked
	Settings  map[string]string `json:"settings,omitempty"`
	Software  Software          `json:"software,omitzero"`
	GPUs      []GPU             `json:"gpus,omitempty"`
	GPUChecks []GPUCheck        `json:"gpu_checks,omitempty"`
	Log       []Entry           `json:"log,omitempty"`
	ComfyUI   []Output          `json:"comfyui_output,omitempty"`
}

// Software describes a GPU machine's installed software and its installation tasks.
type Software struct {
	ComfyUI   string   `json:"comfyui,omitempty"`
	Commit    string   `json:"commit,omitempty"`
	Platform  string   `json:"platform,omitempty"`
	Libraries []string `json:"libraries,omitempty"`
	Tasks     []Task   `json:"tasks,omitempty"`
}

// Task is one installation.
type Task struct {
	Name   string   `json:"name"`
	Phase  string   `json:"phase"`
	Failed bool     `json:"failed,omitempty"`
	Lines  []string `json:"lines,omitempty"`
}

// GPU is one worker.
type GPU struct {
	Worker    string `json:"worker"`
	State     string `json:"state"`
	Device    string `json:"device,omitempty"`
	VRAM      int64  `json:"vram,omitempty"`
	ComfyUI   string `json:"comfyui,omitempty"`
	Starts    int    `json:"starts,omitempty"`
	Isolation string `json:"isolation,omitempty"`
	Problem   string `json:"problem,omitempty"`
}

// GPUCheck is the result of a worker's test computation.
type GPUCheck struct {
	Worker  string   `json:"worker"`
	State   string   `json:"state"`
	Device  string   `json:"device,omitempty"`
	Cause   string   `json:"cause,omitempty"`
	Warning string   `json:"warning,omitempty"`
	Lines   []string `json:"lines,omitempty"`

	FastKernels string `json:"fast_kernels,omitempty"`
}

// Entry is one record of the agent's log.
type Entry struct {
	At      string            `json:"at"`
	Level   string            `json:"level"`
	Message string            `json:"message"`
	Fields  map[string]string `json:"fields,omitempty"`
}

// Output holds the lines that one ComfyUI printed between each start and the first participant's job after it.
type Output struct {
	Worker string   `json:"worker"`
	Lines  []string `json:"lines"`
}

// Rented is a machine that the workshop rented or adopted.
type Rented struct {
	Name      string   `json:"name"`
	Stage     string   `json:"stage"`
	Reason    string   `json:"reason,omitempty"`
	Type      string   `json:"type,omitempty"`
	Location  string   `json:"location,omitempty"`
	Spot      bool     `json:"spot,omitempty"`
	Adopted   bool     `json:"adopted,omitempty"`
	Requested string   `json:"requested,omitempty"`
	Joined    string   `json:"joined,omitempty"`
	Ready     string   `json:"ready,omitempty"`
	Released  string   `json:"released,omitempty"`
	Failure   string   `json:"failure,omitempty"`
	Log       []string `json:"log,omitempty"`
}

// Step is a finished step of the latest rental check.
type Step struct {
	Step    string `json:"step"`
	Result  string `json:"result"`
	Ended   string `json:"ended"`
	Detail  string `json:"detail,omitempty"`
	Warning string `json:"warning,omitempty"`
}

// Job is a failed job or a check job. Only check jobs have a title and events.
type Job struct {
	Title     string  `json:"title,omitempty"`
	State     string  `json:"state"`
	Worker    string  `json:"worker,omitempty"`
	Created   string  `json:"created"`
	Started   string  `json:"started,omitempty"`
	Ended     string  `json:"ended,omitempty"`
	Strikes   uint8   `json:"strikes,omitempty"`
	ErrorType string  `json:"error_type,omitempty"`
	NodeType  string  `json:"node_type,omitempty"`
	Error     string  `json:"error,omitempty"`
	Events    []Event `json:"events,omitempty"`
}

// Event is one of ComfyUI's messages about a check job.
type Event struct {
	At   string          `json:"at,omitempty"` // "" if it was read from the job's history
	Type string          `json:"type"`
	Data json.RawMessage `json:"data,omitempty"`
}

// Reply is one of Verda's replies, or a request that got none.
type Reply struct {
	At      string          `json:"at"`    // of the latest one
	Count   int             `json:"count"` // of identical replies
	Request string          `json:"request"`
	Status  int             `json:"status"`
	Body    json.RawMessage `json:"body,omitempty"`
	Text    string          `json:"text,omitempty"` // in place of a body that is not JSON
	Error   string          `json:"error,omitempty"`
}

// Definitions are one ComfyUI's node definitions.
type Definitions struct {
	Worker     string          `json:"worker"`
	ComfyUI    string          `json:"comfyui"`
	Python     string          `json:"python,omitempty"`
	PyTorch    string          `json:"pytorch,omitempty"`
	Device     string          `json:"device,omitempty"`
	ObjectInfo json.RawMessage `json:"object_info"`
}

func newFile() File {
	return File{Format: Format, Version: Version, Created: stamp(time.Now()), Includes: Includes, Excludes: Excludes}
}

func stamp(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

func stampMillis(ms int64) string {
	if ms == 0 {
		return ""
	}
	return stamp(time.UnixMilli(ms))
}

func newest[T any](all []T, n int) []T { return all[max(0, len(all)-n):] }

func jsonSize(v any) int {
	raw, _ := json.Marshal(v) // these types always encode
	return len(raw)
}

// fit drops the older half of the machine's logs until it is within its limit.
func (m *Machine) fit() {
	for range 10 {
		if jsonSize(m) <= maxMachineBytes {
			return
		}
		m.Log = newest(m.Log, len(m.Log)/2)
		for i, o := range m.ComfyUI {
			m.ComfyUI[i].Lines = newest(o.Lines, len(o.Lines)/2)
		}
	}
	*m = Machine{Name: cluster.Clip(m.Name, 100), State: "report too large"}
}

// fit drops node definitions, and then Verda's replies, until the file is within its limit.
func (f *File) fit() {
	const room = MaxFileBytes - 4096 // for the note and the command line's own checks
	if jsonSize(f) <= room {
		return
	}
	f.Notes = append(f.Notes, "Some node definitions or Verda replies were left out because of the size limit.")
	for len(f.Definitions) > 0 && jsonSize(f) > room {
		f.Definitions = f.Definitions[:len(f.Definitions)-1]
	}
	for len(f.Verda) > 0 && jsonSize(f) > room {
		f.Verda = newest(f.Verda, len(f.Verda)/2)
	}
}
