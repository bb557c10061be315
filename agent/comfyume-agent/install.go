package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"

	"golang.org/x/term"

	"github.com/ahelme/comfyume/agent/comfyume-agent/plan"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/installer"
	"github.com/ahelme/comfyume/agent/internal/publicaddress"
	"github.com/ahelme/comfyume/agent/options"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

type installCommand struct {
	settingFlags `embed:""`
	OSUser       string `name:"os-user" placeholder:"NAME" help:"OS user to run the agent as. It is created if needed. Default: root if the agent starts ComfyUI or runs a hook command, otherwise comfyume."`
	Memory       string `name:"memory-max" placeholder:"SIZE" help:"Memory limit for the service, e.g. 2GiB, or none. Default: based on this machine's total memory."`
	Reset        bool   `help:"Discard the installed service's flags and use only the ones you pass now. Secrets and the state folder are kept."`
	AbandonFiles int    `placeholder:"COUNT" help:"Give up the files whose only copy is in a backup bucket that the new settings disconnect. COUNT must be their number."`
	Guided       bool   `help:"Ask for a new server's settings and check each answer, or upgrade and repair the installed service (Linux only). install.sh uses this."`
	BehindProxy  bool   `help:"Run behind this server's reverse proxy, such as nginx, on a free loopback port, and print the steps to connect it (Linux only)."`
	ImportV1     string `name:"import-v1" placeholder:"DIR" help:"With --guided, import the accounts and files of the v1 installation in this folder."`
	Restore      string `placeholder:"KIT" help:"Replace a lost server, using its recovery kit. Another workshop's data on this server is set aside. Implies --guided."`
	SkipOffline  bool   `help:"With --restore, continue without offline servers that may have newer data than the backup."`
	ApplyV1      bool   `name:"apply-v1-settings" help:"With --import-v1, also apply its templates, queue settings and connections, without asking."`
}

// Run succeeds once the service is healthy and has its certificate, whatever else doctor finds: a new workshop has no GPU yet.
func (c *installCommand) Run(ctx context.Context, t *terminal, g *grammar) error {
	binary, err := os.Executable()
	if err == nil {
		binary, err = filepath.EvalSymlinks(binary)
	}
	if err != nil {
		return fmt.Errorf("could not locate the agent binary: %w", err)
	}
	in := &installer.Installer{
		System: t.systemd, Binary: binary, Flags: c.given(g), Environ: t.env, User: c.OSUser, Memory: c.Memory, Reset: c.Reset, AbandonFiles: c.AbandonFiles,
		AskSecret: t.secretPrompt(), Progress: t.err, BehindProxy: c.BehindProxy,
	}
	var result installer.Result
	fix := cure.FixService
	c.Guided = c.Guided || c.Restore != ""
	switch isRoot := os.Geteuid() == 0; {
	case c.ApplyV1 && c.ImportV1 == "":
		return &exit{exitUsage, "--apply-v1-settings requires --import-v1"}
	case c.Restore != "" && c.ImportV1 != "":
		return &exit{exitUsage, "choose either --restore or --import-v1"}
	case c.SkipOffline && !c.Guided:
		return &exit{exitUsage, "--skip-offline requires --restore"}
	case c.ImportV1 != "" && !c.Guided:
		return &exit{exitUsage, "--import-v1 requires --guided"}
	case runtime.GOOS == "darwin" && c.Guided:
		return &exit{exitUsage, "--guided is only available on Linux"}
	case runtime.GOOS == "darwin" && c.BehindProxy:
		return &exit{exitUsage, "--behind-proxy is only available on Linux"}
	case runtime.GOOS == "darwin" && isRoot:
		return &exit{exitUsage, "on macOS, run this command without sudo: the agent runs as your own user"}
	case runtime.GOOS == "darwin" && c.OSUser+c.Memory != "":
		return &exit{exitUsage, "--os-user and --memory-max are only available on Linux"}
	case runtime.GOOS == "darwin":
		fix = cure.FixLaunchd
		result, err = in.Launchd(ctx, t.getenv("HOME"), os.Getuid())
	case !isRoot:
		return &exit{exitUsage, "installing the service requires root: run this command again with sudo"}
	case !t.systemd.Available():
		return &exit{exitUsage, "cannot install the service because this machine doesn't run systemd. In a container, start the agent directly with the same flags"}
	default:
		result, err = c.runOnLinux(ctx, t, g, in)
		if explained, ok := errors.AsType[*exit](err); ok {
			return explained
		}
		if err != nil && t.installedService() == nil { // No settings were saved, and the binary may be missing.
			fix = cure.RepeatInstall
		}
	}
	if cluster.CodeOf(err) == cluster.Invalid {
		return &exit{exitUsage, cluster.MessageOf(err)}
	}
	if err != nil {
		return fmt.Errorf("%w\n%s", err, fix.Say())
	}

	g.StateDir, g.Addr = &result.Config.StateDir, ""
	if result.Config.AutoCertificate() {
		running, err := connectTo(t, g, result.Config.StateDir)
		if err == nil {
			err = awaitCertificate(ctx, t, running)
		}
		if err != nil {
			return err
		}
	}
	found, err := checkup(ctx, t, g, nil)
	if err != nil {
		return err
	}
	var proxySteps string
	if in.BehindProxy || slices.ContainsFunc(found.Findings, func(f status.Finding) bool { return f.Check == publicaddress.Check && f.Level != status.OK }) {
		if result.Config.Domain, err = currentDomain(ctx, t, g, &result.Config); err != nil {
			return err
		}
		if proxySteps, err = in.ProxySteps(ctx, &result.Config); err != nil {
			return err
		}
	}
	steps := nextSteps(&result.Config, found)
	reply := map[string]any{"changed": result.Changed, "binary": result.Binary, "state_dir": result.Config.StateDir, "doctor": found, "next_steps": steps, "proxy_steps": proxySteps}
	return t.show(reply, func(w io.Writer) {
		if c.Guided {
			printGuidedResult(w, &result.Config, found, proxySteps)
			return
		}
		_, _ = fmt.Fprintln(w)
		plan.Checkup(w, found, true)
		_, _ = fmt.Fprintf(w, "\nComfyuME %s is installed at %s, and its service is running.\n%s", version, result.Binary, proxySteps)
		if len(steps) > 0 {
			_, _ = fmt.Fprintln(w, "Next steps:")
		}
		for i, step := range steps {
			_, _ = fmt.Fprintf(w, "  %d. %s\n", i+1, step)
		}
	})
}

