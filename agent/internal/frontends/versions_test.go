package frontends

import (
	"testing"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/roles/gateway/frontend"
)

func TestIsBehindIgnoresPatchesAndNonsense(t *testing.T) {
	for _, c := range []struct {
		served, wanted string
		want           bool
	}{
		{"1.37.11", "1.47.10", true},
		{"1.37.11", "1.37.20", false},
		{"1.45.21", "1.37.11", false},
		{"1.9.0", "1.10.0", true},
		{"1.58.1", "2.0", true},
		{"1.37.11", "1.99; rm -rf /", false},
		{"1.37.11", "", false},
	} {
		if got := IsBehind(c.served, c.wanted); got != c.want {
			t.Errorf("%s is served, %s wanted: %v", c.served, c.wanted, got)
		}
	}
}

func TestOnlyExplicitSettingsFixTheFrontend(t *testing.T) {
	for name, cfg := range map[string]config.Config{
		"default":  {Shown: []config.ShownSetting{{Name: Key, Origin: config.FromDefault}}},
		"flag":     {Shown: []config.ShownSetting{{Name: Key, Origin: config.FromFlag}}},
		"variable": {Shown: []config.ShownSetting{{Name: Key, Origin: config.FromEnv}}},
		"wheel":    {FrontendWheel: "/srv/frontend.whl"},
		"checksum": {FrontendSHA256: "abc"},
	} {
		cfg.FrontendVersion = frontend.DefaultVersion
		if got := IsFixed(&cfg); got != (name != "default") {
			t.Errorf("%s: fixed = %v", name, got)
		}
	}
}
