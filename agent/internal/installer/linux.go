package installer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/config/service"
	"github.com/ahelme/comfyume/agent/internal/systemd"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
)

const (
	linuxBinary   = "/usr/local/bin/comfyume-agent"
	linuxStateDir = "/var/lib/comfyume"
)

// plan is a checked installation under systemd.
type plan struct {
	settings   *settings
	config     config.Config // with the original certificate
	binary     string
	unit       string
	user       string
	tester     string   // user, or a stand-in without privileges until that exists
	ownFolders []string // to be created, or given to user
	copyCert   bool
	wasHealthy bool
	notes      []string
}

// Systemd installs or updates the systemd service and waits until it is healthy. It must run as
// root. An error with the code cluster.Invalid means that nothing was changed.
func (in *Installer) Systemd(ctx context.Context) (Result, error) {
	p, err := in.plan(ctx)
	if err != nil {
		return Result{}, refuse("%v\nNothing was changed.", err)
	}
	if len(p.settings.kept) > 0 {
		in.say("Keeping the existing settings for %s", strings.Join(p.settings.kept, ", "))
	}
	changed, err := in.apply(ctx, p)
	if err == nil {
		in.provideFFmpeg(ctx, &p.config, in.installWithApt)
	}
	for _, note := range p.notes {
		in.say("Note: %s", note)
	}
	return Result{Config: p.config, Binary: p.binary, Changed: changed}, err
}

func (in *Installer) plan(ctx context.Context) (*plan, error) {
	installed, err := in.System.Installed()
	if errors.Is(err, systemd.ErrNotInstalled) {
		installed, err = &systemd.Unit{Binary: linuxBinary, Flags: map[string]string{}}, nil
	}
	if err != nil {
		return nil, err
	}
	if installed.Override != "" {
		return nil, refuse("%s replaces the service's command line, so new settings would have no effect. Remove its ExecStart lines and pass its flags to this command", installed.Override)
	}
	p := &plan{binary: installed.Binary}
	var before, running *config.Config // the installed settings, if they are valid
	options := service.Unit{Binary: p.binary, User: in.User, Memory: in.Memory}
	if installed.Text != "" {
		if values, err := in.System.Settings(installed); err == nil {
			if cfg, err := values.Config(); err == nil {
				before = &cfg
				options = in.keepOptions(options, installed, values)
			}
		}
		state, err := in.System.Status(ctx)
		if err != nil {
			return nil, err
		}
		if !state.Down() {
			running = cmp.Or(before, &config.Config{})
			p.wasHealthy = state.Active == "active" && systemd.Health(ctx, installed.StateDir()) == nil
		}
	}

	if in.BehindProxy {
		if err := in.setProxyFlags(installed.Flags); err != nil {
			return nil, err
		}
	}
	flags := maps.Clone(installed.Flags)
	in.originalCertificate(flags)
	// The setup script's unit has the agent read the secrets file, which only works for root.
	byAgent := flags["env-file"] == service.SecretsFile && installed.User == "root" && !in.Reset
	if byAgent {
		delete(flags, "env-file")
	}
	secrets, err := readSecrets(in.System.Path(service.SecretsFile), byAgent)
	if err != nil {
		return nil, err
	}
	if p.settings, err = in.mergeSettings(flags, secrets); err != nil {
		return nil, err
	}
	s := p.settings
	in.originalCertificate(s.flags) // The flags may have been copied from the unit.
	s.flags["state-dir"] = cmp.Or(s.flags["state-dir"], secrets.values["COMFYUME_STATE_DIR"], linuxStateDir)
	if byAgent {
		s.flags["env-file"] = service.SecretsFile
	}
	generate := func() error {
		values, cfg, err := s.load(installed.Environment)
		if err != nil {
			return err
		}
		unit, err := service.Systemd(values, options)
		p.unit, p.user = unit.Text, unit.User
		if !p.copyCert {
			p.config = cfg
		}
		return err
	}
	if err := generate(); err != nil {
		return nil, err
	}
	if in.BehindProxy && !isBehindProxy(&p.config) {
		return nil, refuse("running behind a proxy needs the gateway role and --domain. The proxy provides HTTPS, so leave out --tls-cert, --tls-key, --acme-accept-terms and any public --gateway-listen")
	}
	if p.config.Network == config.NetLoopback && !p.config.Dev { // Its default depends on the user.
		s.flags["loopback-dir"] = p.config.LoopbackDir
	}
	if installed.Text != "" && installed.StateDir() != p.config.StateDir && hasWorkshopData(installed.StateDir()) && !hasWorkshopData(p.config.StateDir) {
		return nil, refuse("the workshop's data is in %s. To use %s, stop the service and move that folder there first", installed.StateDir(), p.config.StateDir)
	}
	if err := in.check(ctx, p, flags, running); err != nil {
		return nil, err
	}
	if err := in.askForSecrets(s, &p.config, p.wasHealthy); err != nil {
		return nil, err
	}
	if err := generate(); err != nil {
		return nil, err
	}
	if err := backups.CheckTargets(ctx, &p.config, in.AbandonFiles); err != nil {
		return nil, err
	}
	if cfg := p.config; cfg.Has(cluster.Gateway) && cfg.TLSCert != "" && (!in.mayAccess(ctx, p.tester, "-r", cfg.TLSCert) || !in.mayAccess(ctx, p.tester, "-r", cfg.TLSKey)) {
		p.copyCert = true
		s.flags["tls-cert"], s.flags["tls-key"] = copiedCert, copiedKey
	}
	return p, generate()
}

