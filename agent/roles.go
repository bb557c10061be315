package agent

import (
	"context"
	"io"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/gpus"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway"
	"github.com/ahelme/comfyume/roles/gateway/live"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/wheels"
)

// roles holds what is running now. The site and the node take requests before the roles start,
// and a full disk delays the GPUs indefinitely. Each pointer is nil until then, or without its role.
type roles struct {
	endpoint atomic.Pointer[endpoint]
	gateway  atomic.Pointer[gateway.Gateway]
	fleet    atomic.Pointer[gpus.Fleet]

	mu       sync.Mutex
	compared time.Time // when the two below were worked out
	able     []status.Template
	lacking  []reports.Lack

	comparedSet *templates.Set // that they were worked out for
}

func (r *roles) hasJob() bool {
	f := r.fleet.Load()
	return f != nil && f.HasJob()
}

// wheelSource finds wheels in the search folders, or downloads them into the state folder.
func (a *process) wheelSource(search []string) wheels.Source {
	return wheels.Source{Dir: filepath.Join(a.cfg.StateDir, "frontend", "wheels"), Search: search, Index: a.cfg.PackageIndex, WithoutPip: wheels.PublicIndex(), Logger: a.cfg.Logger.With("component", "wheels")}
}

func (a *clusterStage) keepTemp() time.Duration    { return a.retention(a.options.KeepTemp()) }
func (a *clusterStage) keepOutputs() time.Duration { return a.retention(a.options.KeepOutputs()) }

// retention suspends a retention period on a standby, whose settings may be outdated, until it takes over.
func (a *clusterStage) retention(period time.Duration) time.Duration {
	if a.node.StandingBy(a.self.ID) {
		return 20 * 365 * 24 * time.Hour
	}
	return period
}

// place is this node's copy of the table as a place in its history.
type place struct{ *node.Core }

// At names the history and the last entry of it that was applied here.
func (p place) At() (history string, index uint64) {
	index, _ = p.Machine.Applied()
	return p.Raft.Lineage().Generation.String(), index
}

// Await returns when an entry has been applied here.
func (p place) Await(ctx context.Context, index uint64) error { return p.Machine.Await(ctx, index) }

// Newest returns when everything that was committed before has been applied here.
func (p place) Newest(ctx context.Context) error { return p.CaughtUp(ctx) }

func (p place) watch() live.Watcher { return p.Machine.Watch() }

// workshopOf is what a backup is made of; nil on a node that holds no table.
func workshopOf(c *node.Core) *backups.Workshop {
	if c == nil {
		return nil
	}
	return &backups.Workshop{Machine: c.Machine, Log: c.Raft, Newest: c.CaughtUp, CheckBackups: c.CheckBackups, Open: c.Mirror.OpenForBackup}
}

// kept is a file of the backups, for a machine that lost its own. NotFound when
// this node keeps none, or it is in none of them.
func (a *clusterStage) kept(ctx context.Context, ref cluster.Ref) (io.ReadCloser, int64, error) {
	if b := a.backupManager.Current(); b != nil {
		return b.File(ctx, ref)
	}
	return nil, 0, cluster.Errorf(cluster.NotFound, "file %s is not stored on this machine", ref.Short())
}
