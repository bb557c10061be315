package config_test

import (
	"testing"

	"github.com/ahelme/comfyume/agent/config"
)

func TestComfyUIMemorySetting(t *testing.T) {
	const refused = -2
	for text, want := range map[string]int64{"auto": 0, "none": config.Unlimited, "48GiB": 48 << 30, "48": refused, "lots": refused} {
		values, err := config.Load(map[string]string{"dev": "true", "comfyui-memory": text}, nil)
		if err != nil {
			t.Fatal(err)
		}
		cfg, err := values.Config()
		if (err != nil) != (want == refused) || err == nil && cfg.ComfyUIMemory != want {
			t.Errorf("%s: got %d, %v", text, cfg.ComfyUIMemory, err)
		}
	}
}
