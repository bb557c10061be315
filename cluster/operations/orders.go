package operations

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// Orders are what the leader wants a machine to run that starts ComfyUI itself.
type Orders struct {
	Version, Trial string
	Environments   []Environment
	Previews       map[string][]string // requirements to resolve and not to install, by a key of the leader's

	// Default is the version for a machine without a setting of its own, if Version is "".
	Default string `cbor:",omitempty"`
	// MayChoose lets such a machine try the newest release if there is no default yet. Leaders that
	// cannot pin its choice do not set it.
	MayChoose bool     `cbor:",omitempty"`
	Pins      []Pinned `cbor:",omitempty"`

	// Preload lists the models that the machine's first job will probably need, the likeliest first.
	Preload []string `cbor:",omitempty"`
}

// Report is how far such a machine is. It is a claim: see Bounded.
type Report struct {
	Version  string // that it has installed and runs; "" while there is none, and for a ComfyUI of its owner's
	Installs bool
	Share    string              // the mark of its volume
	Tasks    map[string]Progress // by key: see below

	Installed Installation `cbor:",omitzero"`  // what it runs, once that has passed the workspace self-check
	Candidate string       `cbor:",omitempty"` // the newest release, if it is trying or has chosen that
	Fallback  Fallback     `cbor:",omitzero"`  // why it chose the tested version instead

	GPUChecks []GPUCheck `cbor:",omitempty"` // one for each worker whose ComfyUI the agent starts

	// FetchesSources is false for machines of earlier releases, which would ignore Pin.Sources and Environment.Strict.
	FetchesSources bool `cbor:",omitempty" json:",omitempty"`

	// WantsPreload asks for Orders.Preload. It is set until the machine has started a job with models.
	WantsPreload bool `cbor:",omitempty" json:",omitempty"`
	// VolumeSpeed is how many bytes per second the machine read from model files that were not cached
	// yet. It is 0 until enough has been read, and on machines of earlier releases.
	VolumeSpeed int64 `cbor:",omitempty" json:",omitempty"`
	// VolumeSize is the shared volume's capacity in bytes, or 0 if that is unknown.
	VolumeSize int64 `cbor:",omitempty" json:",omitempty"`
	// Saving is set until the machine has tried to copy its ComfyUI to the shared volume.
	Saving bool `cbor:",omitempty" json:",omitempty"`
}

// maxVolumeSpeed bounds Report.VolumeSpeed.
const maxVolumeSpeed = 1 << 40

// SetUp is the key of a machine's first installation.
const SetUp = "set-up"

// VersionKey is that of a switch to a version.
func VersionKey(v string) string { return "version " + v }

// TrialKey is that of a version on trial.
func TrialKey(v string) string { return "trial " + v }

// Key is that of an environment as it is now.
func (e Environment) Key() string {
	key := fmt.Sprint("environment ", e.Name, " ", e.Revision)
	if e.Strict {
		key += " strict"
	}
	return key
}

// Progress is that of one task. What failed is tried again.
type Progress struct {
	Phase   Phase
	Seconds int64 // in it so far
	Failed  bool
	Lines   []string // the last that were printed if it failed; of a preview, what would change
	Blames  string   // the pack because of which trying again will not help
	// Faults are all the packs that are to blame. Blames and Lines repeat the first, for leaders of
	// earlier releases, whose machines do not send Faults either.
	Faults []Fault `cbor:",omitempty" json:",omitempty"`
	// Warnings name, once Ready, the packs whose install.py left work undone; before that, those suspected of a failed start.
	Warnings []Fault `cbor:",omitempty" json:",omitempty"`
	// Unwritable says that it failed because the agent cannot write to the shared volume.
	Unwritable bool `cbor:",omitempty" json:",omitempty"`
	// FailingSeconds is the time from this phase's first failure to its latest. It doesn't grow during a retry.
	FailingSeconds int64 `cbor:",omitempty" json:",omitempty"`
}

// Fault is a pack that keeps its environment from being installed or started.
type Fault struct {
	Pack  string
	Lines []string // the pack's own error
}

// MaxFaultLines bounds Fault.Lines.
const MaxFaultLines = 10

// Phase of a task.
type Phase string

// The phases, in their order. The leader knows of Models and FirstJob, not the machine.
const (
	Packages  Phase = "packages"
	Share     Phase = "share"
	Driver    Phase = "driver"
	Unpack    Phase = "unpack" // in place of the next three
	Download  Phase = "download"
	Python    Phase = "python"
	Libraries Phase = "libraries"
	Starting  Phase = "starting"
	Models    Phase = "models"
	FirstJob  Phase = "first job"
	Ready     Phase = "ready"
)

// Phases lists them.
func Phases() []Phase {
	return []Phase{Packages, Share, Driver, Unpack, Download, Python, Libraries, Starting, Models, FirstJob, Ready}
}

// MaxLines bounds Progress.Lines.
const MaxLines = 20

// Bounded is the report made anew, within bounds and with plain texts.
func (r Report) Bounded() Report {
	out := Report{Installs: r.Installs, FetchesSources: r.FetchesSources, Share: cluster.Plain(r.Share, 32), Tasks: map[string]Progress{}}
	faults, warnings := 0, 0
	out.Version, _ = ParseVersion(r.Version)     // else it has none
	out.Candidate, _ = ParseVersion(r.Candidate) // likewise
	out.Installed, out.Fallback = r.Installed.Bounded(), r.Fallback.Bounded()
	out.GPUChecks = boundedGPUChecks(r.GPUChecks)
	out.WantsPreload, out.VolumeSpeed = r.WantsPreload, max(0, min(r.VolumeSpeed, maxVolumeSpeed))
	out.VolumeSize, out.Saving = max(0, r.VolumeSize), r.Saving
	for key, p := range r.Tasks {
		if len(key) > 200 || len(out.Tasks) >= 2*MaxPacks || !slices.Contains(Phases(), p.Phase) {
			continue
		}
		q := Progress{Phase: p.Phase, Seconds: max(0, min(p.Seconds, 1e7)), Failed: p.Failed, Unwritable: p.Unwritable, Blames: cluster.Plain(p.Blames, 100)}
		q.FailingSeconds = max(0, min(p.FailingSeconds, 1e7))
		for _, line := range p.Lines[:min(len(p.Lines), MaxLines)] {
			q.Lines = append(q.Lines, strings.Clone(cluster.Plain(line, 240)))
		}
		q.Faults = boundedFaults(p.Faults, MaxPacks-faults)
		q.Warnings = boundedFaults(p.Warnings, MaxPacks-warnings)
		faults, warnings = faults+len(q.Faults), warnings+len(q.Warnings)
		out.Tasks[key] = q
	}
	return out
}

func boundedFaults(faults []Fault, limit int) (out []Fault) {
	for _, fault := range faults[:min(len(faults), limit)] {
		bounded := Fault{Pack: strings.Clone(cluster.Plain(fault.Pack, 100))}
		for _, line := range fault.Lines[:min(len(fault.Lines), MaxFaultLines)] {
			bounded.Lines = append(bounded.Lines, strings.Clone(cluster.Plain(line, 240)))
		}
		out = append(out, bounded)
	}
	return out
}
