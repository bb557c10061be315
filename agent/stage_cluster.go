package agent

import (
	"context"
	"time"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/doctor"
	"github.com/ahelme/comfyume/agent/internal/connections"
	"github.com/ahelme/comfyume/agent/internal/forks"
	"github.com/ahelme/comfyume/agent/internal/frontends"
	"github.com/ahelme/comfyume/agent/internal/startup"
	"github.com/ahelme/comfyume/agent/node"
)

// clusterStage adds this machine's node, which doesn't answer other machines until startNode.
type clusterStage struct {
	*networkStage
	node          *node.Node
	opened        time.Time
	frontend      *frontends.Switcher // nil without the gateway role
	startup       *startup.Gate       // open once the node can answer ordinary requests
	connections   *connections.Service
	backupManager *backups.Manager
	guard         *forks.Guard // nil on a GPU-only machine
}

// openCluster opens the file store and, on a server, the replicated log.
func openCluster(ctx context.Context, a *networkStage) (*clusterStage, error) {
	switcher, err := a.prepare(ctx)
	if err != nil {
		return nil, err
	}
	if a.cfg.Core() {
		doctor.ConfirmClock(ctx, &a.cfg)
	}
	n, err := node.New(&a.cfg, a.network, a.self)
	if err != nil {
		return nil, err
	}
	var replicated startup.Log
	if n.Core != nil {
		replicated = n.Core.Raft
	}
	gate, saved := startup.NewGate(replicated), connections.New(n, a.cfg.StateDir, a.cfg.Logger)
	// The site is already serving. From now on it waits for the log, and uses the workshop's settings.
	a.site.DelayRequests(gate.WaitForRoute)
	a.options.Switcher = switcher // The released Join has no parameter for it.
	a.options.Join(n)
	manager := backups.NewManager(&a.cfg, saved)
	var guard *forks.Guard
	if n.Core != nil {
		guard = forks.NewGuard(&a.cfg, n, manager)
	}
	return &clusterStage{
		networkStage: a, node: n, opened: time.Now(), frontend: switcher, startup: gate,
		connections: saved, backupManager: manager, guard: guard,
	}, nil
}

// closeLog releases the log's files if the node is not going to start. Only Run closes them.
func (a *clusterStage) closeLog() error {
	if a.node.Core == nil {
		return nil
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return a.node.Core.Raft.Run(ctx)
}