// currentDomain asks the running service, because the dashboard can override --domain.
func currentDomain(ctx context.Context, t *terminal, g *grammar, cfg *config.Config) (string, error) {
	var listed options.Listed
	running, err := connectTo(t, g, cfg.StateDir)
	if err == nil {
		err = running.get(ctx, "/api/settings", nil, &listed)
	}
	for _, s := range listed.Settings {
		if s.Key == "domain" {
			return s.Value, nil
		}
	}
	return cfg.Domain, err
}

// nextSteps says how to continue after an installation.
func nextSteps(cfg *config.Config, found status.Checkup) []string {
	if cfg.Standby() {
		return []string{"Follow its progress on the dashboard, under Setup > Machines.", "Keep this computer awake and online during class."}
	}
	lacks, noBackups := map[string]bool{}, false
	for _, f := range found.Findings {
		lacks[f.Check] = lacks[f.Check] || f.Level != status.OK
		noBackups = noBackups || f.Cure == cure.SetUpBackups.Say()
	}
	steps := []string{}
	if cfg.Has(cluster.Gateway) {
		if cfg.AdminPassword != "" && cfg.Domain != "" {
			steps = append(steps, fmt.Sprintf("Open https://%s/admin/ and sign in as %s.", publicAddress(cfg), cfg.AdminUsername))
		} else {
			steps = append(steps, "Get a sign-in link for the dashboard: "+cure.SignInLink.Say(cfg.AdminUsername))
		}
		if entries, err := os.ReadDir(cfg.Templates); err == nil && len(entries) == 0 {
			steps = append(steps, fmt.Sprintf("Copy your templates (workflows for all participants) into %s.", cfg.Templates))
		}
	}
	if lacks["GPUs"] && cfg.Core() && !cfg.Has(cluster.GPU) {
		steps = append(steps, "Before you rent a GPU, add any missing model links under Setup > Templates. Then add a GPU machine: "+cure.InviteGPU.Say())
	}
	switch {
	case !lacks["backups"] || !cfg.Keeps():
	case len(cfg.BackupTo) > 0:
		steps = append(steps, "If you haven't already, initialise backups and save the recovery kit: "+cure.InitBackups.Say())
	case noBackups:
		steps = append(steps, cure.SetUpBackups.Say())
	}
	return steps
}

// publicAddress is the domain, with the gateway's port if browsers need it.
func publicAddress(cfg *config.Config) string {
	if _, port, err := net.SplitHostPort(cfg.GatewayListen); err == nil && port != "443" && cfg.ServesTLS() {
		return net.JoinHostPort(cfg.Domain, port)
	}
	return cfg.Domain
}

// secretPrompt returns a function that reads a line without showing it, or nil if there is no terminal.
func (t *terminal) secretPrompt() func(prompt string) (string, error) {
	f, ok := t.in.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return nil
	}
	return func(prompt string) (string, error) {
		fd := int(f.Fd())
		state, err := term.GetState(fd)
		if err != nil {
			return "", err
		}
		interrupted := make(chan os.Signal, 1) // Ctrl+C must not leave the terminal without echo.
		signal.Notify(interrupted, os.Interrupt)
		defer signal.Stop(interrupted)
		var secret []byte
		read := make(chan error, 1)
		_, _ = fmt.Fprint(t.err, prompt)
		defer func() { _, _ = fmt.Fprintln(t.err) }()
		go func() {
			var err error
			secret, err = term.ReadPassword(fd)
			read <- err
		}()
		select {
		case err := <-read:
			return string(secret), err
		case <-interrupted:
			return "", errors.Join(installer.ErrCancelled, term.Restore(fd, state))
		}
	}
}
