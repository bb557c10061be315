package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/importv1"
	"github.com/ahelme/comfyume/agent/internal/installer"
	"github.com/ahelme/comfyume/agent/internal/publicaddress"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// runOnLinux connects the installation to the terminal, and to the upgrade and import commands.
func (c *installCommand) runOnLinux(ctx context.Context, t *terminal, g *grammar, in *installer.Installer) (installer.Result, error) {
	writingTo := func(w io.Writer) *terminal {
		other := *t
		other.out, other.err, other.json = w, w, false
		return &other
	}
	guide := &installer.Guide{
		Installer: in, V1: c.ImportV1, Kit: c.Restore, SkipOffline: c.SkipOffline, ApplyV1: c.ApplyV1, LookupHost: net.DefaultResolver.LookupHost, Addresses: net.InterfaceAddrs,
		Upgrade: func(ctx context.Context) error {
			return (&upgradeCommand{Wait: 10 * time.Minute, Settle: 15 * time.Second}).Run(ctx, writingTo(t.err))
		},
		Import: func(ctx context.Context, stateDir string, sources importv1.Sources, report io.Writer) error {
			g.StateDir, g.Addr = &stateDir, ""
			run, err := (*importV1)(&sources).perform(ctx, t, g, io.Discard)
			if run.report != nil && report != nil {
				run.summarise(report, "--import-v1=DIR --apply-v1-settings")
			}
			return err
		},
	}
	if in.AskSecret != nil {
		lines := bufio.NewReader(t.in)
		guide.Ask = func(prompt string) (string, error) {
			_, _ = fmt.Fprint(t.err, prompt)
			line, err := lines.ReadString('\n')
			if err != nil {
				return "", installer.ErrCancelled
			}
			return strings.TrimSpace(line), nil
		}
	}
	install := guide.RunUnguided
	if c.Guided {
		install = guide.Run
	}
	result, err := install(ctx)
	if err != nil {
		return result, err
	}
	if err := guide.FinishImport(ctx, result.Config.StateDir); err != nil {
		return result, &exit{exitFailed, err.Error()}
	}
	return result, nil
}

// printGuidedResult leaves out the findings that the dashboard's checklist covers, and ends with its address.
func printGuidedResult(w io.Writer, cfg *config.Config, found status.Checkup, proxySteps string) {
	for _, f := range found.Findings {
		if f.Check == publicaddress.Check && proxySteps != "" && !f.Unchecked && f.Code != condition.DomainUnresolved.Code {
			f.Cure = cure.FollowProxySteps.Say()
		}
		if f.Level != status.OK && !slices.Contains([]string{"GPUs", "backups", "rehearsal", "templates"}, f.Check) {
			_, _ = fmt.Fprintf(w, "Warning: %s. %s\n", strings.TrimSuffix(f.What, "."), f.Cure)
		}
	}
	_, _ = fmt.Fprintf(w, "\nComfyuME %s is running.\n%s", version, proxySteps)
	if cfg.Has(cluster.Gateway) && cfg.Domain != "" {
		_, _ = fmt.Fprintf(w, "If the dashboard doesn't open, allow TCP ports 80 and 443 in your provider's firewall.\nSign in as %s at https://%s/admin/\n", cfg.AdminUsername, publicAddress(cfg))
	}
}
