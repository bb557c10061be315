package backups

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/config/envfile"
	"github.com/ahelme/comfyume/roles/backup"
)

func TestKitHasTheRecoveryStepsAsComments(t *testing.T) {
	key, err := backup.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	kit := recoveryKit(&config.Config{BackupTo: []backup.Target{{Spec: "dir:/mnt/backup"}}}, key, "mello")
	for _, want := range []string{"# Replace a lost server\n", "\n# 1. ", "install.sh --restore=kit.env\n", "(see first-deployment.md)"} {
		if !strings.Contains(kit, want) {
			t.Errorf("the kit lacks %q", want)
		}
	}
	if strings.Contains(kit, "](") || strings.Contains(kit, "# ## ") {
		t.Error("the kit has a Markdown link, or another section")
	}
	values, err := envfile.Parse([]byte(kit), "kit", func(string) bool { return true })
	names := slices.Sorted(maps.Keys(values))
	if err != nil || values["COMFYUME_RECOVERY_KEY"] != key.Text() || len(names) != 3 {
		t.Errorf("the kit sets %v: %v", names, err)
	}
}
