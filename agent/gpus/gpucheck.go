package gpus

import (
	"slices"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
)

// gpuChecks returns the check of each worker whose ComfyUI is started here. Before there are any
// workers, it returns what the check of a new release has found out about their GPUs.
func (f *Fleet) gpuChecks() (out []operations.GPUCheck) {
	f.mu.Lock()
	defer f.mu.Unlock()
	out = append(out, f.plannedChecks...)
	for _, w := range f.all {
		i := slices.IndexFunc(out, func(c operations.GPUCheck) bool { return c.Worker == string(w.id) })
		if i < 0 {
			continue
		}
		if state := w.process.State(); state.Phase == comfyui.Ready && !state.GPUCheck.Passed {
			// Only a simulator starts without running the check. Like an attached ComfyUI, it has no result.
			out = slices.Delete(out, i, i+1)
		} else {
			out[i] = reportedCheck(w.id, state)
		}
	}
	return out
}

// planChecks makes every future worker's check pending, so that the first failure is not taken for
// the whole machine's.
func (f *Fleet) planChecks(cards []card) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.plannedChecks = nil
	for i := range len(cards) * f.workersPerCard() {
		f.plannedChecks = append(f.plannedChecks, operations.GPUCheck{Worker: string(f.workerID(len(f.all) + i)), State: operations.GPUCheckPending})
	}
}

// recordPlannedCheck gives a result to the future workers of the nth card.
func (f *Fleet) recordPlannedCheck(nth int, state comfyui.State) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := nth * f.workersPerCard(); i < (nth+1)*f.workersPerCard(); i++ {
		f.plannedChecks[i] = reportedCheck(cluster.WorkerID(f.plannedChecks[i].Worker), state)
	}
}

func reportedCheck(id cluster.WorkerID, state comfyui.State) operations.GPUCheck {
	c := state.GPUCheck
	out := operations.GPUCheck{Worker: string(id), State: operations.GPUCheckPending, Device: c.Device, Warning: c.Warning, FastKernels: operations.FastKernels(c.FastKernels)}
	switch {
	case c.Failed:
		out.State, out.Cause, out.Fix, out.Lines = operations.GPUCheckFailed, c.Cause, c.Fix, c.Lines
	case c.Passed:
		out.State = operations.GPUCheckPassed
	}
	return out
}

// gpuCheckProblems reports failed checks, and the warnings of those that passed.
func gpuCheckProblems(checks []operations.GPUCheck) (out []reports.Wrong) {
	if slices.ContainsFunc(checks, func(c operations.GPUCheck) bool { return c.FastKernels == operations.FastKernelsOff }) {
		out = append(out, reports.Wrong{Kind: reports.WrongFastKernelsOff}) // The machine's GPUs share a driver and PyTorch.
	}
	for _, c := range checks {
		switch id := cluster.WorkerID(c.Worker); {
		case c.State == operations.GPUCheckFailed:
			out = append(out, reports.Wrong{Kind: reports.WrongGPUCheck, Worker: id, Text: c.Cause + " " + c.Fix})
		case c.State == operations.GPUCheckPassed && c.Warning != "":
			out = append(out, reports.Wrong{Kind: reports.WrongGPUWarning, Worker: id, Text: c.Warning})
		}
	}
	return out
}

// gpuAtFault reports whether a worker's ComfyUI cannot start because of its GPU.
func (w *worker) gpuAtFault() bool { return w.process.State().GPUCheck.GPUAtFault }
