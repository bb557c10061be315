package agent

import (
	"context"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/agent/internal/trial"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/state"
)

const (
	// startupPoll is how often an unfinished start-up step is checked again.
	startupPoll = 20 * time.Millisecond
	// definitionsTimeout bounds the first load of the node definitions: the machine that stores
	// them may be offline. The gateway keeps retrying in the background.
	definitionsTimeout = 5 * time.Second
)

var errLoadingDefinitions = cluster.Errorf(cluster.Unavailable, "the gateway is still loading ComfyUI's node definitions")

// startMonitoring starts health checks, notifications and metrics, then opens the dashboard.
func startMonitoring(a *roleStage) (*Agent, error) {
	health := life.NewHealth(a.cfg.Version, time.Now, a.checks()...)
	a.stack.Run("health", health.Run)
	a.stack.Run("diagnostics", a.diagnostics.Run)
	if len(a.cfg.NotifyTo) > 0 || a.node.Core != nil {
		a.stack.Run("notifications", a.notifier.Run)
	}
	registry := prometheus.NewRegistry()
	if err := newMetrics(registry, a.source, health, a.space); err != nil {
		return nil, fmt.Errorf("could not register the metrics: %w", err)
	}
	if e := a.roles.endpoint.Load(); e != nil {
		if err := gatewayMetrics(registry, e.certificate, a.sign); err != nil {
			return nil, fmt.Errorf("could not register the gateway metrics: %w", err)
		}
	}
	a.site.Open(admin.Routes(a.admin, a.dashboard, registry), health)
	a.stack.Run("start-up", a.finishStartup)
	return &Agent{roleStage: a, health: health}, nil
}

// finishStartup opens the start-up gate once the node can answer ordinary requests. Like every
// part of the stack, it returns only when ctx ends.
func (a *serviceStage) finishStartup(ctx context.Context) error {
	for !a.tablesLoaded(ctx) {
		select {
		case <-time.After(startupPoll):
		case <-ctx.Done():
			return nil
		}
	}
	a.awaitDataFormat(ctx)
	if g := a.roles.gateway.Load(); g != nil {
		load, cancel := context.WithTimeout(ctx, definitionsTimeout)
		g.LoadDefinitions(load)
		cancel()
	}
	a.startup.Open()
	<-ctx.Done()
	return nil
}

// formatTimeout limits the wait for a newer data format, which a full disk can prevent.
const formatTimeout = 5 * time.Second

// awaitDataFormat lets a lone server raise older data to its own format, so that its first requests
// aren't refused or stored without their newer fields.
func (a *serviceStage) awaitDataFormat(ctx context.Context) {
	core := a.node.Core
	if core == nil || len(core.Raft.Status().Servers) != 1 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, formatTimeout)
	defer cancel()
	for {
		index, _ := core.Machine.Applied()
		if core.Machine.Level() >= trial.Limit(a.cfg.StateDir, state.Level) || core.Machine.Await(ctx, index+1) != nil {
			return
		}
	}
}

// holdForDataFormat delays a gateway request until start-up has raised the data format, because
// people can sign in before that.
func (a *serviceStage) holdForDataFormat(ctx context.Context) {
	if !a.startup.IsOpen() && a.node.Core.Machine.Level() < state.Level {
		a.startup.Wait(ctx)
	}
}

// tablesLoaded reports whether the log has been replayed and the configured accounts exist.
func (a *serviceStage) tablesLoaded(ctx context.Context) bool {
	switch core := a.node.Core; {
	case core == nil:
		return true
	case a.accounts != nil: // entering the accounts waits for the log
		return a.accounts.Prepared() == nil && core.Machine.Beginning() == ""
	default:
		return core.Raft.Leader() != "" && core.Machine.Beginning() == "" && core.CaughtUp(ctx) == nil
	}
}

// gatewayStarted is nil once participants can sign in and open their workflows.
func (a *serviceStage) gatewayStarted() error {
	if err := a.accounts.Prepared(); err != nil || a.startup.IsOpen() {
		return err
	}
	return life.ErrOpening
}

// withDefinitions makes the ComfyUI check fail until the gateway has loaded the first GPU's node
// definitions. Before that, it cannot validate workflows or list nodes.
func withDefinitions(check life.Check, loading func() bool) life.Check {
	workers := check.Do
	check.Do = func(ctx context.Context) (string, error) {
		detail, err := workers(ctx)
		if err == nil && loading() {
			return "", life.Advise(errLoadingDefinitions, "Wait a few seconds")
		}
		return detail, err
	}
	return check
}
