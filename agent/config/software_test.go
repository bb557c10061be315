package config_test

import (
	"testing"

	"github.com/ahelme/comfyume/agent/config"
)

func TestTheGPURoleInstallsComfyUIUnlessItIsGivenOne(t *testing.T) {
	for _, c := range []struct {
		flags    map[string]string
		installs bool
		fixed    string
	}{
		{map[string]string{"roles": "gpu"}, true, ""},
		{map[string]string{"roles": "gateway,queue,gpu"}, true, ""},
		{map[string]string{"roles": "gpu", "comfyui-version": "v0.29.0"}, true, "0.29.0"},
		{map[string]string{"roles": "gpu", "comfyui-url": "sketch"}, false, ""},
		{map[string]string{"roles": "gpu", "comfyui-dir": "/opt/ComfyUI", "comfyui-version": "latest"}, false, ""},
		{map[string]string{"roles": "gateway,queue"}, false, ""},
		{map[string]string{"dev": "true"}, false, ""},
		{map[string]string{"dev": "true", "comfyui-version": "latest"}, true, ""},
	} {
		c.flags["state-dir"] = t.TempDir()
		values, err := config.Load(c.flags, nil)
		if err != nil {
			t.Fatal(err)
		}
		cfg, err := values.Config()
		if err != nil || cfg.Installs() != c.installs || cfg.FixedComfyUIVersion() != c.fixed || c.installs && len(cfg.ModelDirs) != 1 {
			t.Errorf("%v: installs %t, version %q, models in %q (%v)", c.flags, cfg.Installs(), cfg.FixedComfyUIVersion(), cfg.ModelDirs, err)
		}
	}
}
