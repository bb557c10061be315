package backups

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ahelme/comfyume/agent/config"
)

// Without the state folder, the command that a restore prints would start an empty workshop.
func TestRestoredSettingsNameTheStateFolder(t *testing.T) {
	dir, file := filepath.Join(t.TempDir(), "my state"), filepath.Join(t.TempDir(), ownSettings)
	if err := os.WriteFile(file, restoredSettings([]byte("COMFYUME_ROLES=queue\n"), nil, dir), 0o600); err != nil {
		t.Fatal(err)
	}
	values, err := config.Load(map[string]string{"env-file": file}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got, roles := values.Text("state-dir"), values.Text("roles"); got != dir || roles != "queue" {
		t.Errorf("got the state folder %s and the roles %s", got, roles)
	}
}
