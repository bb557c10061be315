// Package systemd inspects and controls the installed comfyume service. The commands install,
// upgrade and doctor use it; package service generates the unit's text.
package systemd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const (
	// Name is the service's unit.
	Name = "comfyume.service"
	// UnitDir holds the units that an administrator installs.
	UnitDir = "/etc/systemd/system"
	// UnitPath is the service's unit file.
	UnitPath = UnitDir + "/" + Name
)

// Manager is a machine's systemd. The zero value is this machine's.
type Manager struct {
	// Root is put before the paths of unit files and environment files. Tests set it.
	Root string
	// Run runs a program such as systemctl and returns its standard output. Nil runs the real one.
	Run func(ctx context.Context, program string, args ...string) (string, error)
}

// Path returns where an absolute path is below Root.
func (m Manager) Path(path string) string { return filepath.Join(m.Root, path) }

// Available reports whether systemd manages this machine.
func (m Manager) Available() bool {
	info, err := os.Stat(m.Path("/run/systemd/system"))
	return err == nil && info.IsDir()
}

// Command runs a program. Its error includes what the program printed on standard error.
func (m Manager) Command(ctx context.Context, program string, args ...string) (string, error) {
	if m.Run != nil {
		return m.Run(ctx, program, args...)
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stderr = &stderr
	cmd.WaitDelay = 2 * time.Second // a child process may outlive it and keep its output open
	out, err := cmd.Output()
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return string(out), fmt.Errorf("%s %s: %w: %s", program, strings.Join(args, " "), err, strings.TrimSpace(stderr.String()))
	}
	return string(out), nil
}

// Systemctl runs systemctl and discards its output.
func (m Manager) Systemctl(ctx context.Context, args ...string) error {
	_, err := m.Command(ctx, "systemctl", args...)
	return err
}

// WriteUnit replaces the service's unit file atomically and makes systemd read it.
func (m Manager) WriteUnit(ctx context.Context, text string) (changed bool, err error) {
	if changed, err = WriteFile(m.Path(UnitPath), []byte(text), 0o644); err != nil {
		return false, err
	}
	return changed, m.Reload(ctx)
}

// Reload makes systemd read its unit files again.
func (m Manager) Reload(ctx context.Context) error { return m.Systemctl(ctx, "daemon-reload") }

// Enable makes the service start at boot.
func (m Manager) Enable(ctx context.Context) error { return m.Systemctl(ctx, "enable", Name) }

// Stop returns once the service has stopped.
func (m Manager) Stop(ctx context.Context) error { return m.Systemctl(ctx, "stop", Name) }

// Start clears earlier failures and starts the service without waiting for it; see WaitHealthy.
func (m Manager) Start(ctx context.Context) error {
	_ = m.Systemctl(ctx, "reset-failed", Name) // It fails if the unit has never been loaded.
	return m.Systemctl(ctx, "start", "--no-block", Name)
}
