package doctor

import (
	"slices"

	"github.com/ahelme/comfyume/cluster/status"
)

// noteStop puts first a cause for which adding a GPU machine would be the wrong advice, and reports
// whether there is one. The other causes have their own checks.
func (w *ward) noteStop() bool {
	stop := w.Head.Stopped
	if stop == nil || !slices.Contains([]status.StopCause{status.StopBudgetSpent, status.StopCannotRent, status.StopGPUsPaused, status.StopClassEnded}, stop.Cause) {
		return false
	}
	f := status.Finding{Check: "GPUs", Node: stop.Node, Level: status.Fail, What: "no GPUs are accepting jobs: " + stop.What, Cure: stop.Cure}
	if stop.Cause == status.StopClassEnded && w.Head.Renting { // normal between classes
		f.Level = status.Warn
	}
	w.found = slices.Insert(w.found, 0, f)
	return true
}
