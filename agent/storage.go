package agent

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/internal/storage"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/ui"
)

// storageRoutes serves the Storage page, and lets other servers measure this one's disk.
func (a *Agent) storageRoutes() ui.Room {
	api, core := &storage.API{Instructor: cluster.User(a.cfg.AdminUsername)}, a.node.Core
	if core == nil {
		return api.Room()
	}
	meter := storage.Meter{Machine: core.Machine, Blobs: a.node.Blobs, StateDir: a.cfg.StateDir, Blocked: a.node.PurgeProblem}
	if a.cfg.Has(cluster.GPU) {
		dirs := slices.Concat(a.cfg.PossibleModelDirs(), []string{filepath.Join(a.cfg.Rooms(), "models")})
		// A shared volume is another disk, and reading a stalled one would hang.
		meter.ModelDirs = slices.DeleteFunc(dirs, func(dir string) bool { return a.cfg.Share != "" && strings.HasPrefix(dir, a.cfg.Share) })
	}
	meter.Serve(a.node.Server)
	api.Machine, api.Propose = core.Machine, core.Propose
	if a.cfg.Keeps() {
		api.Open = workshopOf(core).Open
	}
	api.Measure = func(ctx context.Context, id cluster.NodeID) (disk storage.Disk, err error) {
		if id == a.node.Self.ID {
			return meter.Measure()
		}
		err = a.node.Client.Call(ctx, id, storage.VerbMeasure, struct{}{}, &disk)
		return disk, err
	}
	return api.Room()
}
