package doctor

import (
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

// lastStart is the file of the state folder with the settings that somebody gave, but for secrets.
const lastStart = "last-start.json"

// Remember notes them: a service's flags are not known to a command that is typed after it has died.
func Remember(cfg *config.Config) {
	flags := map[string]string{}
	for _, s := range cfg.Shown {
		if slices.Contains(needed(), s.Name) && s.Origin != config.FromDefault {
			flags[s.Name] = strings.ReplaceAll(s.Value, "(hidden)@", "")
		}
	}
	raw, _ := json.Marshal(flags)
	_ = folder.Write(filepath.Join(cfg.StateDir, lastStart), raw) // else they are given by hand
}

func needed() []string {
	return strings.Fields(`roles dev network control-url gateway-listen probe-listen domain tls-cert tls-key acme-accept-terms backup-to share models-dir
		comfyui-url comfyui-dir comfyui-version comfyui-python comfyui-args comfyui-port`)
}

// Settings are those of the last start in a state folder, under the given flags. A machine that has no role
// by either is looked at as a GPU machine if it has a driver.
func Settings(stateDir string, given map[string]string, environ []string) (config.Config, error) {
	flags := map[string]string{"state-dir": stateDir}
	var last map[string]string
	raw, _ := os.ReadFile(filepath.Join(stateDir, lastStart))
	if _ = json.Unmarshal(raw, &last); given["roles"]+given["env-file"] == "" {
		maps.Copy(flags, last)
	}
	maps.Copy(flags, given)
	v, err := config.Load(flags, environ)
	if err == nil && v.Text("roles") == "" {
		flags["roles"] = "queue"
		if _, err := exec.LookPath("nvidia-smi"); err == nil {
			flags["roles"], flags["comfyui-version"] = "gpu", install.Tested
		}
		v, err = config.Load(flags, environ)
	}
	if err != nil {
		return config.Config{}, err
	}
	return v.Config()
}