// keepOptions keeps a user or memory limit that differs from the default for the installed settings.
func (in *Installer) keepOptions(options service.Unit, installed *systemd.Unit, values *config.Values) service.Unit {
	generated, err := service.Systemd(values, service.Unit{Binary: options.Binary})
	if err != nil || in.Reset {
		return options
	}
	usual, own := systemd.ParseUnit(generated.Text), systemd.ParseUnit(installed.Text)
	if own.User != usual.User {
		options.User = cmp.Or(options.User, own.User)
	}
	switch size, inMiB := strings.CutSuffix(own.MemoryMax, "M"); {
	case own.MemoryMax == usual.MemoryMax:
	case inMiB:
		options.Memory = cmp.Or(options.Memory, size+"MiB")
	case own.MemoryMax == "infinity":
		options.Memory = cmp.Or(options.Memory, "none")
	}
	return options
}

// check reports every problem that would keep the service from starting. installed are its present
// flags, and running its settings if it is running.
func (in *Installer) check(ctx context.Context, p *plan, installed map[string]string, running *config.Config) error {
	cfg := &p.config
	p.tester = p.user
	if _, err := in.System.Command(ctx, "id", "--", p.user); err != nil {
		p.tester = "nobody"
	}
	if !in.mayAccess(ctx, p.tester, "-x", "/") {
		return refuse("cannot test file access as the user %s: check that runuser (from util-linux) is installed and on the PATH", p.tester)
	}
	problems := slices.Concat(checkPorts(cfg, running), in.checkInputs(ctx, p), in.checkFolders(ctx, p))
	if (p.wasHealthy || hasWorkshopData(cfg.StateDir)) && in.replacesBuild(p.binary) { // That needs a way back.
		problems = append(problems, refuse("a different build is already installed at %s. %s", p.binary, cure.UpgradeInstead.Say(in.Binary, in.Binary)))
	}
	if running == nil && site.Listens(cfg.StateDir) {
		problems = append(problems, refuse("an agent that was started manually is using %s: stop it first", cfg.StateDir))
	}
	if cfg.Has(cluster.Gateway) && cfg.TLSCert != "" {
		problems = append(problems, checkCertificate(cfg, cfg.TLSCert != installed["tls-cert"] || cfg.Domain != installed["domain"]))
		if note := in.renewalNote(cfg); note != "" {
			p.notes = append(p.notes, note)
		}
	}
	var lines []string
	for _, problem := range problems {
		if problem != nil {
			lines = append(lines, problem.Error())
		}
	}
	slices.Sort(lines)
	switch len(lines) {
	case 0:
		return nil
	case 1:
		return refuse("%s", lines[0])
	}
	return refuse("%d problems to fix:\n  - %s", len(lines), strings.Join(lines, "\n  - "))
}

