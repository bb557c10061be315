package gpus

import (
	"log/slog"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

// TestWhatWorkflowsReachIsSaid: whoever runs a machine reads what is not separated
// there, and what to do about it.
func TestWhatWorkflowsReachIsSaid(t *testing.T) {
	dir := t.TempDir()
	models := filepath.Join(dir, "models")
	if err := os.Mkdir(models, 0o755); err != nil {
		t.Fatal(err)
	}
	cfg := config.Config{StateDir: filepath.Join(dir, "state"), ComfyUIDir: dir, ModelDirs: []string{models}, Logger: slog.New(slog.DiscardHandler)}
	said := func(name string, workers int) string {
		t.Helper()
		users, err := sandbox.FindUsers(name)
		if err != nil {
			t.Skip(err)
		}
		f := &Fleet{cfg: &cfg, users: &users, all: make([]*worker, workers)}
		f.findWritableFolders()
		var out strings.Builder
		for _, w := range f.exposed() {
			p, _ := w.Problem("g", nil, time.Now())
			out.WriteString(p.What + " -> " + p.Cure + "\n")
		}
		return out.String()
	}
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	if got := said(me.Username, 2); !strings.Contains(got, "the agent's own user: "+me.Username) || !strings.Contains(got, "comfyume-agent unit") {
		t.Errorf("as the agent's own user: %s", got)
	}
	if os.Geteuid() != 0 {
		return
	}
	if got := said("", 2) + said("nobody", 1); got != "" {
		t.Errorf("all is apart, and it says %s", got)
	}
	if got := said("nobody", 2); !strings.Contains(got, "all run as one user: nobody") || !strings.Contains(got, "Remove --comfyui-user") {
		t.Errorf("with one user for two: %s", got)
	}
	if err := os.Chmod(models, 0o777); err != nil { //nolint:gosec // that is the fault
		t.Fatal(err)
	}
	if got := said("", 1); !strings.Contains(got, "can write to these folders: "+models+" ") || !strings.Contains(got, "chmod -R go-w") {
		t.Errorf("with models that everybody may write to: %s", got)
	}
}
