//go:build e2e

package e2e_test

import (
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// The watchdog sends SIGABRT. Go handles it, and SIGQUIT, like a panic.
func TestSystemdRestartsACrashedAgent(t *testing.T) {
	t.Parallel()
	cmd := exec.CommandContext(t.Context(), e2e.Binary(t), "unit", "--roles=gateway,queue")
	cmd.Env = []string{"HOME=" + t.TempDir()} // The agent rejects the COMFYUME_ variables that configure tests.
	unit, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	match := regexp.MustCompile(`(?m)^RestartPreventExitStatus=(.*)$`).FindSubmatch(unit)
	if match == nil {
		t.Fatalf("the unit has no RestartPreventExitStatus:\n%s", unit)
	}
	// Units written by earlier releases also leave the agent stopped after exit code 2.
	notRestarted := append(strings.Fields(string(match[1])), "2")
	for _, signal := range []syscall.Signal{syscall.SIGABRT, syscall.SIGQUIT} {
		t.Run(signal.String(), func(t *testing.T) {
			a := e2e.Start(t, e2e.Options{})
			if err := syscall.Kill(a.PID(), signal); err != nil {
				t.Fatal(err)
			}
			if code := a.ExitCode(t); slices.Contains(notRestarted, strconv.Itoa(code)) {
				t.Errorf("the agent exited with code %d, which systemd does not restart", code)
			}
			if !strings.Contains(a.Output(), "goroutine ") {
				t.Error("the journal would have no stack trace")
			}
		})
	}
}
