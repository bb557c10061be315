package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"syscall"

	"github.com/dustin/go-humanize"

	"github.com/ahelme/comfyume/agent/internal/systemd"
	"github.com/ahelme/comfyume/roles/gateway/wheels"
)

// spareSpace covers a new frontend, and the reserve below which the replicated log stops.
const spareSpace = 400 << 20

// check verifies everything that the new build needs while the old one keeps running. It only adds
// files that the old build ignores. current reports that the new build is already installed.
func (u *upgrader) check(ctx context.Context) (current bool, err error) {
	if err := CheckPlatform(u.unit.Binary); err != nil {
		return false, fmt.Errorf("the service's binary can't be replaced: %w", err)
	}
	if _, err := os.Stat(u.stateDir); err != nil {
		return false, fmt.Errorf("the service has no state folder; start it once before upgrading (%w)", err)
	}
	installed, errInstalled := wheels.Sum(u.unit.Binary)
	next, errNext := wheels.Sum(u.Binary)
	last, errJournal := u.loadJournal()
	if err := errors.Join(errInstalled, errNext, errJournal); err != nil {
		return false, err
	}
	interrupted := last.To != "" && !last.Finished
	current = installed == next && (!interrupted || last.To != next)

	u.Progress("Checking the disk space, settings, frontend and data format")
	if err := cmp.Or(u.removePartialCopies(), u.checkSpace()); err != nil {
		return false, err
	}
	if _, err := systemd.CopyFile(u.Binary, u.staged, 0o755); err != nil {
		return false, err
	}
	if err := u.copyWheels(); err != nil {
		return false, err
	}
	data, err := u.step(ctx, StepCheck)
	if err != nil {
		return false, err
	}
	u.gateway = data.Gateway

	// If the previous binary was put back by hand on newer data, the existing snapshot is the only
	// one that it can open.
	u.resuming = interrupted && installed == last.To || last.Committed && installed == last.From && data.Level > last.Level
	generator := u.unit.Binary
	if u.resuming {
		u.journal, generator = last, u.previous(binaryName)
	} else {
		u.journal = journal{From: installed, FromVersion: u.versionOf(ctx, u.unit.Binary), Legacy: installed == last.From && last.Legacy, Finished: true}
		u.recordWorking(ctx, data.GPU)
	}
	u.journal.To = next
	if err := systemd.Health(ctx, u.stateDir); err != nil && !errors.Is(err, systemd.ErrStarting) && !current {
		u.Progress(fmt.Sprintf("The service is already unhealthy (%v). If the new version is also unhealthy, the upgrade will be rolled back", err))
	}
	return current, u.planUnit(ctx, generator)
}

// removePartialCopies deletes the temporary binaries of a run that was killed while copying.
func (u *upgrader) removePartialCopies() error {
	dir, name := filepath.Split(u.unit.Binary)
	partial := regexp.MustCompile(`^\.` + regexp.QuoteMeta(name) + `(\.upgrade|-linux-(amd64|arm64))?\.[0-9]+$`)
	files, err := os.ReadDir(dir)
	for _, file := range files {
		if partial.MatchString(file.Name()) {
			err = errors.Join(err, os.Remove(filepath.Join(dir, file.Name())))
		}
	}
	return err
}

// checkSpace counts the copies that an upgrade and a rollback make, for each disk.
func (u *upgrader) checkSpace() error {
	next, errNext := os.Stat(u.Binary)
	installed, errInstalled := os.Stat(u.unit.Binary)
	data, errData := snapshotSize(u.stateDir)
	if err := cmp.Or(errNext, errInstalled, errData); err != nil {
		return err
	}
	needed := map[uint64]int64{} // by device
	for _, use := range []struct {
		dir   string
		bytes int64
	}{
		{filepath.Dir(u.unit.Binary), next.Size() + installed.Size()},
		{filepath.Dir(u.stateDir), installed.Size() + data},
		{u.stateDir, 2*installed.Size() + 2*data + spareSpace}, // archived binaries, and the converted log
	} {
		var file syscall.Stat_t
		var disk syscall.Statfs_t
		if err := errors.Join(syscall.Stat(use.dir, &file), syscall.Statfs(use.dir, &disk)); err != nil {
			return fmt.Errorf("could not check the disk space in %s: %w", use.dir, err)
		}
		device, free := uint64(file.Dev), disk.Bavail*uint64(disk.Bsize) //nolint:gosec,unconvert // types differ between systems
		needed[device] += use.bytes
		if total := uint64(needed[device]); free < total { //nolint:gosec // a sum of sizes
			return fmt.Errorf("the disk that holds %s has %s free, but the upgrade needs %s", use.dir, humanize.Bytes(free), humanize.Bytes(total))
		}
	}
	return nil
}

// copyWheels puts wheels that came with the new build where the installed binary looks for them.
func (u *upgrader) copyWheels() error {
	from, to := filepath.Join(filepath.Dir(u.Binary), "wheels"), filepath.Join(filepath.Dir(u.unit.Binary), "wheels")
	files, _ := os.ReadDir(from) // Without them, the check downloads the frontend.
	for _, file := range files {
		target := filepath.Join(to, file.Name())
		if _, err := os.Stat(target); err == nil || filepath.Ext(target) != ".whl" {
			continue
		}
		if err := errors.Join(os.MkdirAll(to, 0o755), os.Chmod(to, 0o755)); err != nil { //nolint:gosec // the service's user reads it
			return err
		}
		if _, err := systemd.CopyFile(filepath.Join(from, file.Name()), target, 0o644); err != nil {
			return err
		}
	}
	return nil
}
