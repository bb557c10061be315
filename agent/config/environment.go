package config

import (
	"fmt"
	"maps"
	"os"
	"strings"

	"github.com/ahelme/comfyume/agent/config/envfile"
)

// ExportEnvFile adds the variables of --env-file to this process's environment, as systemd's
// EnvironmentFile does, so that ComfyUI, hooks and uv receive the ones that they are allowed.
// Variables that are already set keep their values.
func (v *Values) ExportEnvFile() error {
	path := v.Text("env-file")
	if path == "" {
		return nil
	}
	// As under systemd, a dollar sign in another program's token is not a reference to a variable.
	file, err := envfile.Read(path, func(string) bool { return true })
	if err != nil {
		return err
	}
	maps.DeleteFunc(file, func(key, _ string) bool { return os.Getenv(key) != "" || !exportable(key) })
	for key, value := range file {
		if err := os.Setenv(key, value); err != nil {
			return fmt.Errorf("could not set %s from %s: %w", key, path, err)
		}
	}
	return nil
}

// exportable excludes what only the agent reads, and what would reconfigure its Tailscale library,
// its runtime or its service manager from a file that was written for other software.
func exportable(key string) bool {
	for _, prefix := range []string{EnvPrefix, "USER_CREDENTIALS_", "TS_", "GOMEMLIMIT", "NOTIFY_SOCKET", "WATCHDOG_"} {
		if strings.HasPrefix(key, prefix) {
			return false
		}
	}
	return true
}
