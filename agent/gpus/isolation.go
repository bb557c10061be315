package gpus

import (
	"runtime"
	"strings"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gpu"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

// PlannedIsolation returns the protection of a ComfyUI that this machine starts, once it has passed
// its self-check.
func PlannedIsolation(cfg *config.Config) status.Isolation {
	switch {
	case runtime.GOOS != "linux":
		return status.IsolationNotLinux
	case !cfg.ComfyUILandlock:
		return status.IsolationTurnedOff
	case sandbox.CheckLandlock() != nil:
		return status.IsolationNoLandlock
	}
	return status.IsolationLandlock
}

func (f *Fleet) usesLandlock() bool { return PlannedIsolation(f.cfg) == status.IsolationLandlock }

// isolation returns the protection that a worker's jobs have now.
func (f *Fleet) isolation(w *worker) status.Isolation {
	if w.process == nil {
		switch s := w.gpu.Status(); {
		case strings.HasPrefix(s.Device, "sketch"): // It has no node packs.
			return status.IsolationSimulator
		case s.Device == "" && !s.Phase.Takes():
			return status.IsolationPending
		}
		return status.IsolationAttached
	}
	switch {
	case w.gpu.CordonedBy(gpu.FailedSelfCheck) != "":
		return status.IsolationFailed
	case w.process.State().Phase != comfyui.Ready || !w.process.Workspaces().Checked():
		return status.IsolationPending
	}
	return PlannedIsolation(f.cfg)
}
