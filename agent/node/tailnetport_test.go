package node

import (
	"testing"

	"github.com/ahelme/comfyume/agent/config"
)

func TestTailnetPortSetting(t *testing.T) {
	for text, want := range map[string]int{"0": 0, "41641": 41641, "65536": -1} {
		values, err := config.Load(map[string]string{"roles": "queue", "tailnet-port": text}, nil)
		if err != nil {
			t.Fatal(err)
		}
		cfg, err := values.Config()
		if got := int(tailnetConfig(&cfg, "server", nil).Port); (err != nil) != (want < 0) || err == nil && got != want {
			t.Errorf("--tailnet-port=%s: port %d, error %v", text, got, err)
		}
	}
}
