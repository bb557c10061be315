package life

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/agent/config"
)

// Hook runs a command of the admin's in a shell, for five minutes at most, with more in its environment.
func Hook(ctx context.Context, command string, more ...string) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", command) //nolint:gosec // the admin's own
	cmd.Env = append(WithoutSecrets(os.Environ()), more...)
	// A time-out must also end what the shell has started.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, strings.TrimSpace(string(out[:min(len(out), 500)])))
	}
	return nil
}

// WithoutSecrets is an environment for the admin's own commands: nothing in it is
// the agent's own setting, of which some are passwords and keys, or its line to the
// service manager. Foreign code gets far less: see sandbox.Environment.
func WithoutSecrets(env []string) []string {
	ours := map[string]bool{}
	for _, s := range config.Settings() {
		ours[s.Env], ours[s.Env+"_FILE"] = true, true
	}
	return slices.DeleteFunc(slices.Clone(env), func(kv string) bool {
		key, _, _ := strings.Cut(kv, "=")
		return ours[key] || strings.HasPrefix(key, config.EnvPrefix) || config.ParticipantKey.MatchString(key) || strings.HasPrefix(key, "TS_") || OfManager(key)
	})
}
