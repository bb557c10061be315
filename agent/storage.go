package agent

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/internal/storage"
	"github.com/ahelme/comfyume/cluster"
)

// storageOperations serves the Storage page, and lets other servers measure this one's disk.
func (a *clusterStage) storageOperations() api.Table {
	service, core := &storage.API{Instructor: a.instructor()}, a.node.Core
	if core == nil {
		return service.Operations()
	}
	meter := storage.Meter{Machine: core.Machine, Blobs: a.node.Blobs, StateDir: a.cfg.StateDir, Blocked: a.node.PurgeProblem}
	if a.cfg.Has(cluster.GPU) {
		dirs := slices.Concat(a.cfg.PossibleModelDirs(), []string{filepath.Join(a.cfg.Rooms(), "models")})
		// A shared volume is another disk, and reading a stalled one would hang.
		meter.ModelDirs = slices.DeleteFunc(dirs, func(dir string) bool { return a.cfg.Share != "" && strings.HasPrefix(dir, a.cfg.Share) })
	}
	meter.Serve(a.node.Server)
	service.Machine, service.Propose = core.Machine, core.Propose
	if a.cfg.Keeps() {
		service.Open = workshopOf(core).Open
	}
	service.Measure = func(ctx context.Context, id cluster.NodeID) (disk storage.Disk, err error) {
		if id == a.node.Self.ID {
			return meter.Measure()
		}
		err = a.node.Client.Call(ctx, id, storage.VerbMeasure, struct{}{}, &disk)
		return disk, err
	}
	return service.Operations()
}
