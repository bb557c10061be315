package config_test

import (
	"testing"

	"github.com/ahelme/comfyume/agent/config"
)

func TestBackupRoleStartsWithoutATarget(t *testing.T) {
	for _, roles := range []string{"backup", "queue,backup"} {
		v, err := config.Load(map[string]string{"roles": roles}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if cfg, err := v.Config(); err != nil || !cfg.Keeps() {
			t.Errorf("--roles=%s: stores files %t, %v", roles, cfg.Keeps(), err)
		}
	}
}
