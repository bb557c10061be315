package config_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/config"
)

func TestNewerRecoveryKitIsRefused(t *testing.T) {
	for content, newer := range map[string]bool{
		"COMFYUME_BACKUP_TO=dir:/mnt/backup\n":                        false,
		"RECOVERY_KIT_FORMAT=1\nCOMFYUME_BACKUP_TO=dir:/mnt/backup\n": false,
		"RECOVERY_KIT_FORMAT=2\nCOMFYUME_FUTURE_KEY=x\n":              true,
	} {
		path := filepath.Join(t.TempDir(), "kit.env")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := config.Load(map[string]string{"env-file": path}, nil)
		if (err != nil) != newer || newer && !strings.Contains(err.Error(), "newer version of ComfyuME (format 2") {
			t.Errorf("%q: %v", content, err)
		}
	}
}
