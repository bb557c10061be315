package installer

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/config/service"
	"github.com/ahelme/comfyume/agent/internal/systemd"
	"github.com/ahelme/comfyume/agent/membership"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/roles/backup"
)

const setAsidePrefix = "set-aside-"

// restore is one attempt to replace a lost server.
type restore struct {
	*Guide
	given     *config.Values // from the command line and the environment
	kit       *config.Values
	installed config.Config // zero without a service
	stateDir  string
	backup    *backups.ServerBackup
	saved     map[string]config.Value // the lost server's settings that still apply, by name
}

// replaceServer installs the lost server's settings and data. unit is nil if no service is installed.
func (g *Guide) replaceServer(ctx context.Context, given *config.Values, unit *systemd.Unit, stateDir string) (Result, error) {
	r := &restore{Guide: g, given: given, stateDir: stateDir}
	g.say("This is a real restore, not a trial: this server will run the workshop, rent GPUs and write to your backups. For a trial, use Test a restore on the dashboard.")
	err := g.resolve(question{given: g.Kit, prompt: "Recovery kit file", accept: func(path string) error { return r.openKit(ctx, path) }})
	if err != nil {
		return Result{}, refuse("%v\nNothing was changed.", err)
	}
	if consensus.StoredWorkshop(filepath.Join(stateDir, "raft")) == r.backup.Workshop {
		g.say("This server already has the workshop's data, so the backup wasn't used. If that data is corrupt, move %s/raft elsewhere and run this again.", stateDir)
		if unit == nil {
			return g.installNew(ctx, given, stateDir)
		}
		return g.update(ctx, given, unit)
	}
	g.say("The newest backup was made %s (%s UTC). Later changes will be lost, unless another server has them. %s",
		humanize.Time(r.backup.Made), r.backup.Made.UTC().Format(time.DateTime), r.backup.Warning)
	if g.Kit != "" && g.Ask != nil { // Otherwise, the prompt for the kit was the chance to stop, or there is no terminal.
		if agreed, err := g.confirm("Restore the workshop on this server?"); err != nil || !agreed {
			return Result{}, refuse("%v\nNothing was changed.", cmp.Or(err, ErrCancelled))
		}
	}
	if unit != nil {
		if values, err := g.System.Settings(unit); err == nil {
			r.installed, _ = values.Config() // Invalid settings are only set aside.
		}
	}
	if err := r.chooseSettings(ctx); err != nil {
		return Result{}, refuse("%v\nNothing was changed.", err)
	}
	if err := r.setAside(ctx, unit != nil); err != nil {
		return Result{}, fmt.Errorf("could not set the existing installation aside: %w", err)
	}
	if err := r.backup.Write(); err != nil {
		return Result{}, err
	}
	g.restoredFolders = []string{stateDir}
	if dir := r.backup.Target.Folder(); dir != "" {
		g.restoredFolders = append(g.restoredFolders, dir)
	}
	return r.start(ctx)
}

func (r *restore) openKit(ctx context.Context, path string) (err error) {
	flags := maps.Clone(r.Flags)
	flags["env-file"], flags["state-dir"] = path, r.stateDir
	if r.kit, err = config.Load(flags, r.Environ); err != nil {
		return err
	}
	if r.kit.RecoveryKey() == "" {
		return refuse("%q isn't a recovery kit. Use the file that you downloaded under Connections > Backups.", path)
	}
	key, err := backup.ParseKey(r.kit.RecoveryKey())
	if err != nil {
		return err
	}
	cfg, err := r.kit.Backups()
	if err == nil {
		r.backup, err = backups.OpenServerBackup(ctx, &cfg, key, "")
	}
	return err
}

// hasJoinedTailnet reports whether this machine has an identity already. It keeps that, or the
// restore would wait for it as an offline server.
func (r *restore) hasJoinedTailnet() bool {
	return exists(filepath.Join(r.stateDir, "tailnet", "self.json"))
}

