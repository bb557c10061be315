package templatecheck

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// Proofs returns the results of rehearsals. Below data format 14 only the last one's runs are stored,
// which don't say which ComfyUI and node packs they used.
func Proofs(t operations.Table) (out []operations.Proof) {
	if len(t.Rehearsal.Proofs) > 0 {
		return t.Rehearsal.Proofs
	}
	for _, run := range t.Rehearsal.Runs {
		if p, counts := proofOf(t, run); counts {
			out = append(out, p)
		}
	}
	return out
}

func proofOf(t operations.Table, run operations.Run) (p operations.Proof, counts bool) {
	r := t.Rehearsal
	p = operations.Proof{Template: run.Template, Began: r.Began, Result: run.Result, Flat: run.Flat, OutOfMemory: run.OutOfMemory, Setup: operations.RunSetup{
		Version: run.Version, Device: gpuModel(run.Device), Type: t.Renting.TypeOf(path.Dir(string(run.Worker))), Release: r.Trial,
	}}
	if run.Result == operations.Refused {
		p.Result = operations.Failed
	}
	// A trial skips templates that an ordinary rehearsal can run.
	return p, p.Result == operations.Passed || p.Result == operations.Failed || p.Result == operations.Skipped && r.Trial == ""
}

// Record returns proofs with the result of a run that has just ended on a worker. installed is the
// ComfyUI version that the worker's agent installed, if any.
func Record(proofs []operations.Proof, t operations.Table, run operations.Run, w status.Worker, installed string) []operations.Proof {
	run.Device = cmp.Or(w.Device, run.Device)
	p, counts := proofOf(t, run)
	if !counts {
		return proofs
	}
	p.Setup.Packs = packsChecksum(t.Software)
	if types := t.Renting.Settings.Types; p.Setup.Type != "" && len(types) > 0 {
		p.Setup.FirstChoice = types[0]
	}
	if t.Rehearsal.Trial == "" {
		p.Setup.ComfyUI, p.Setup.Release = w.ComfyUI, t.Version()
		if t.Software.Version != "" { // The machine may not have switched yet.
			p.Setup.Release = cmp.Or(installed, p.Setup.Release)
		}
	}
	if slices.Contains(proofs, p) {
		return proofs
	}
	proofs = append(slices.DeleteFunc(slices.Clone(proofs), func(old operations.Proof) bool {
		superseded := old.Setup == p.Setup || t.Rehearsal.Trial == "" && (isPartial(old) || old.Result == operations.Skipped)
		return old.Template == p.Template && old.Began < p.Began && superseded
	}), p)
	return proofs[max(0, len(proofs)-operations.MaxRuns):]
}

// isPartial reports whether a proof is from before data format 14.
func isPartial(p operations.Proof) bool { return p.Setup.Packs == "" }

// packsChecksum identifies the approved node packs and their commits. It is never empty.
func packsChecksum(s operations.Software) string {
	var pins []string
	for _, e := range s.Environments {
		for _, p := range e.Packs {
			pins = append(pins, p.Name+"@"+p.Commit)
		}
	}
	slices.Sort(pins)
	sum := sha256.Sum256([]byte(strings.Join(pins, " ")))
	return hex.EncodeToString(sum[:8])
}

var indexAndAllocator = regexp.MustCompile(`^\w+:\d+ | : \w*$`)

// gpuModel reduces ComfyUI's "cuda:0 NVIDIA L40S : cudaMallocAsync" to the name that the driver gives.
func gpuModel(device string) string { return indexAndAllocator.ReplaceAllString(device, "") }

// DeviceModel returns the model of the GPU on which a run ended. A worker that was still starting
// when the run was planned had not reported it yet.
func DeviceModel(run operations.Run, w status.Worker) string {
	return gpuModel(cmp.Or(w.Device, run.Device))
}
