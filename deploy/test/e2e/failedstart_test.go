//go:build e2e

package e2e_test

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/tailnet/controltest"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// startUnderManager runs the agent until it exits, as a service manager would. It returns the exit
// code, the output and the last status line.
func startUnderManager(t *testing.T, env []string, args ...string) (code int, output, status string) {
	t.Helper()
	dir, err := os.MkdirTemp("", "notify") // A socket's path must be short.
	if err != nil {
		t.Fatal(err)
	}
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: filepath.Join(dir, "s")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(socket.Close(), os.RemoveAll(dir)); err != nil {
			t.Error(err)
		}
	})
	cmd := exec.CommandContext(t.Context(), e2e.Binary(t), args...)
	cmd.Env = append(env, "HOME="+t.TempDir(), "PATH="+os.Getenv("PATH"), "NOTIFY_SOCKET="+socket.LocalAddr().String())
	statuses := make(chan string, 1)
	go func() {
		for buf := make([]byte, 4096); ; {
			n, err := socket.Read(buf)
			if err != nil || strings.HasPrefix(string(buf[:n]), "STATUS=could not start") {
				statuses <- string(buf[:n])
				return
			}
		}
	}()
	out, err := cmd.CombinedOutput()
	if _, exited := errors.AsType[*exec.ExitError](err); !exited {
		t.Fatalf("the start did not fail: %v\n%s", err, out)
	}
	if err := socket.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), string(out), <-statuses
}

func TestInvalidSettingsAreReportedToTheServiceManager(t *testing.T) {
	t.Parallel()
	code, output, status := startUnderManager(t, []string{"COMFYUME_GRACE=soon", "STATE_DIRECTORY=" + t.TempDir()}, "--roles=queue")
	if code != 2 || strings.Count(output, "comfyume-agent: ") != 1 || !strings.Contains(status, "soon") {
		t.Errorf("exit code %d, status %q, output:\n%s", code, status, output)
	}
}

func TestDeadManHookRunsOnAMachineThatCannotJoin(t *testing.T) {
	t.Parallel()
	control, err := controltest.Start(controltest.Config{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := control.Close(); err != nil {
			t.Error(err)
		}
	})
	state, marker := t.TempDir(), filepath.Join(t.TempDir(), "ran")
	key := control.NewKey(controltest.KeyOptions{Expires: time.Now().Add(-time.Hour)})
	// The pauses after the first two attempts add up to a second, so the hook is due by the third.
	for range 3 {
		code, output, status := startUnderManager(t, []string{"COMFYUME_TS_AUTHKEY=" + key},
			"--roles=gpu", "--comfyui-url=sketch", "--state-dir="+state, "--site-listen=127.0.0.1:0", "--control-url="+control.URL(),
			"--dead-man-after=1s", "--dead-man-hook=echo $COMFYUME_EVENT >> "+marker)
		if code != 1 || !strings.Contains(status, "has expired") || strings.Contains(output+status, key) {
			t.Fatalf("exit code %d, status %q, output:\n%s", code, status, output)
		}
	}
	if events, err := os.ReadFile(marker); err != nil || string(events) != "dead-man\n" {
		t.Errorf("the hook recorded %q, %v; want one dead-man event", events, err)
	}
}
