package systemd_test

import (
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/systemd"
)

func TestCommandDoesNotWaitForChildProcesses(t *testing.T) {
	out, err := systemd.Manager{}.Command(t.Context(), "sh", "-c", "sleep 300 & echo $!")
	pid, parseErr := strconv.Atoi(strings.TrimSpace(out))
	if err != nil || parseErr != nil {
		t.Fatalf("got %q, %v", out, err)
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Errorf("the child process had ended: %v", err)
	}
}
