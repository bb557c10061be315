package operations

import (
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// GPUCheck is the result of the computation that a worker's GPU must pass before it takes jobs. A
// ComfyUI that keeps exiting before it has ever been ready also counts as a failed check.
type GPUCheck struct {
	Worker string        `json:"worker"`
	State  GPUCheckState `json:"state"`
	// Device describes what computed, such as "NVIDIA H100 (sm_90), PyTorch 2.16.0, CUDA 13.2".
	Device string `cbor:",omitempty" json:"device,omitempty"`
	// Cause and Fix are one sentence each, for a failed check.
	Cause string `cbor:",omitempty" json:"cause,omitempty"`
	Fix   string `cbor:",omitempty" json:"fix,omitempty"`
	// Warning is a failure that only some workflows will meet, such as Triton's.
	Warning string `cbor:",omitempty" json:"warning,omitempty"`
	// Lines are the last lines of output of a failed check. They never come from a participant's job.
	Lines []string `cbor:",omitempty" json:"lines,omitempty"`

	FastKernels FastKernels `cbor:",omitempty" json:"fast_kernels,omitempty"`
}

// FastKernels says whether ComfyUI uses its optimised CUDA kernels. It is "" if that is unknown, or
// the GPU doesn't use CUDA.
type FastKernels string

// The known values of FastKernels.
const (
	FastKernelsOn  FastKernels = "on"
	FastKernelsOff FastKernels = "off"
)

// GPUCheckState is how far a GPUCheck is.
type GPUCheckState string

// The states of a GPUCheck.
const (
	GPUCheckPending GPUCheckState = "pending"
	GPUCheckPassed  GPUCheckState = "passed"
	GPUCheckFailed  GPUCheckState = "failed"
)

// maxGPUChecks bounds Report.GPUChecks.
const maxGPUChecks = 64

// FailedGPUCheck returns the first check if all of a machine's checks have failed, so that it can
// run no job.
func (r Report) FailedGPUCheck() (GPUCheck, bool) {
	if len(r.GPUChecks) == 0 || slices.ContainsFunc(r.GPUChecks, func(c GPUCheck) bool { return c.State != GPUCheckFailed }) {
		return GPUCheck{}, false
	}
	return r.GPUChecks[0], true
}

func boundedGPUChecks(checks []GPUCheck) (out []GPUCheck) {
	plain := func(s string, limit int) string { return strings.Clone(cluster.Plain(s, limit)) }
	for _, c := range checks[:min(len(checks), maxGPUChecks)] {
		bounded := GPUCheck{
			Worker: plain(c.Worker, 100), State: GPUCheckPending, Device: plain(c.Device, 200),
			Cause: plain(c.Cause, 400), Fix: plain(c.Fix, 400), Warning: plain(c.Warning, 400),
		}
		for _, known := range []GPUCheckState{GPUCheckPassed, GPUCheckFailed} {
			if c.State == known {
				bounded.State = known
			}
		}
		if c.FastKernels == FastKernelsOn || c.FastKernels == FastKernelsOff {
			bounded.FastKernels = c.FastKernels
		}
		for _, line := range c.Lines[max(0, len(c.Lines)-MaxLines):] {
			bounded.Lines = append(bounded.Lines, plain(line, 240))
		}
		out = append(out, bounded)
	}
	return out
}
