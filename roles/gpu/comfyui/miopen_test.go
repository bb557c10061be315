package comfyui

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestMIOpenGetsAWritableFolderThatIsNeverSwapped(t *testing.T) {
	p, err := New(Config{Dir: t.TempDir(), Port: 1, Work: filepath.Join(t.TempDir(), "0"), Workspaces: &Workspaces{}})
	if err != nil {
		t.Fatal(err)
	}
	env, err := p.miopenEnvironment(nil)
	if err != nil || len(env) != 2 {
		t.Fatalf("got %q, %v", env, err)
	}
	for _, setting := range env {
		_, dir, _ := strings.Cut(setting, "=")
		if !exists(dir) || strings.HasPrefix(dir, p.host.Live()) || !slices.Contains(p.access().Write, dir) {
			t.Errorf("%s must exist outside %s and be one of %q", setting, p.host.Live(), p.access().Write)
		}
	}
}
