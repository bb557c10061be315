package gpus

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/life"
)

func TestSketchesGetTheirOwnWorkspacesInAnEarlierReleasesFolder(t *testing.T) {
	cfg := &config.Config{StateDir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}
	leftover := filepath.Join(cfg.StateDir, "sketch/output/gw-files/room/out/take_00001_.png")
	if err := errors.Join(os.MkdirAll(filepath.Dir(leftover), 0o700), os.WriteFile(leftover, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	stack := life.NewStack(cfg.Logger)
	t.Cleanup(func() {
		if err := stack.Stop(time.Minute); err != nil {
			t.Error(err)
		}
	})
	started, err := startSketches(cfg, stack, []string{config.SketchURL, "http://127.0.0.1:8188", config.SketchURL})
	if err != nil || len(started) != 2 || started[1] != nil {
		t.Fatalf("started %v, %v", started, err)
	}
	for i, s := range started {
		if err := s.Workspaces().Ready(t.Context()); err != nil {
			t.Errorf("sketch %d failed its self-check: %v", i, err)
		}
	}
	if dir := started[0].Workspaces().JobDir(); dir == started[2].Workspaces().JobDir() {
		t.Errorf("both work in %s", dir)
	}
	if _, err := os.Stat(leftover); !os.IsNotExist(err) {
		t.Errorf("an earlier release's copy of a result remains: %v", err)
	}
}
