package attention

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/gossip"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	gpurole "github.com/ahelme/comfyume/roles/gpu"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
)

var stateLabels = map[status.MachineState]string{
	status.MachineOrdered:       "Ordered",
	status.MachineSettingUp:     "Setting up",
	status.MachineStarting:      "Starting",
	status.MachineOnline:        "Online",
	status.MachineIdle:          "Idle",
	status.MachineRendering:     "Rendering",
	status.MachinePaused:        "Paused",
	status.MachineNotWorking:    "Not working",
	status.MachineNotResponding: "Not responding",
	status.MachineOffline:       "Offline",
	status.MachineFinishing:     "Finishing",
	status.MachineDeleting:      "Being deleted",
	status.MachineDeleted:       "Deleted",
}

// phaseDetails describes the worker phases that say more than their state's label.
var phaseDetails = map[string]string{
	string(comfyui.Importing): "loading nodes",
	string(comfyui.Again):     "restarting ComfyUI",
	string(comfyui.Looping):   "crashing repeatedly",
	string(comfyui.Stopping):  "stopping ComfyUI",
	string(comfyui.Stopped):   "ComfyUI is stopped",
	string(gpurole.Waiting):   "waiting for ComfyUI",
	string(gpurole.Probing):   "checking ComfyUI",
	string(gpurole.Staging):   "preparing inputs",
	string(gpurole.Storing):   "saving results",
	string(gpurole.Cordoned):  "out of service",
}

// gpuPrecedence decides which GPU gives its state to a machine that has several.
var gpuPrecedence = []status.MachineState{
	status.MachineRendering, status.MachineIdle, status.MachineStarting, status.MachineSettingUp,
	status.MachinePaused, status.MachineNotWorking, status.MachineNotResponding,
}

func newActivity(state status.MachineState, details ...string) status.Activity {
	details = slices.DeleteFunc(details, func(detail string) bool { return detail == "" })
	return status.Activity{State: state, Label: stateLabels[state], Detail: strings.Join(details, " · ")}
}

// activity returns the state of a machine, and of each of its GPUs.
func (h host) activity(seen status.View) (status.Activity, []status.MachineGPU) {
	var gpus []status.MachineGPU
	overall := h.unavailable()
	for _, w := range h.workers {
		gpus = append(gpus, status.MachineGPU{ID: w.ID, Activity: cmp.Or(overall, h.gpuActivity(w, seen))})
	}
	if overall.State != "" {
		return overall, gpus
	}
	for _, state := range gpuPrecedence {
		if i := slices.IndexFunc(gpus, func(g status.MachineGPU) bool { return g.State == state }); i >= 0 {
			return gpus[i].Activity, gpus
		}
	}
	switch {
	case h.node.Drained != "":
		return newActivity(status.MachinePaused, pauseReason(h.node.Drained)), gpus
	case h.rented():
		return newActivity(status.MachineSettingUp), gpus
	case h.node.State == string(gossip.Slow):
		return newActivity(status.MachineOnline, "responding slowly"), gpus
	}
	return newActivity(status.MachineOnline), gpus
}

// unavailable returns the state of a machine that is absent or leaving, whatever its GPUs last
// reported. It is the zero value for any other machine.
func (h host) unavailable() status.Activity {
	absent := h.node.Name == "" || slices.Contains([]string{reports.StateDead, reports.StateSilent, reports.StateLeft}, h.node.State)
	released := h.node.Drained == status.DrainedByRenting || h.rented() && !h.rental.Stage.Active()
	switch {
	case h.rental.Stage == operations.StageDeleted:
		return newActivity(status.MachineDeleted)
	case released && !absent && slices.ContainsFunc(h.workers, isBusy):
		return newActivity(status.MachineFinishing)
	case released && h.rented():
		return newActivity(status.MachineDeleting)
	case h.node.Name == "" && h.rental.Stage == operations.StageRequested:
		return newActivity(status.MachineOrdered, "waiting for Verda to confirm the order")
	case h.rented() && h.rental.Joined == 0 && (h.node.Name == "" || h.node.State == reports.StateSilent): // Its first report follows its joining.
		return newActivity(status.MachineOrdered, "waiting for it to join the workshop")
	case h.node.Joining && !released:
		return newActivity(status.MachineStarting, "waiting for its first report")
	case absent && !h.rented() && (released || h.node.State == reports.StateLeft): // A rental is billed even if it shuts down.
		return newActivity(status.MachineOffline)
	case absent:
		return newActivity(status.MachineNotResponding)
	}
	return status.Activity{}
}

