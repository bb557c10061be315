// Package upgrade replaces the installed service's binary and unit with the running build, and
// rolls back if that build does not become healthy.
//
//	check -> stop -> snapshot -> begin trial -> swap -> start -> healthy -> end trial
//	                                                      |
//	                                                      +-> stop -> revert log -> swap back -> start
//
// The data format cannot rise during the trial, so a rollback keeps the live data, including
// whatever the new build acknowledged. The snapshot is only for going back by hand.
//
// Every change is one atomic rename, ordered so that the installed binary, unit and data always
// start together. A journal lets a later run finish an interrupted upgrade.
package upgrade

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/agent/internal/systemd"
	"github.com/ahelme/comfyume/cluster/cure"
)

// Config of an upgrade.
type Config struct {
	Manager     systemd.Manager
	Binary      string        // the new build, which must be the running program
	Version     string        // of the new build
	CheckOnly   bool          // stop after the checks
	ReplaceUnit bool          // regenerate the unit even if it was edited by hand
	Wait        time.Duration // how long a build may take to become healthy
	Settle      time.Duration // how long the new build must then stay healthy
	Progress    func(line string)
}

// Outcome is how a successful run ended.
type Outcome string

// The outcomes.
const (
	Upgraded  Outcome = "upgraded"
	Checked   Outcome = "checked"
	Unchanged Outcome = "unchanged"
)

// Result describes a successful run.
type Result struct {
	Outcome  Outcome  `json:"outcome"`
	From     string   `json:"from"`
	To       string   `json:"to"`
	Previous string   `json:"previous,omitempty"` // folder with the previous binary, unit and snapshot
	Notes    []string `json:"notes"`
}

// upgrader holds what one run has found out.
type upgrader struct {
	Config
	unit     *systemd.Unit
	environ  []string // of the service
	stateDir string
	staged   string // the new build beside the installed one, where the service's user can run it
	journal  journal
	// resuming means that the saved binary, unit and snapshot belong to this upgrade already.
	resuming bool
	gateway  bool
	newUnit  string
	notes    []string
}

// Run upgrades the installed service. Cancelling ctx rolls back.
func Run(ctx context.Context, cfg Config) (_ Result, err error) {
	u := &upgrader{Config: cfg, notes: []string{}}
	if err := u.findService(); err != nil {
		return Result{}, err
	}
	lock, err := lockFolder(filepath.Dir(u.unit.Binary))
	if err != nil {
		return Result{}, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(u.staged), lock.Close()) }()

	current, err := u.check(ctx)
	if err != nil {
		return Result{}, fmt.Errorf("cannot upgrade, so the service was left as it is: %w", err)
	}
	result := Result{Outcome: Checked, From: u.journal.FromVersion, To: u.Version}
	switch {
	case u.CheckOnly:
	case current:
		result.Outcome, result.From = Unchanged, u.Version
		err = u.ensureRunning(ctx)
	default:
		result.Outcome, result.Previous = Upgraded, u.previous()
		if cause := u.install(ctx); cause != nil {
			return Result{}, u.rollBack(context.WithoutCancel(ctx), cause)
		}
		err = u.commit(context.WithoutCancel(ctx))
	}
	result.Notes = u.notes
	return result, err
}

// findService reads the installed unit and its settings.
func (u *upgrader) findService() (err error) {
	u.unit, err = u.Manager.Installed()
	if errors.Is(err, systemd.ErrNotInstalled) {
		return fmt.Errorf("%w. If the agent runs without systemd, stop it, replace its binary and start it again", err)
	}
	if err != nil {
		return err
	}
	for _, dir := range []string{filepath.Dir(u.unit.Binary), u.Manager.Path(systemd.UnitDir)} {
		const writable = 2
		if err := syscall.Access(dir, writable); err != nil {
			return fmt.Errorf("cannot write to %s (%w): run this command as root", dir, err)
		}
	}
	if u.environ, err = u.Manager.Environ(u.unit); err != nil {
		return fmt.Errorf("could not read the service's environment: %w", err)
	}
	values, err := u.Manager.Settings(u.unit)
	if err != nil {
		return fmt.Errorf("cannot upgrade, because the new version rejects the service's settings: %w", err)
	}
	u.stateDir = u.unit.StateDir()
	if values.Given("state-dir") {
		u.stateDir = filepath.Clean(values.Text("state-dir"))
	}
	u.staged = u.unit.Binary + ".upgrade"
	return nil
}

// install starts the new build on trial, and returns nil once it has stayed healthy.
func (u *upgrader) install(ctx context.Context) error {
	u.Progress("Stopping the service")
	if err := u.Manager.Stop(ctx); err != nil {
		return err
	}
	if !u.resuming {
		u.Progress("Saving a snapshot in " + u.previous())
		if err := u.saveSnapshot(); err != nil {
			return fmt.Errorf("could not take the snapshot: %w", err)
		}
	}
	data, err := u.step(ctx, StepBegin)
	if err != nil {
		return err
	}
	if !u.resuming {
		u.journal.Level, u.journal.Legacy = data.Level, u.journal.Legacy || data.Legacy
	}
	u.journal.Finished, u.journal.Committed = false, false
	if err := u.saveJournal(); err != nil {
		return err
	}

	// The binary goes first: it accepts the old unit, but the old binary may reject the new one.
	if err := linkInto(u.staged, u.unit.Binary); err != nil {
		return fmt.Errorf("could not replace the binary: %w", err)
	}
	if _, err := u.Manager.WriteUnit(ctx, u.newUnit); err != nil {
		return err
	}
	u.Progress("Starting " + u.Version)
	if err := u.Manager.Start(ctx); err != nil {
		return err
	}
	return u.awaitStable(ctx)
}

