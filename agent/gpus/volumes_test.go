package gpus

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/gpus/internal/volume"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gpu"
	"github.com/ahelme/comfyume/roles/gpu/install"
	"github.com/ahelme/comfyume/roles/library"
)

// stalledFleet has one idle worker and a volume that blocks until resume is closed.
func stalledFleet(t *testing.T) (f *Fleet, stack *life.Stack, resume chan struct{}) {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	driver, err := gpu.New(gpu.Config{ID: "g/0", URL: "http://127.0.0.1:1", Queue: wary{}, Blobs: struct{ blob.Store }{}})
	if err != nil {
		t.Fatal(err)
	}
	resume = make(chan struct{})
	f = &Fleet{cfg: &config.Config{Share: "/mnt/share"}, log: log, all: []*worker{{id: "g/0", gpu: driver}}}
	f.volumes = volume.New(f.volumeFolders(), func(string) error { <-resume; return nil })
	stack = life.NewStack(log)
	stack.Run("monitor", f.volumes.Run)
	stack.Run("pause", f.pauseWhileStalled)
	return f, stack, resume
}

func TestStalledVolumeIsReportedAndPausesJobsUntilItRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, stack, resume := stalledFleet(t)
		time.Sleep(volume.StallAfter + 2*time.Second)
		problems := (&reports.Report{Wrong: f.Wrong()}).Say(nil, time.Now())
		if len(problems) != 1 {
			t.Fatalf("got %+v, want one problem", problems)
		}
		p := problems[0]
		if p.Level != status.Fail || !strings.Contains(p.What, "shared volume is not responding") || !strings.Contains(p.What, "/mnt/share") || p.Cure == "" {
			t.Errorf("the instructor reads %+v", p)
		}
		if row := f.Rows()[0]; row.State != string(gpu.Cordoned) || row.Detail != stalledReason || f.all[0].gpu.CordonedFor() == "" {
			t.Errorf("the GPU still takes jobs: %+v", row)
		}

		close(resume)
		time.Sleep(2 * time.Second)
		if wrong, why := f.Wrong(), f.all[0].gpu.CordonedFor(); len(wrong) != 0 || why != "" {
			t.Errorf("after the stall: %+v, %q", wrong, why)
		}
		if err := stack.Stop(time.Minute); err != nil {
			t.Error(err)
		}
	})
}

func TestStalledVolumeDoesNotHoldUpShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, stack, resume := stalledFleet(t)
		defer close(resume)
		for range 3 {
			stack.Run("blocked", f.abandonIfStalled(func(context.Context) error { <-resume; return nil }))
		}
		began := time.Now()
		if err := stack.Stop(30 * time.Second); err != nil || time.Since(began) > stopWhileStalled+time.Second {
			t.Errorf("stopping took %s: %v", time.Since(began), err)
		}
	})
}

func TestModelsFolderIsCreatedOnlyOnAMountedShare(t *testing.T) {
	f := &Fleet{cfg: &config.Config{Share: filepath.Join(t.TempDir(), "share")}}
	if f.prepareModelsFolder() {
		t.Error("downloads begin before the share is mounted")
	}
	if err := os.Mkdir(f.cfg.Share, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(f.cfg.Share, install.Marker), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	ready := f.prepareModelsFolder()
	if _, err := os.Stat(f.cfg.UsualModels()); !ready || err != nil {
		t.Errorf("after the mount: ready %v, %v", ready, err)
	}
}

func TestLocalModelsFolderTakesDownloadsAndIsReported(t *testing.T) {
	dir := t.TempDir()
	cfg := &config.Config{StateDir: dir, Share: filepath.Join(dir, "share"), LocalModels: filepath.Join(dir, "local")}
	cfg.ModelDirs = []string{cfg.UsualModels()}
	f := &Fleet{cfg: cfg}
	err := f.openLibrary(func(c library.Config) *library.Library {
		if len(c.Into) != 2 || c.Into[0] != cfg.LocalModels || !slices.Equal(c.Dirs, cfg.PossibleModelDirs()) {
			t.Errorf("downloads go into %q, and models are read from %q", c.Into, c.Dirs)
		}
		return nil
	})
	if err != nil || f.localModelsProblems() != nil {
		t.Fatalf("without a local folder: %v, %v", f.localModelsProblems(), err)
	}
	if err := os.Mkdir(cfg.LocalModels, 0o755); err != nil {
		t.Fatal(err)
	}
	p, _ := f.localModelsProblems()[0].Problem("gpu", nil, time.Now())
	if p.Level != status.Warn || !strings.Contains(p.What, cfg.LocalModels) || !strings.Contains(p.Cure, "no_root_squash") {
		t.Errorf("the warning is %+v", p)
	}
}
