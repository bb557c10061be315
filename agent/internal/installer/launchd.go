package installer

import (
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/config/service"
	"github.com/ahelme/comfyume/agent/internal/systemd"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
)

func plistPath(home string) string {
	return filepath.Join(home, "Library", "LaunchAgents", service.Label+".plist")
}

// launchdJob returns the installed job's program and flags, or "" if there is none.
func launchdJob(home string) (binary string, flags map[string]string) {
	var plist struct {
		Arguments []string `xml:"dict>array>string"`
	}
	raw, err := os.ReadFile(plistPath(home))
	if err != nil || xml.Unmarshal(raw, &plist) != nil || len(plist.Arguments) == 0 {
		return "", map[string]string{}
	}
	return plist.Arguments[0], systemd.ParseFlags(plist.Arguments[1:])
}

// LaunchdFailure reports whether a launchd job uses a state folder, and the last error in its log.
func LaunchdFailure(home, stateDir string) (lastError string, installed bool) {
	if binary, flags := launchdJob(home); binary == "" || flags["state-dir"] != stateDir {
		return "", false
	}
	return exitReasonAfter(service.LaunchdLog(home), 0), true
}

// exitReasonAfter returns the last error that an agent exited with, in a log from an offset on.
func exitReasonAfter(log string, offset int64) string {
	raw, _ := os.ReadFile(log) // No log, no error.
	if offset <= int64(len(raw)) {
		raw = raw[offset:]
	}
	return systemd.ExitReason(strings.Split(string(raw), "\n"))
}

// Launchd installs or updates the launchd job of the user with this home folder and ID, and waits
// until it is healthy. An error with the code cluster.Invalid means that nothing was changed.
func (in *Installer) Launchd(ctx context.Context, home string, uid int) (Result, error) {
	secretsPath := filepath.Join(home, ".config", "comfyume", "environment")
	binary, flags := launchdJob(home)
	installed := binary != ""
	binary = cmp.Or(binary, filepath.Join(home, ".local", "bin", "comfyume-agent"))
	if flags["env-file"] == secretsPath {
		delete(flags, "env-file")
	}
	s, cfg, healthy, err := in.planLaunchd(ctx, flags, secretsPath, installed)
	if err == nil && hasWorkshopData(cfg.StateDir) && in.replacesBuild(binary) && !cfg.Standby() { // upgrade needs systemd. A standby's data is a copy.
		err = refuse("a different build is already installed at %s, and this machine has workshop data. Back up %s, delete that binary, and run this command again", binary, cfg.StateDir)
	}
	if err != nil {
		return Result{}, refuse("%v\nNothing was changed.", err)
	}

	result := Result{Config: cfg, Binary: binary}
	if result.Changed, err = in.copyBinary(binary); err != nil {
		return result, err
	}
	log := service.LaunchdLog(home)
	for _, dir := range append(cfg.KeepFolders(), filepath.Dir(log), cfg.Templates) {
		if dir != "" {
			err = errors.Join(err, makeFolder(dir))
		}
	}
	if err != nil {
		return result, err
	}
	if _, err := in.writeFiles([]file{{secretsPath, []byte(s.secrets.text), 0o600}}); err != nil {
		return result, err
	}
	s.flags["env-file"] = secretsPath
	values, err := config.Load(s.flags, nil)
	if err != nil {
		return result, errors.New(err.Error())
	}
	job, err := service.Launchd(values, binary, home)
	if err != nil {
		return result, errors.New(err.Error())
	}
	if _, err := in.writeFiles([]file{{plistPath(home), []byte(job.Text), 0o644}}); err != nil {
		return result, err
	}
	if healthy && !modifiedSince(systemd.StartedAt(cfg.StateDir), binary, secretsPath, plistPath(home)) {
		in.say("The launchd job is already running with these settings.")
	} else {
		result.Changed = true
		if err := in.restartJob(ctx, home, uid, cfg.StateDir); err != nil {
			return result, err
		}
	}
	in.provideFFmpeg(ctx, &cfg, in.installWithHomebrew)
	return result, nil
}

func (in *Installer) planLaunchd(ctx context.Context, flags map[string]string, secretsPath string, installed bool) (s *settings, cfg config.Config, healthy bool, err error) {
	secrets, err := readSecrets(secretsPath, true)
	if err != nil {
		return nil, cfg, false, err
	}
	if s, err = in.mergeSettings(flags, secrets); err != nil {
		return nil, cfg, false, err
	}
	if _, cfg, err = s.load(nil); err != nil {
		return nil, cfg, false, err
	}
	var problems []error
	if !site.Listens(cfg.StateDir) {
		problems = checkPorts(&cfg, nil)
	} else if !installed {
		problems = append(problems, refuse("an agent that was started manually is using %s: stop it first", cfg.StateDir))
	}
	if cfg.Has(cluster.Gateway) && cfg.TLSCert != "" {
		problems = append(problems, checkCertificate(&cfg, cfg.TLSCert != flags["tls-cert"]))
	}
	if err := cmp.Or(problems...); err != nil {
		return nil, cfg, false, err
	}
	healthy = systemd.Health(ctx, cfg.StateDir) == nil
	if err := in.askForSecrets(s, &cfg, healthy); err != nil {
		return nil, cfg, false, err
	}
	if _, cfg, err = s.load(nil); err == nil {
		err = backups.CheckTargets(ctx, &cfg, in.AbandonFiles)
	}
	return s, cfg, healthy, err
}

// restartJob reloads the job and waits until its agent is healthy or has exited.
func (in *Installer) restartJob(ctx context.Context, home string, uid int, stateDir string) error {
	domain := fmt.Sprintf("gui/%d", uid)
	job := domain + "/" + service.Label
	return in.waitUntilReady(ctx, func(ctx context.Context, progress func(error)) error {
		_, _ = in.System.Command(ctx, "launchctl", "bootout", job) // It fails if the job isn't loaded.
		// bootout returns before the agent has stopped.
		if err := poll(ctx, func() bool { _, err := in.System.Command(ctx, "launchctl", "print", job); return err != nil }); err != nil {
			return fmt.Errorf("the previous agent did not stop: %w", err)
		}
		log, offset := service.LaunchdLog(home), int64(0)
		if info, err := os.Stat(log); err == nil {
			offset = info.Size()
		}
		if _, err := in.System.Command(ctx, "launchctl", "bootstrap", domain, plistPath(home)); err != nil {
			return err
		}
		waiting, exit := systemd.ErrStarting, ""
		err := poll(ctx, func() bool {
			exit = exitReasonAfter(log, offset)
			reason := systemd.Health(ctx, stateDir)
			if reason != nil && ctx.Err() == nil && reason.Error() != waiting.Error() {
				waiting = reason
				progress(reason)
			}
			return reason == nil || exit != ""
		})
		if exit != "" {
			return fmt.Errorf("the launchd job failed: %s", exit)
		}
		if err != nil {
			return fmt.Errorf("the launchd job is not ready: %w", waiting)
		}
		return nil
	})
}

func poll(ctx context.Context, done func() bool) error {
	for !done() {
		select {
		case <-time.After(250 * time.Millisecond):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
