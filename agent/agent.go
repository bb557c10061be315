package agent

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/diagnostics"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
)

// Agent is one running node.
type Agent struct {
	*roleStage
	health *life.Health
}

// process holds the settings and logger that every stage uses.
type process struct {
	cfg       config.Config
	log       *slog.Logger
	recentLog *diagnostics.Log
	stack     *life.Stack // stops its parts in the reverse order of their start
	roles     *roles
}

func newProcess(cfg config.Config) (*process, error) {
	cfg.Logger, cfg.Grace = cmp.Or(cfg.Logger, slog.Default()), cmp.Or(cfg.Grace, 30*time.Second)
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	recent := &diagnostics.Log{}
	cfg.Logger = recent.Logger(cfg.Logger)
	return &process{cfg: cfg, log: cfg.Logger.With("component", "agent"), recentLog: recent, stack: life.NewStack(cfg.Logger), roles: &roles{}}, nil
}

// instructor is the username that opens the dashboard.
func (a *process) instructor() cluster.User { return cluster.User(a.cfg.AdminUsername) }

// New builds and starts the node, one stage at a time. An error says what to fix. After a
// success, Run must be called, because it stops everything again.
func New(ctx context.Context, cfg config.Config) (_ *Agent, err error) {
	p, err := newProcess(cfg)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			if stopped := p.stack.Stop(p.cfg.Grace); stopped != nil {
				p.log.Error("cleanup after a failed start did not complete", "err", stopped)
			}
		}
	}()
	withStorage, err := openStorage(p)
	if err != nil {
		return nil, err
	}
	withSite, err := startSite(withStorage)
	if err != nil {
		return nil, err
	}
	withNetwork, err := joinNetwork(ctx, withSite)
	if err != nil {
		return nil, err
	}
	withCluster, err := openCluster(ctx, withNetwork)
	if err != nil {
		return nil, err
	}
	withServices, err := buildServices(withCluster)
	if err != nil {
		return nil, errors.Join(err, withCluster.closeLog())
	}
	withAPI, err := startNode(withServices)
	if err != nil {
		return nil, err
	}
	withRoles, err := startRoles(withAPI)
	if err != nil {
		return nil, err
	}
	return startMonitoring(withRoles)
}

// gatewayGCPercent trades some CPU time for memory. With Go's default of 100, a class that opens
// ComfyUI at the same moment can take the gateway over 150 MB.
const gatewayGCPercent = 65

// Run waits until ctx ends, the node leaves the workshop or a part fails, and then stops what New started.
func (a *Agent) Run(ctx context.Context) error {
	door := "none"
	if addr := a.Door(); addr != nil {
		door = addr.String()
	}
	limit := config.MemoryLimit("/")
	if limit > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(limit / 10 * 9) // collect harder before the kernel kills
	}
	if a.Door() != nil && os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gatewayGCPercent)
	}
	a.log.Info("limits", "processors", runtime.GOMAXPROCS(0), "memory", limit, "enforced", limit > 0)
	a.log.Info("running", "node", a.self.Name, "id", a.self.ID, "roles", config.JoinRoles(a.cfg.Roles), "version", a.cfg.Version, "door", door, "site", a.site.Ln.Addr().String())
	var failed error
	select {
	case <-ctx.Done():
		a.log.Info("stopping", "grace", a.cfg.Grace)
	case <-a.leave:
		a.log.Info("this machine has left the workshop; stopping")
	case failed = <-a.stack.Failed:
		a.log.Error("a component failed; stopping", "err", failed)
	}
	a.service.Stopping()
	begin := time.Now()
	err := errors.Join(failed, a.stack.Stop(a.cfg.Grace))
	a.log.Info("stopped", "took", time.Since(begin).Round(time.Millisecond))
	return err
}

// closed is err, unless it says that the thing was closed already.
func closed(err error) error {
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

// Door is the address at which participants' browsers come in, nil without the
// role gateway.
func (a *Agent) Door() net.Addr {
	if e := a.roles.endpoint.Load(); e != nil {
		return e.listener.Addr()
	}
	return nil
}

// Site is the address of this node's own site, and the token that it asks for.
func (a *Agent) Site() (addr net.Addr, token config.Secret) {
	return a.site.Ln.Addr(), config.Secret(a.site.Token)
}

// Health is what /healthz says now.
func (a *Agent) Health() life.Report { return a.health.Report() }

// StateDir is the folder of everything that survives a restart.
func (a *Agent) StateDir() string { return a.cfg.StateDir }
