package main

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/shirou/gopsutil/v4/host"

	"github.com/ahelme/comfyume/agent"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/restart"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
)

// startAgent builds the agent. Meanwhile it runs the dead-man timer, so that a rented machine
// which cannot join is not billed indefinitely.
func startAgent(ctx context.Context, t *terminal, cfg config.Config) (*agent.Agent, error) {
	attempt := beginAttempt(cfg.StateDir, cfg.Logger)
	stopDeadMan := func() {}
	hasDeadMan := cfg.Has(cluster.GPU) && cfg.DeadManHook != ""
	if hasDeadMan {
		stopDeadMan = attempt.WatchDeadMan(ctx, cfg.DeadManAfter, func(ctx context.Context) error {
			return life.Hook(ctx, cfg.DeadManHook, "COMFYUME_EVENT=dead-man")
		})
	}
	a, err := agent.New(ctx, cfg)
	if err != nil && cfg.Notify != nil {
		extendStartTimeout(cfg.Notify, err, cfg.Logger) // The hook may need it.
	}
	stopDeadMan()
	if err != nil && cfg.Notify == nil && ctx.Err() == nil && cluster.CodeOf(err) != cluster.Conflict { // The folder may be another agent's.
		attempt.Failed(err) // for doctor
	}
	if err != nil {
		return nil, pauseBeforeRestart(ctx, t, cfg.Notify, attempt, err, cfg.Logger)
	}
	if hasDeadMan && cfg.Notify != nil {
		attempt.Started(ctx, cfg.DeadManAfter)
	} else {
		attempt.Reset()
	}
	return a, nil
}

// invalidSettings is the error of a start that failed before the state folder was known.
func invalidSettings(ctx context.Context, t *terminal, notify func(string) error, cause error) error {
	log := slog.New(slog.NewTextHandler(t.err, nil))
	stateDir, _, _ := strings.Cut(t.getenv("STATE_DIRECTORY"), ":") // set by systemd
	return pauseBeforeRestart(ctx, t, notify, beginAttempt(stateDir, log), &exit{exitUsage, cause.Error()}, log)
}

func beginAttempt(stateDir string, log *slog.Logger) *restart.Attempt {
	var booted time.Time
	if seconds, err := host.BootTime(); err == nil {
		booted = time.Unix(int64(seconds), 0)
	}
	return restart.Begin(stateDir, booted, log)
}

// pauseBeforeRestart reports a failed start to the service manager and waits before the process
// exits. The next process reads the secrets and files again, so correcting them is enough.
// Without a service manager it returns cause at once.
func pauseBeforeRestart(ctx context.Context, t *terminal, notify func(string) error, attempt *restart.Attempt, cause error, log *slog.Logger) error {
	if notify == nil || ctx.Err() != nil {
		return cause
	}
	_, _ = fmt.Fprintf(t.err, "comfyume-agent: %s\n", strings.TrimSpace(cause.Error()))
	extendStartTimeout(notify, cause, log)
	select {
	case <-time.After(attempt.Failed(cause)):
	case <-ctx.Done():
		attempt.Reset()
	}
	return reportedError{cause}
}

// extendStartTimeout shows the failure in `systemctl status`, and allows time for a hook and a pause.
func extendStartTimeout(notify func(string) error, cause error, log *slog.Logger) {
	const allowance = 6 * time.Minute
	status := life.StartFailed.Line(cause.Error())
	if err := notify(fmt.Sprintf("STATUS=%s\nEXTEND_TIMEOUT_USEC=%d", status, allowance.Microseconds())); err != nil {
		log.Warn("could not notify the service manager", "err", err)
	}
}

// reportedError has been printed already. It still determines the exit code.
type reportedError struct{ cause error }

func (reportedError) Error() string   { return "" }
func (e reportedError) Unwrap() error { return e.cause }