func (h host) gpuActivity(w status.Worker, seen status.View) status.Activity {
	phase := phaseDetails[w.State]
	firstStart := func(string) bool { return h.rented() && h.rental.Ready == 0 && !h.rental.Adopted }
	switch paused := h.node.Drained != "" || gpuPause(seen, w) >= 0; {
	case w.State == reports.WorkerGone:
		return newActivity(status.MachineOffline)
	case w.State == reports.WorkerSilent:
		return newActivity(status.MachineNotResponding)
	case paused && isBusy(w):
		return newActivity(status.MachinePaused, pauseReason(h.node.Drained), "finishing its job")
	case paused:
		return newActivity(status.MachinePaused, pauseReason(h.node.Drained), phase)
	case reports.Answers(w) && isBusy(w):
		return newActivity(status.MachineRendering, phase)
	case reports.Answers(w):
		return newActivity(status.MachineIdle, phase)
	case setupFailure(seen, w) >= 0:
		return newActivity(status.MachineNotWorking, "setup failed")
	case h.replaced && h.stoppedAnswering(), overdueProblem(seen, w.Node) >= 0: // Starting again isn't progress.
		return newActivity(status.MachineNotWorking, phase, w.Detail)
	case w.State == reports.WorkerSetUp:
		return newActivity(status.MachineSettingUp, w.Detail)
	case !condition.GPUStarting.Is(workerProblem(w, seen, firstStart)):
		return newActivity(status.MachineNotWorking, phase, w.Detail)
	case (w.State == string(gpurole.Waiting) || w.State == string(gpurole.Probing)) && (w.Ours || firstStart(w.Node)):
		// Failed connections are expected, and the last one stays in the detail until the check has passed.
		return newActivity(status.MachineStarting, phase)
	}
	return newActivity(status.MachineStarting, phase, w.Detail)
}

// overdueProblem returns the position in Attention of the leader's verdict that a rental's ComfyUI has
// stopped answering, or -1.
func overdueProblem(seen status.View, node string) int {
	return slices.IndexFunc(seen.Attention, func(p status.Problem) bool {
		return p.Subject.Node == node && (condition.RentalNotResponding.Is(p) || condition.RentalReplaced.Is(p))
	})
}

func isBusy(w status.Worker) bool {
	return w.Job != nil || slices.Contains([]gpurole.Phase{gpurole.Staging, gpurole.Running, gpurole.Storing}, gpurole.Phase(w.State))
}

func pauseReason(drainedBy string) string {
	switch drainedBy {
	case status.DrainedByBudget:
		return "budget spent"
	case status.DrainedByTimetable:
		return "class ended"
	case status.DrainedByRenting:
		return "scaling down"
	}
	return ""
}

// gpuPause returns the position of a GPU's own pause in Head.Pauses, or -1.
func gpuPause(seen status.View, w status.Worker) int {
	return slices.IndexFunc(seen.Head.Pauses, func(p status.Pause) bool { return p.Scope == "worker/"+string(w.ID) })
}

// setupFailure returns the position in Attention of the failed setup of a GPU's machine, or -1.
func setupFailure(seen status.View, w status.Worker) int {
	return slices.IndexFunc(seen.Attention, func(p status.Problem) bool { return p.Cause == "set-up@"+w.Node })
}

// explainIdle returns a copy of the machines in which each idle one says why it gets no job.
func explainIdle(machines []status.Machine, why string) []status.Machine {
	explain := func(a *status.Activity) {
		if a.State == status.MachineIdle {
			a.Detail = why
		}
	}
	machines = slices.Clone(machines)
	for i := range machines {
		m := &machines[i]
		explain(&m.Activity)
		m.GPUs = slices.Clone(m.GPUs)
		for j := range m.GPUs {
			explain(&m.GPUs[j].Activity)
		}
	}
	return machines
}
