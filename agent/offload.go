package agent

// startOffloading runs the service that moves files to and from the backup bucket.
func (a *Agent) startOffloading() {
	core := a.node.Core
	if core == nil || core.Mirror == nil {
		return
	}
	if b := a.backups.Load(); b != nil && b.HasBucket() {
		core.UseBucket(b)
	} else if b != nil {
		core.UseFolders(b)
	}
	a.stack.Run("offloading", core.Offload.Run)
}