// commit ends the trial, which lets the data format rise.
func (u *upgrader) commit(ctx context.Context) error {
	if u.gateway {
		u.installOtherPlatform()
	}
	u.replaceInstaller()
	// The journal goes first, so that no later run tries to roll back once the format has risen.
	u.journal.Finished, u.journal.Committed = true, true
	err := u.saveJournal()
	if err == nil {
		_, err = u.step(ctx, StepEnd)
	}
	if err != nil {
		return fmt.Errorf("%s is running, but the upgrade could not be completed: %w. %s", u.Version, err, cure.FinishUpgrade.Say())
	}
	if report, err := healthReport(ctx, u.stateDir); err == nil {
		for _, c := range report.Checks {
			if c.Name == CheckHistory && !c.OK {
				u.notes = append(u.notes, c.Detail+". "+c.Cure)
			}
		}
	}
	return nil
}

// ensureRunning handles a build that is already installed.
func (u *upgrader) ensureRunning(ctx context.Context) error {
	if u.gateway && filepath.Dir(u.Binary) != filepath.Dir(u.unit.Binary) { // The first run may have lacked that file.
		u.installOtherPlatform()
	}
	if _, err := u.step(ctx, StepEnd); err != nil {
		return err
	}
	if u.ReplaceUnit && u.newUnit != u.unit.Text {
		u.Progress("Restarting with the new unit file")
		if err := u.restartWith(ctx, u.newUnit); err != nil {
			return errors.Join(fmt.Errorf("the service failed to start with the new unit file, so the old one was restored: %w", err), u.restartWith(context.WithoutCancel(ctx), u.unit.Text))
		}
		return nil
	}
	if report, err := healthReport(ctx, u.stateDir); err == nil && report.Version != "" && report.Version != u.Version {
		u.Progress("Restarting the service because " + report.Version + " is still running")
		return u.restartWith(ctx, u.unit.Text)
	}
	return u.start(ctx)
}

func (u *upgrader) restartWith(ctx context.Context, unit string) error {
	if _, err := u.Manager.WriteUnit(ctx, unit); err != nil {
		return err
	}
	if err := u.Manager.Stop(ctx); err != nil {
		return err
	}
	return u.start(ctx)
}

// start starts the installed binary and waits until it is ready.
func (u *upgrader) start(ctx context.Context) error {
	if err := u.Manager.Start(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, u.Wait)
	defer cancel()
	return u.Manager.WaitHealthy(ctx, u.stateDir, u.waiting)
}

// rollBack returns to the previous version. Its error explains the cause and what is running now.
func (u *upgrader) rollBack(ctx context.Context, cause error) error {
	from := u.journal.FromVersion
	u.Progress("The upgrade failed. Rolling back to " + from)
	if err := u.restore(ctx); err != nil {
		return errors.Join(fmt.Errorf("the upgrade failed: %w\nCould not roll back to %s: %w\nThe previous binary, unit file and snapshot are in %s", cause, from, err, u.previous()), u.Manager.Start(ctx))
	}
	if err := u.start(ctx); err != nil {
		return fmt.Errorf("the upgrade failed: %w\nRolled back to %s, but that version is also unhealthy: %w", cause, from, err)
	}
	return fmt.Errorf("the upgrade failed: %w\n%s is running again, and no saved work was lost", cause, from)
}

// restore undoes install in reverse order. It does nothing that install did not get to.
func (u *upgrader) restore(ctx context.Context) error {
	if err := u.Manager.Stop(ctx); err != nil {
		return err
	}
	if !u.journal.Finished {
		data, err := u.step(ctx, StepInspect)
		if err != nil {
			return err
		}
		if data.Level > u.journal.Level && u.journal.Level > 0 {
			return fmt.Errorf("the data format has been upgraded from %d to %d", u.journal.Level, data.Level)
		}
		if err := u.restorePrevious(ctx); err != nil {
			return err
		}
	}
	_, err := u.step(ctx, StepEnd)
	return err
}

func (u *upgrader) restorePrevious(ctx context.Context) error {
	unit, err := os.ReadFile(u.previous(systemd.Name))
	if err != nil {
		return err
	}
	if _, err := u.Manager.WriteUnit(ctx, string(unit)); err != nil {
		return err
	}
	if u.journal.Legacy {
		if _, err := u.step(ctx, StepRevert); err != nil {
			return err
		}
	}
	if _, err := systemd.CopyFile(u.previous(binaryName), u.unit.Binary, 0o755); err != nil {
		return err
	}
	u.journal.Finished = true
	return u.saveJournal()
}
