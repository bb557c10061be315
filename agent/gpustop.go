package agent

import (
	"time"

	"github.com/ahelme/comfyume/agent/held"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/state"
)

// whyGPUsStopped tells participants why no GPU may start a job, or returns "".
func (a *clusterStage) whyGPUsStopped() string {
	if why := a.node.WhyQueueHeld(); why != "" {
		return why
	}
	m, now := a.node.Core.Machine, time.Now()
	settings := m.Settings()
	var all []held.GPU
	for _, h := range a.node.Reports.List() {
		if now.Sub(h.At) > reports.Fresh {
			continue
		}
		var gpu held.GPU
		if n, _ := m.Node(h.Member.ID); n.Drain != nil {
			gpu.DrainedBy = n.Drain.Actor
		}
		for _, w := range a.node.GPUsOf(h) {
			if reports.AtHand(w, now) {
				_, gpu.Paused = settings.Paused(state.PauseWorker(w.ID))
				all = append(all, gpu)
			}
		}
	}
	return held.GPUs(all, func() bool { return m.Operations().Ledger.Spent() })
}
