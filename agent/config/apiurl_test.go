package config_test

import (
	"testing"

	"github.com/ahelme/comfyume/agent/config"
)

func TestVerdaURLMustProtectTheSecret(t *testing.T) {
	for address, valid := range map[string]bool{
		"https://verda.invalid/v1":         true,
		"http://127.0.0.1:9000/v1":         true,
		"http://[::1]:9000/v1":             true,
		"http://verda.invalid/v1":          false,
		"https://name:pw@verda.invalid/v1": false,
		"https://verda.invalid/v1?a=b":     false,
		"verda.invalid":                    false,
	} {
		values, err := config.Load(map[string]string{"dev": "true", "state-dir": t.TempDir(), "verda-url": address}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if cfg, err := values.Config(); (err == nil) != valid || valid && cfg.VerdaURL != address {
			t.Errorf("%s: got %q, %v; want valid = %v", address, cfg.VerdaURL, err, valid)
		}
	}
}