// setAside moves an earlier installation into a subfolder of the state folder, which may be a mount point.
func (r *restore) setAside(ctx context.Context, installed bool) error {
	if installed {
		if err := r.System.Stop(ctx); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(r.stateDir, 0o700); err != nil {
		return err
	}
	entries, err := os.ReadDir(r.stateDir)
	if err != nil || len(entries) == 0 && !installed {
		return err
	}
	if site.Listens(r.stateDir) {
		return refuse("an agent that was started manually is using %s: stop it first", r.stateDir)
	}
	aside, err := os.MkdirTemp(r.stateDir, setAsidePrefix+time.Now().UTC().Format("20060102-150405-"))
	if err != nil {
		return err
	}
	// The unit goes first, so that a reboot can't start the agent on half of the data.
	for _, path := range []string{r.System.Path(systemd.UnitPath), r.System.Path(service.SecretsFile), r.System.Path(pendingImport)} {
		if !exists(path) {
			continue
		}
		if _, err := systemd.CopyFile(path, filepath.Join(aside, filepath.Base(path)), 0o600); err != nil {
			return err
		}
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	for _, entry := range entries {
		name := entry.Name()
		if strings.HasPrefix(name, setAsidePrefix) || slices.Contains([]string{"lost+found", "frontend"}, name) || name == "tailnet" && r.hasJoinedTailnet() {
			continue
		}
		if err := os.Rename(filepath.Join(r.stateDir, name), filepath.Join(aside, name)); err != nil {
			return err
		}
	}
	r.say("Moved this server's previous data and settings to %s", aside)
	return nil
}

// status is empty until the agent has written it.
func (r *restore) status() (s membership.RestoreStatus) {
	text, err := systemd.ReadStateFile(r.stateDir, membership.RestoreStatusFile)
	if err != nil || json.Unmarshal([]byte(text), &s) != nil {
		return membership.RestoreStatus{}
	}
	return s
}

// start installs the service, and stops waiting for it if it needs a decision about an offline server.
func (r *restore) start(ctx context.Context) (Result, error) {
	starting, interrupt := context.WithCancel(ctx)
	defer interrupt()
	var blocked atomic.Bool
	r.whileStarting = func(ctx context.Context, _ string) {
		if poll(ctx, func() bool { return r.status().Offline != nil }) == nil {
			blocked.Store(true)
			interrupt()
		}
	}
	result, err := r.Systemd(starting)
	if blocked.Load() {
		if err = r.resolveOffline(ctx); err != nil {
			return result, err
		}
		err = r.waitUntilReady(ctx, func(ctx context.Context, progress func(error)) error {
			return r.System.WaitHealthy(ctx, r.stateDir, progress)
		})
		r.provideFFmpeg(ctx, &result.Config, r.installWithApt)
	}
	if outcome := r.status().Outcome; err == nil && outcome != "" {
		finishing, cancel := context.WithTimeout(ctx, 15*time.Second)
		defer cancel()
		_ = poll(finishing, func() bool { return !backups.RestorePending(r.stateDir) }) // Until then, doctor reports the lost server.
		r.say("\n%s\nDelete the recovery kit from this server, and check Connections on the dashboard.", cluster.Plain(outcome, 500))
	}
	return result, err
}

func (r *restore) resolveOffline(ctx context.Context) (err error) {
	names := cluster.Plain(english.WordSeries(r.status().Offline, "and"), 500)
	if names == "" {
		return nil
	}
	r.say("\n%s may have newer data than the backup, but can't be reached. If you continue, that work will be missing until you use Recover missing work.", names)
	skip := r.SkipOffline
	if !skip && r.Ask == nil {
		return refuse("The restore is waiting for %s. Start it and run this command again, or add --skip-offline to continue without it.", names)
	}
	if !skip {
		if skip, err = r.confirm("Continue without " + names + "? Answer n to wait."); err != nil {
			return err
		}
	}
	if skip {
		f, err := os.OpenFile(filepath.Join(r.stateDir, membership.SkipOfflineFile), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600) // It follows no link.
		if err != nil {
			return err
		}
		r.say("Continuing without %s.", names)
		return f.Close()
	}
	r.say("Waiting for %s. To choose again, press Ctrl+C and run the same command.", names)
	return poll(ctx, func() bool { return r.status().Offline == nil })
}
