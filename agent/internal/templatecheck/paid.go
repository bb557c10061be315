package templatecheck

import (
	"slices"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// ResendsPaidCalls reports whether a ComfyUI release may repeat a paid request without an Idempotency-Key,
// which ComfyUI added in pull request 16220. An unknown version counts as a newer one.
func ResendsPaidCalls(version string) bool {
	release, err := operations.ParseVersion(version)
	return err == nil && operations.CompareVersions(release, "0.37.0") < 0
}

// AddPaidCalls warns if such a release runs on a reserved worker, or on a GPU that would get the
// course's paid templates.
func AddPaidCalls(v *status.View) {
	// A reserved worker whose version is unknown hasn't started, so the GPUs still get the paid jobs.
	workers := slices.DeleteFunc(slices.Clone(v.PaidWorkers), func(w status.Worker) bool { return w.ComfyUI == "" })
	if len(workers) == 0 && slices.ContainsFunc(v.Templates, func(t status.Template) bool { return t.InCourse() && t.PaidOnly }) {
		workers = v.Workers
	}
	if i := slices.IndexFunc(workers, func(w status.Worker) bool { return ResendsPaidCalls(w.ComfyUI) }); i >= 0 {
		v.Readiness = append(v.Readiness, condition.PaidCallsResent.New(condition.Args{Value: workers[i].ComfyUI}))
	}
}

// AddBarredMachines lists the machines that get no paid jobs, if they are reserved for those or the course has paid templates.
func AddBarredMachines(v *status.View) {
	workers := v.PaidWorkers
	if slices.ContainsFunc(v.Templates, func(t status.Template) bool { return t.InCourse() && t.Paid }) {
		workers = slices.Concat(workers, v.Workers)
	}
	listed := map[string]bool{}
	for _, w := range workers {
		offline := w.State == reports.WorkerGone || w.State == reports.WorkerSilent // Its agent's abilities are unknown.
		if !offline && !listed[w.Node] && !w.CancelsTasks && operations.LeavesTasksRunning(w.ComfyUI) {
			listed[w.Node] = true
			v.Attention = append(v.Attention, condition.PaidJobsBarred.New(condition.Args{Node: w.Node, Value: w.ComfyUI}))
		}
	}
}
