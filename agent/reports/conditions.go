package reports

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/internal/dynamicvram"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gpu"
)

// Say returns the conditions in a report. gpu returns a worker's display name. The ComfyUI health
// check is left out, because the workers' states say more.
func (r *Report) Say(gpu func(cluster.WorkerID) string, now time.Time) (out []status.Problem) {
	for _, p := range r.Problems {
		if p.Short != NameComfyUI {
			out = append(out, r.failedCheck(p, now))
		}
	}
	for _, w := range r.Wrong {
		label := ""
		if w.Worker != "" {
			label = gpu(w.Worker)
		}
		if p, known := r.fault(w, label, now); known && w.Kind != NameComfyUI {
			out = append(out, p)
		}
	}
	return out
}

// failedCheck converts a result of life.Health.Problems, which every release identifies by the check's name.
func (r *Report) failedCheck(p status.Problem, now time.Time) status.Problem {
	name := cmp.Or(p.Cause, p.Short)
	kind, args := condition.ForHealthCheck(name), condition.Args{Node: r.Member.Name, Detail: p.What, Cure: p.Cure, Since: p.Since}
	switch {
	case name == NameDisk:
		kind, args.Value = r.diskKind()
	case kind == condition.CertificateInvalid && r.AutoCertificate:
		kind = condition.CertificateNotIssued
	case kind == condition.CertificateExpiring && r.AutoCertificate:
		kind = condition.CertificateNotRenewed
	case kind == condition.CertificateExpiring && r.DoorUntil > 0:
		args.Value = ". It expires " + humanize.RelTime(time.UnixMilli(r.DoorUntil), now, "ago", "from now")
	case kind.Code == "":
		kind, args.Name = condition.UnknownFault, name
	}
	found := kind.New(args)
	if overdue := p.Cause != ""; !overdue {
		return found
	}
	kind, args.Name = condition.CheckOverdue, name
	if p.Level == status.Fail {
		kind = condition.CheckHangs
	}
	late := kind.New(args)
	late.Cause = found.Cause
	return late
}

func (r *Report) diskKind() (kind *condition.Kind, used string) {
	stores := slices.Contains(r.Member.Roles, cluster.Gateway) || slices.Contains(r.Member.Roles, cluster.Backup)
	used = fmt.Sprintf("%d%%", r.Disk)
	switch full := r.Disk >= blob.NewUntil; {
	case r.Disk < 0:
		return condition.DiskUnmeasured, ""
	case stores && full:
		return condition.StorageFull, used
	case stores:
		return condition.StorageFilling, used
	case full:
		return condition.DiskFull, used
	}
	return condition.DiskFilling, used
}

// Problem is w for people; false for a kind that this build does not know. b is what
// the machine costs.
func (w Wrong) Problem(node string, b *Bill, now time.Time) (status.Problem, bool) {
	r := Report{Member: cluster.Member{Name: node}, Bill: b, Disk: -1}
	return r.fault(w, "", now)
}

