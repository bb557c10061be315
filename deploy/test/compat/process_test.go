//go:build compat

package compat

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// result is the outcome of one command.
type result struct {
	code           int
	stdout, stderr string
}

// execute runs a command in dir. The environment is private, so that the command cannot find
// another agent on this machine.
func execute(t *testing.T, binary, dir string, env []string, args ...string) result {
	t.Helper()
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), binary, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &stdout, &stderr
	// Hundreds of commands run, and each starts a quarter faster without garbage collection.
	cmd.Env = slices.Concat(privateEnvironment(dir), []string{"GOGC=off"}, env)
	if err := cmd.Run(); err != nil {
		if _, exited := errors.AsType[*exec.ExitError](err); !exited {
			t.Fatal(err)
		}
	}
	return result{cmd.ProcessState.ExitCode(), stdout.String(), strings.TrimSpace(stderr.String())}
}

func privateEnvironment(dir string) []string {
	return []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "XDG_RUNTIME_DIR=" + dir, "XDG_STATE_HOME=" + dir, "TZ=UTC"}
}

// json returns the first JSON document that the command printed, or nil if it printed none.
func (r result) json() any {
	return decode([]byte(r.stdout))
}
