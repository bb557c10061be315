package agent

import "github.com/ahelme/comfyume/cluster/status"

// startOffloading runs the service that moves files to and from the backup bucket.
func (a *Agent) startOffloading() {
	core := a.node.Core
	if core == nil || core.Mirror == nil {
		return
	}
	if b := a.backups.Load(); b != nil {
		core.UseBucket(b)
	}
	a.stack.Run("offloading", core.Offload.Run)
}

// withOffloaded adds the files that this server streams from the bucket.
func (a *Agent) withOffloaded(s *status.Space) *status.Space {
	if core := a.node.Core; core != nil && core.Mirror != nil {
		now := core.Offload.Status()
		s.Offloaded, s.OffloadedBytes, s.OffloadProblem = now.Files, now.Bytes, now.Problem
	}
	return s
}
