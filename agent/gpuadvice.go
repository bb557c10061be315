package agent

import (
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// adviceWithoutGPU says what to do when none of the workers accepts jobs. --comfyui-url is only
// relevant to an attached ComfyUI on a machine that is online.
func adviceWithoutGPU(workers []status.Worker) string {
	for _, w := range workers {
		switch {
		case w.State == reports.WorkerGone || w.State == reports.WorkerSilent || w.State == reports.WorkerNone:
		case w.Ours:
			return cure.WorkerLog.Say(w.ID)
		default:
			return cure.StartComfyUI.Say()
		}
	}
	return cure.AddGPU.Say()
}
