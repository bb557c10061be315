package reports

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

// Say is what a node says is not well, for people. Its checks of health send their names as
// Short. gpu is how people call a worker.
func (r *Report) Say(gpu func(cluster.WorkerID) string, now time.Time) (out []status.Problem) {
	// A stalled volume, a full disk or a broken GPU also fails the ComfyUI check, whose advice would mislead.
	explained := slices.ContainsFunc(r.Wrong, func(w Wrong) bool {
		return w.Kind == WrongStalledVolume || w.Kind == WrongGPUCheck || w.Kind == WrongDiskFull
	})
	for _, p := range r.Problems {
		if explained && p.Short == NameComfyUI {
			continue
		}
		p.Cause, p.Short = r.cause(cmp.Or(p.Cause, p.Short)), r.short(p.Short, r.Member.Name)
		out = append(out, p)
	}
	for _, w := range r.Wrong {
		p, known := w.Problem(r.Member.Name, r.Bill, now)
		if !known || w.Kind == NameComfyUI && len(r.Workers) == 1 && r.Workers[0].State == WorkerSetUp { // the leader tells how far it is
			continue
		}
		if explained && w.Kind == NameComfyUI {
			continue
		}
		whose := r.Member.Name
		if w.Worker != "" && w.Kind != NameComfyUI {
			whose = gpu(w.Worker)
		}
		p.Cause, p.Short = r.cause(string(w.Kind)), r.short(string(w.Kind), whose)
		out = append(out, p)
	}
	return out
}

// cause is "" for what is not worth a message.
func (r *Report) cause(kind string) string {
	switch wrongKind(kind) {
	case "backup", "offloaded files", "certificate", "renewal", NameDisk, WrongNoGPU, WrongLoops, WrongGPUCheck, WrongStalledVolume, WrongDiskFull, WrongResultsExpiring:
		return kind + "@" + r.Member.Name
	case WrongIdle: // it is over when the machine has gone
		return kind + " " + r.Member.Name
	case NameComfyUI:
		if slices.Contains(r.Member.Roles, cluster.Gateway) {
			return status.NoGPU
		}
	}
	return ""
}

// short is what is wrong in a few words; %s is the machine, or its GPU.
func (r *Report) short(kind, whose string) string {
	switch {
	case kind == NameDisk && r.Disk >= 0:
		return fmt.Sprintf("Disk on %s is %d%% full", whose, r.Disk)
	case kind == NameComfyUI && !slices.Contains(r.Member.Roles, cluster.GPU): // it looks at all machines
		return "No GPU available"
	}
	words, known := map[string]string{
		"commit":             "%s can't save changes",
		"frontend":           "Corrupt ComfyUI frontend on %s",
		"accounts":           "Sign-in unavailable on %s",
		"certificate":        "Invalid certificate on %s",
		"renewal":            "Certificate on %s expires soon",
		"backup":             "Backup problem on %s",
		"offloaded files":    "%s can't read files in the backup bucket",
		"notify":             "%s can't send notifications",
		"scrub":              "Files on %s not verified",
		"templates":          "A template on %s can't be read",
		"node docs":          "Node help pages missing on %s",
		"official templates": "No official templates on %s",
		NameJoined:           "%s hasn't joined",
		NameDisk:             "Can't read disk usage on %s",
		NameComfyUI:          "ComfyUI isn't running on %s",

		string(WrongNoGPU):    "%s has no usable GPU",
		string(WrongBlind):    "Can't read GPU usage on %s",
		string(WrongLeaves):   "%s isn't accepting new jobs",
		string(WrongIdle):     "%s is idle and costing money",
		string(WrongLoops):    "%s keeps crashing",
		string(WrongUnlisted): "Some models aren't detected on %s",
		string(WrongPointers): "%s has placeholder model files",
		string(WrongAside):    "%s is out of service",
		string(WrongDeaf):     "%s keeps disconnecting",
		string(WrongOurUser):  "Workflows can tamper with %s",
		string(WrongOneUser):  "Workflows aren't isolated on %s",
		string(WrongWritable): "Workflows can change models on %s",

		string(WrongStalledVolume): "Shared volume not responding on %s",
		string(WrongLocalModels):   "%s can't store models on the shared volume",
		string(WrongOutOfRAM):      "%s ran out of system memory",
		string(WrongGPUCheck):      "%s failed its GPU check",
		string(WrongGPUWarning):    "Some workflows may fail on %s",
		string(WrongCacheFault):    "Jobs are slower on %s",
		string(WrongDynamicVRAM):   "Dynamic VRAM keeps failing on %s",

		string(WrongDiskFull):        "Disk full on GPU machine %s",
		string(WrongResultsWaiting):  "Results on %s are waiting for disk space",
		string(WrongResultsExpiring): "Results on %s will be discarded soon",
	}[kind]
	if !known && kind != "" {
		words = "%s: " + kind
	}
	return strings.Replace(words, "%s", whose, 1)
}
