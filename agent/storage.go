package agent

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/internal/storage"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
)

// storageOperations serves the Storage page, and lets other servers measure this one's disk.
func (a *clusterStage) storageOperations() api.Table {
	core := a.node.Core
	if core == nil {
		return (&storage.API{}).Operations()
	}
	var dirs []string
	if a.cfg.Has(cluster.GPU) {
		dirs = slices.Concat(a.cfg.PossibleModelDirs(), []string{filepath.Join(a.cfg.Rooms(), "models")})
		// A shared volume is another disk, and reading a stalled one would hang.
		dirs = slices.DeleteFunc(dirs, func(dir string) bool { return a.cfg.Share != "" && strings.HasPrefix(dir, a.cfg.Share) })
	}
	meter := storage.Meter{Machine: core.Machine, Blobs: a.node.Blobs, StateDir: a.cfg.StateDir, ModelDirs: dirs, Purger: a.node}
	meter.Serve(a.node.Server)
	return (&storage.API{Machine: core.Machine, Propose: core.Propose, Instructor: a.instructor(), Servers: storageServers{a.node, meter}}).Operations()
}

// storageServers implements storage.Servers.
type storageServers struct {
	node *node.Node
	own  storage.Meter
}

func (s storageServers) Open(ctx context.Context, ref cluster.Ref) (blob.File, error) {
	return s.node.Store().Open(ctx, ref)
}

func (s storageServers) Measure(ctx context.Context, id cluster.NodeID) (disk storage.Disk, err error) {
	if id == s.node.Self.ID {
		return s.own.Measure()
	}
	err = s.node.Client.Call(ctx, id, storage.VerbMeasure, struct{}{}, &disk)
	return disk, err
}
