package gpus

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

func TestLandlockIsUsedWhereAvailableUnlessTurnedOff(t *testing.T) {
	available := sandbox.CheckLandlock() == nil
	for _, on := range []bool{true, false} {
		f := &Fleet{cfg: &config.Config{ComfyUILandlock: on}}
		if got := f.workspaces().Landlock; got != (on && available) {
			t.Errorf("setting %v, available %v: Landlock is %v", on, available, got)
		}
	}
}

func TestWarningsAllowForLandlock(t *testing.T) {
	models := t.TempDir()
	if err := os.Chmod(models, 0o777); err != nil { //nolint:gosec // The warning is about this mode.
		t.Fatal(err)
	}
	warnings := func(users sandbox.Users) (text string) {
		f := &Fleet{cfg: &config.Config{ComfyUILandlock: true, ModelDirs: []string{models}}, users: &users}
		f.findWritableFolders()
		for _, w := range f.exposed() {
			p, _ := w.Problem("gpu", nil, time.Now())
			text += p.What
		}
		return text
	}
	landlock := sandbox.CheckLandlock() == nil
	if got := warnings(sandbox.Users{Each: true}); strings.Contains(got, "can write to these folders") == landlock {
		t.Errorf("a writable models folder, with Landlock %v: %q", landlock, got)
	}
	if got := warnings(sandbox.Users{}); !strings.Contains(got, "stop the agent") || strings.Contains(got, "change models") == landlock {
		t.Errorf("as the agent's user, with Landlock %v: %q", landlock, got)
	}
}
