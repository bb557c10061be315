package attention

import (
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
	gpurole "github.com/ahelme/comfyume/roles/gpu"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
)

// Workers returns a condition for each online worker that accepts no jobs. Those in passing usually
// end without help, so they only affect readiness. arriving reports whether a machine was rented and
// has not run ComfyUI yet, and may be nil.
func Workers(seen status.View, arriving func(node string) bool) (faults, passing []status.Problem) {
	all := slices.Concat(seen.Workers, seen.PaidWorkers)
	for i, w := range all {
		isPaid := i >= len(seen.Workers)
		if isPaid {
			w.Name = "Worker " + string(w.ID) // Without a name, it is called a GPU.
		}
		if isOffline(w) || drainedBy(seen, w.Node) != "" || reports.Answers(w) && w.Isolation != status.IsolationFailed {
			continue
		}
		p := workerProblem(w, seen, arriving)
		isAnsweringHere := func(other status.Worker) bool { return other.Node == w.Node && reports.Answers(other) }
		if isPaid && condition.GPUStarting.Is(p) && !slices.ContainsFunc(all, isAnsweringHere) { // One entry stands for all of its workers.
			w.Name = "The machine " + w.Node
			p = workerProblem(w, seen, arriving)
		}
		if isPaid {
			p.What = strings.Replace(p.What, "GPU "+string(w.ID), "worker "+string(w.ID), 1)
		}
		attached := !w.Ours && (arriving == nil || !arriving(w.Node))
		isStartingHere := func(other status.Problem) bool {
			return condition.GPUStarting.Is(other) && other.Subject.Node == w.Node
		}
		switch {
		case condition.GPUStarting.Is(p) && overdueProblem(seen, w.Node) >= 0:
		case condition.GPUStarting.Is(p) && attached && w.State == string(gpurole.Waiting):
			// Its owner may be restarting it, but nothing shows that it will come back.
			passing = append(passing, condition.ComfyUIUnreachable.New(condition.Args{Node: w.Node, Worker: w.ID, Since: w.Since, Detail: p.What}))
		case condition.GPUStarting.Is(p) && isPaid && slices.ContainsFunc(passing, isStartingHere): // It can have twenty workers.
		case condition.GPUStarting.Is(p), condition.GPUOutOfService.Is(p):
			// A GPU is briefly out of service while it switches environments. Its machine reports any lasting reason.
			passing = append(passing, p)
		default:
			faults = append(faults, p)
		}
	}
	return faults, passing
}

// workerProblem says why an online worker accepts no jobs.
func workerProblem(w status.Worker, seen status.View, arriving func(node string) bool) status.Problem {
	// The detail has no duration, so that the view doesn't change every second.
	a := condition.Args{Node: w.Node, Worker: w.ID, Label: w.Name, Since: w.Since, Detail: reports.Doing(w, time.Time{})}
	kind := condition.ComfyUIUnreachable
	switch firstStart := w.State == string(gpurole.Waiting) && arriving != nil && arriving(w.Node); {
	case w.Isolation == status.IsolationFailed:
		kind, a.Detail = condition.IsolationFailed, "GPU "+string(w.ID)+": the workspace self-check failed, so no jobs can run"
	case firstStart || reports.Starts(w) || reports.AtHand(w, time.UnixMilli(seen.Now)):
		kind = condition.GPUStarting
	case w.State == reports.WorkerNone:
		kind, a.Worker = condition.GPUMissing, ""
	case w.State == string(gpurole.Cordoned):
		kind = condition.GPUOutOfService
	case w.State == string(comfyui.Looping):
		kind = condition.ComfyUICrashing
	case w.State == string(comfyui.Stopped):
		kind = condition.ComfyUIStopped
	case w.Ours:
		kind = condition.ComfyUIUnresponsive
	}
	return kind.New(a)
}

func isOffline(w status.Worker) bool {
	return w.State == reports.WorkerGone || w.State == reports.WorkerSilent
}

// hasStopped reports whether a machine's agent was stopped cleanly.
func hasStopped(seen status.View, node string) bool {
	return slices.ContainsFunc(seen.Nodes, func(n status.Node) bool { return n.Name == node && n.State == reports.StateLeft })
}

// drainedBy returns who paused new jobs on a machine, or "".
func drainedBy(seen status.View, node string) string {
	if i := slices.IndexFunc(seen.Nodes, func(n status.Node) bool { return n.Name == node }); i >= 0 {
		return seen.Nodes[i].Drained
	}
	return ""
}
