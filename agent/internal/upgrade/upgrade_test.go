package upgrade

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/internal/systemd"
)

// mockService replaces systemctl.
type mockService struct {
	binary  string
	running []byte // the binary as it was when the service started, or nil while it is stopped
}

func (s *mockService) run(ctx context.Context, _ string, args ...string) (out string, err error) {
	if err := ctx.Err(); err != nil { // as exec.CommandContext does
		return "", err
	}
	switch args[0] {
	case "stop":
		s.running = nil
	case "start":
		if s.running == nil {
			s.running, err = os.ReadFile(s.binary)
		}
	case "show":
		if out = "ActiveState=active\nMainPID=7\n"; s.running == nil {
			out = "ActiveState=inactive\nResult=success\n"
		}
	}
	return out, err
}

// emptyAgent builds a program that does nothing, but passes CheckPlatform.
func emptyAgent(t *testing.T) []byte {
	t.Helper()
	dir := t.TempDir()
	if err := errors.Join(
		os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module example.net/agent/"+binaryName+"\n"), 0o600),
		os.WriteFile(filepath.Join(dir, "main.go"), []byte("package main\n\nfunc main() {}\n"), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	build := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-ldflags=-s", "-o", binaryName)
	build.Dir = dir
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	binary, err := os.ReadFile(filepath.Join(dir, binaryName))
	if err != nil {
		t.Fatal(err)
	}
	return binary
}

// installService sets up a healthy service in a temporary folder, and an upgrade to a script whose steps all succeed.
func installService(t *testing.T, binary []byte) (*mockService, Config) {
	t.Helper()
	root := t.TempDir()
	stateDir := filepath.Join(root, "state")
	service := &mockService{binary: filepath.Join(root, binaryName), running: binary}
	cfg := Config{
		Manager: systemd.Manager{Root: root, Run: service.run},
		Binary:  filepath.Join(t.TempDir(), binaryName), Version: "next", Wait: time.Minute, Settle: time.Minute,
	}
	unit := fmt.Sprintf("[Service]\nExecStart=%s run --state-dir=%s --roles=queue\nUser=%d\n", service.binary, stateDir, os.Geteuid())
	if err := errors.Join(
		os.Mkdir(stateDir, 0o700),
		os.MkdirAll(cfg.Manager.Path(systemd.UnitDir), 0o700),
		os.WriteFile(cfg.Manager.Path(systemd.UnitPath), []byte(unit), 0o600),
		os.WriteFile(service.binary, binary, 0o700),
		os.WriteFile(cfg.Binary, []byte("#!/bin/sh\necho '{}'\n"), 0o700),
	); err != nil {
		t.Fatal(err)
	}
	serveHealth(t, stateDir, `{"ready":true}`)
	return service, cfg
}

func TestInterruptedUpgradeRestoresThePreviousRelease(t *testing.T) {
	previous := emptyAgent(t)
	for _, stage := range []string{"Saving a snapshot", "Starting next", "Checking that it stays healthy"} {
		t.Run(stage, func(t *testing.T) {
			service, cfg := installService(t, previous)
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			cfg.Progress = func(line string) {
				if strings.HasPrefix(line, stage) {
					interrupt()
				}
			}
			_, err := Run(ctx, cfg)
			if ctx.Err() == nil {
				t.Fatalf("the upgrade ended before it was interrupted: %v", err)
			}
			if err == nil || !strings.Contains(err.Error(), "is running again") {
				t.Errorf("Run = %v, want a completed rollback", err)
			}
			if !bytes.Equal(service.running, previous) {
				t.Errorf("the service is not running the previous release (stopped: %t)", service.running == nil)
			}
		})
	}
}