// fault converts a GPU machine's fault code. The machine's own text is only quoted in the detail.
func (r *Report) fault(w Wrong, label string, now time.Time) (status.Problem, bool) {
	var kind *condition.Kind
	a := condition.Args{Node: r.Member.Name, Worker: w.Worker, Label: label, Since: w.Since, Detail: string(w.Kind)}
	switch w.Kind {
	case WrongNoGPU:
		kind, a.Detail = condition.GPUMissing, "the gpu role is unavailable"
	case WrongKeyExposed:
		kind, a.Detail = condition.KeyExposed, "ComfyUI was not started"
	case WrongBlind:
		kind, a.Detail = condition.GPUUnmeasured, "GPU usage cannot be measured"
	case WrongLeaves:
		kind, a.Detail = condition.MachineLeaving, "the machine is not accepting new jobs"
	case WrongLoops:
		kind, a.Detail = condition.ComfyUICrashing, fmt.Sprintf("ComfyUI on GPU %s keeps crashing", w.Worker)
	case WrongGPUCheck:
		kind, a.Detail = condition.GPUCheckFailed, fmt.Sprintf("GPU %s failed its check and takes no jobs", w.Worker)
	case WrongGPUWarning:
		kind, a.Detail = condition.GPUCheckWarning, fmt.Sprintf("GPU %s passed its check with a warning", w.Worker)
	case WrongFastKernelsOff:
		kind, a.Detail = condition.FastKernelsOff, "ComfyUI started without its fast kernels, so renders are slower"
	case WrongCacheFault:
		kind, a.Detail = condition.CacheUnisolated, fmt.Sprintf("GPU %s restarts ComfyUI between participants, because it can't keep their cached results apart", w.Worker)
	case WrongFramesUnlimited:
		kind, a.Detail = condition.FramesUnlimited, fmt.Sprintf("the limit on cached frames doesn't work with the ComfyUI on GPU %s, so earlier takes can push models out of memory", w.Worker)
	case WrongDynamicVRAM:
		kind, a.Detail = dynamicVRAMKind(w.Suggestion), "ComfyUI's dynamic VRAM has failed repeatedly in the last hour"
	case WrongUnlisted:
		kind, a.Detail = condition.ModelsUndetected, fmt.Sprintf("GPU %s has model files that do not appear in ComfyUI", w.Worker)
	case WrongPointers:
		kind, a.Detail = condition.ModelPlaceholder, fmt.Sprintf("GPU %s has placeholders instead of model files, so jobs that load them will fail", w.Worker)
	case WrongAside:
		kind, a.Detail = condition.GPUOutOfService, fmt.Sprintf("GPU %s is out of service", w.Worker)
	case WrongDeaf:
		kind, a.Detail = condition.ComfyUIDisconnects, fmt.Sprintf("ComfyUI on GPU %s stopped reporting job progress %d times in 10 minutes; the agent reconnected each time and the jobs continued", w.Worker, w.Times)
	case WrongOurUser:
		kind, a.Detail = condition.RunsAsAgent, "a workflow can read the state folder, change models and custom nodes, and stop the agent, because ComfyUI runs as the agent's own user"
		if w.Landlock {
			a.Detail = "ComfyUI runs as the agent's own user, so even with Landlock, a node pack can control or stop the agent and read that user's other files"
		}
	case WrongOneUser:
		kind, a.Detail = condition.SharedSystemUser, "one person's workflow can read or stop another's, because this machine's ComfyUI processes all run as one user"
		if w.Landlock {
			a.Detail = "even with Landlock, one person's workflow can monitor or stop another's, because this machine's ComfyUI processes all run as one user"
		}
	case WrongWritable:
		kind, a.Detail = condition.SharedFilesWritable, "a workflow can change shared files because ComfyUI's system user can write to these folders"
	case WrongStalledVolume:
		kind, a.Detail = condition.VolumeStalled, "the shared volume is not responding, so this machine is not accepting new jobs"
	case WrongLocalModels:
		kind, a.Detail = condition.VolumeReadOnly, "the models folder could not be created on the shared volume (read-only or root_squash), so models are downloaded to this machine's own disk and the next machine will have to download them again"
	case WrongOneCopy:
		kind, a.Detail = condition.ResultsNeedSecondCopy, "results are waiting for a second storage server to accept a copy, because --blob-ack=2 is set"
	case WrongDiskFull:
		kind, a.Detail = condition.GPUDiskFull, "this GPU machine's own disk is full, so it is not accepting jobs until there is room"
	case WrongResultsWaiting:
		kind, a.Detail = condition.ResultsWaiting, "finished results are waiting for disk space and will be delivered automatically. If the agent on this machine is restarted first, those jobs will have to render again"
	case WrongOutOfRAM:
		kind, a.Detail = condition.OutOfRAM, fmt.Sprintf("ComfyUI on GPU %s ran out of system memory and was restarted (%s in 10 minutes)", w.Worker, english.Plural(w.Times, "time", ""))
	case WrongResultsExpiring:
		kind, a.Value = condition.ResultsExpiring, roundly(gpu.ResultWaitLimit)
		a.Detail = fmt.Sprintf("finished results are waiting for disk space. After %s of waiting, or when the budget runs out, the machine will discard them and run its shutdown command, and those jobs will have to render again", a.Value)
	case WrongIdle:
		b := r.Bill
		if b == nil {
			return status.Problem{}, false
		}
		idle := roundly(now.Sub(time.UnixMilli(w.Since)).Round(time.Minute))
		a.Value = fmt.Sprintf("%s and costs %s per hour (%s spent so far)", idle, status.Money(b.Price.Hour, b.Price.Currency), status.Money(b.Spent, b.Price.Currency))
		kind, a.Detail = condition.GPUMachineIdle, "the machine has been idle for "+a.Value
	case NameDisk:
		kind, a.Value = r.diskKind()
	case NameJoined:
		kind = condition.NotJoined
	case NameComfyUI:
		kind = condition.ComfyUIUnreachable
	default:
		return status.Problem{}, false
	}
	if w.Text != "" {
		a.Detail += ": " + w.Text
	}
	return kind.New(a), true
}

func dynamicVRAMKind(suggestion string) *condition.Kind {
	switch suggestion {
	case dynamicvram.Off:
		return condition.DynamicVRAMFailing
	case dynamicvram.NoCompiler:
		return condition.CompilerFailing
	case dynamicvram.Unmanaged:
		return condition.DynamicVRAMAttached
	}
	return condition.DynamicVRAMNeedsUpdate
}
