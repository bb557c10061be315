package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/agent"
	"github.com/ahelme/comfyume/agent/internal/systemd"
	"github.com/ahelme/comfyume/agent/internal/upgrade"
)

type upgradeCommand struct {
	File        string        `arg:"" optional:"" type:"path" completion-predictor:"file" help:"Path to the new binary. Default: this binary."`
	Check       bool          `help:"Only check that the upgrade is possible. The service keeps running."`
	ReplaceUnit bool          `help:"Regenerate the systemd unit even if it was edited by hand. Drop-ins are always kept."`
	Wait        time.Duration `default:"10m" placeholder:"DURATION" help:"How long to wait for the new version to become healthy. Default: 10m."`
	Settle      time.Duration `default:"15s" placeholder:"DURATION" help:"How long the new version must stay healthy for the upgrade to succeed. Default: 15s."`
	Root        string        `hidden:"" help:"Folder that contains /etc/systemd, for tests."`
}

func (c *upgradeCommand) Run(ctx context.Context, t *terminal) error {
	if c.Wait <= 0 || c.Settle < 0 {
		return &exit{exitUsage, "--wait and --settle take a duration such as 5m"}
	}
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("could not locate the agent binary: %w", err)
	}
	if c.File != "" && !sameFile(c.File, self) {
		// Only the new build knows what it needs, so it takes over.
		if err := upgrade.CheckSuccessor(ctx, c.File); err != nil {
			return err
		}
		return syscall.Exec(c.File, append([]string{c.File}, t.args...), t.env)
	}

	signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE) // A dropped SSH connection must not leave the service stopped.
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM, os.Interrupt)
	defer stop()
	result, err := upgrade.Run(ctx, upgrade.Config{
		Manager: systemd.Manager{Root: c.Root}, Binary: self, Version: version,
		CheckOnly: c.Check, ReplaceUnit: c.ReplaceUnit, Wait: c.Wait, Settle: c.Settle,
		Progress: func(line string) { _, _ = fmt.Fprintln(t.err, line) },
	})
	if err != nil {
		return &exit{exitFailed, err.Error()}
	}
	for _, note := range result.Notes {
		_, _ = fmt.Fprintln(t.err, "note:", note)
	}
	switch result.Outcome {
	case upgrade.Checked:
		return t.told(result, "This machine can be upgraded from %s to %s.", result.From, result.To)
	case upgrade.Unchanged:
		return t.told(result, "%s is already installed and running.", result.To)
	default:
		return t.told(result, "Upgraded from %s to %s. The previous version and a snapshot of its data are in %s. Going back to them loses any work saved after this upgrade.", result.From, result.To, result.Previous)
	}
}

func sameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// upgradeStep is upgrade.StepCommand.
type upgradeStep struct {
	Step         string `arg:"" enum:"probe,check,inspect,begin,revert,end"`
	Installed    string `help:"The service's binary."`
	settingFlags `embed:""`
}

func (c *upgradeStep) Run(ctx context.Context, t *terminal, g *grammar) error {
	if c.Step == upgrade.StepProbe {
		return nil
	}
	values, err := t.settings(c.given(g))
	if err != nil {
		return err
	}
	cfg, err := values.Config()
	if err != nil {
		return err
	}
	cfg.Version = version
	cfg.Logger = agent.NewLogger(&cfg, t.err)
	if c.Step == upgrade.StepCheck {
		if err := agent.Preflight(ctx, &cfg); err != nil {
			return err
		}
	}
	report, err := upgrade.RunStep(c.Step, &cfg, c.Installed)
	if err != nil {
		return err
	}
	return json.NewEncoder(t.out).Encode(report)
}