func (in *Installer) apply(ctx context.Context, p *plan) (changed bool, err error) {
	if err := in.createUserAndFolders(ctx, p); err != nil {
		return false, err
	}
	newBinary, err := in.copyBinary(p.binary)
	if err != nil {
		return false, err
	}
	copies := copyUnits("", "", "")
	if p.copyCert {
		copies = copyUnits(p.config.TLSCert, p.config.TLSKey, p.user)
	} else if err := in.stopCopying(ctx); err != nil {
		return false, err
	}
	previous, err := in.writeFiles(slices.Concat(
		[]file{{service.SecretsFile, []byte(p.settings.secrets.text), 0o600}},
		copies, in.certbotHooks(&p.config),
		[]file{{systemd.UnitPath, []byte(p.unit), 0o644}},
	))
	changed = newBinary || len(previous) > 0
	// The times cover a file that was edited by hand, and an earlier run that was interrupted.
	started := systemd.StartedAt(p.config.StateDir)
	restart := changed || !p.wasHealthy || modifiedSince(started, in.System.Path(systemd.UnitPath), in.System.Path(service.SecretsFile), in.System.Path(p.binary))
	if err == nil {
		err = in.activate(ctx, p.config.StateDir, restart)
	}
	if err != nil {
		if !p.wasHealthy || len(previous) == 0 || ctx.Err() != nil {
			return changed, err
		}
		return changed, in.rollBack(ctx, previous, err)
	}
	if !p.copyCert && filepath.Dir(p.config.TLSKey) != filepath.Dir(copiedKey) {
		_, err = in.writeFiles([]file{{path: copiedCert}, {path: copiedKey}})
	}
	return changed || restart, err
}

func (in *Installer) createUserAndFolders(ctx context.Context, p *plan) error {
	if p.tester != p.user {
		if _, err := in.System.Command(ctx, "useradd", "--system", "--no-create-home", "--shell", "/usr/sbin/nologin", "--", p.user); err != nil {
			return fmt.Errorf("could not create the user %s: %w", p.user, err)
		}
		in.say("Created the user %s", p.user)
	}
	for _, dir := range append([]string{p.config.Templates, p.config.Share}, p.ownFolders...) {
		if dir == "" || exists(dir) {
			continue
		}
		if err := makeFolder(dir); err != nil {
			return err
		}
		in.say("Created the folder %s", dir)
	}
	for _, dir := range in.restoredFolders { // The slash follows a linked folder, but no link inside it.
		if _, err := in.System.Command(ctx, "chown", "-R", "--", p.user+":", dir+"/"); err != nil {
			in.say("Warning: could not give %s to the user %s: %v", dir, p.user, err) // A network mount may not need it.
		}
	}
	for _, dir := range p.ownFolders {
		if _, err := in.System.Command(ctx, "chown", "--", p.user+":", dir); err != nil {
			return err
		}
		if dir == p.config.LoopbackDir { // Whoever can enter it can join the workshop.
			if err := os.Chmod(dir, 0o700); err != nil { //nolint:gosec // a folder
				return err
			}
		}
	}
	return nil
}

// activate makes systemd use the files that were written, and waits for the service.
func (in *Installer) activate(ctx context.Context, stateDir string, restart bool) error {
	if err := in.System.Reload(ctx); err != nil {
		return err
	}
	if err := errors.Join(in.syncCopies(ctx), in.System.Enable(ctx)); err != nil {
		return err
	}
	if !restart {
		in.say("The service is already running with these settings.")
		return nil
	}
	if err := in.System.Stop(ctx); err != nil {
		return err
	}
	if err := in.System.Start(ctx); err != nil {
		return err
	}
	var background sync.WaitGroup
	defer background.Wait()
	return in.waitUntilReady(ctx, func(ctx context.Context, progress func(error)) error {
		if in.whileStarting != nil {
			background.Go(func() { in.whileStarting(ctx, stateDir) })
		}
		return in.System.WaitHealthy(ctx, stateDir, progress)
	})
}

// rollBack restores the files of a service that worked before, and returns the error to report.
func (in *Installer) rollBack(ctx context.Context, previous []file, cause error) error {
	in.say("The new settings didn't work. Restoring the previous ones.")
	err := in.stopCopying(ctx)
	if err == nil {
		_, err = in.writeFiles(previous)
	}
	var unit *systemd.Unit
	if err == nil {
		unit, err = in.System.Installed()
	}
	if err == nil {
		err = in.activate(ctx, unit.StateDir(), true)
	}
	if err != nil {
		return fmt.Errorf("%w. Restoring the previous settings also failed: %w", cause, err)
	}
	return fmt.Errorf("%w. The previous settings were restored, and the service is running", cause)
}
