package gpus

import (
	"context"
	"os"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/gpus/internal/volume"
	"github.com/ahelme/comfyume/agent/gpus/software"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

// Any of the folders below may be on a network volume. Status reports, health checks and the hooks
// must never touch them, and nothing that does may hold Fleet.mu.
func (f *Fleet) volumeFolders() []string {
	dirs := slices.Concat([]string{f.cfg.Share}, f.cfg.ModelDirs, []string{f.cfg.ComfyUIDir})
	return slices.DeleteFunc(dirs, func(dir string) bool { return dir == "" })
}

const (
	stalledKey    = "shared volume"
	stalledReason = "The shared volume is not responding. Jobs will resume when it does."

	// blockedAfter is how long a started job may be silent and idle during a stall before it is requeued.
	blockedAfter = 15 * time.Second
	// stopWhileStalled is how long stopping waits, in all, for work that may be blocked on a volume.
	// It leaves time to requeue the running jobs.
	stopWhileStalled = 6 * time.Second
)

func (f *Fleet) stalled() bool {
	dir, _ := f.volumes.Unresponsive(volume.StallAfter)
	return dir != ""
}

func (f *Fleet) stallProblems() []reports.Wrong {
	dir, since := f.volumes.Unresponsive(volume.StallAfter)
	if dir == "" {
		return nil
	}
	return []reports.Wrong{{Kind: reports.WrongStalledVolume, Text: dir, Since: since.UnixMilli()}}
}

// pauseWhileStalled takes the workers out of service during a stall, and requeues the jobs that it
// blocks. Jobs that have loaded their models continue.
func (f *Fleet) pauseWhileStalled(ctx context.Context) error {
	was := false
	for software.Rest(ctx, time.Second) {
		dir, _ := f.volumes.Unresponsive(volume.StallAfter)
		stalled := dir != ""
		switch {
		case stalled && !was:
			f.log.Warn("the shared volume is not responding; pausing new jobs and downloads", "folder", dir)
		case was && !stalled:
			f.log.Info("the shared volume is responding again; resuming")
		}
		was = stalled
		for _, w := range f.everyone() {
			if stalled {
				w.gpu.Cordon(stalledKey, stalledReason)
				w.gpu.RequeueBlocked(ctx, blockedAfter, jobs.Because(jobs.WhyVolumeStalled))
			} else if w.gpu.CordonedBy(stalledKey) != "" {
				w.gpu.Relist()
				w.gpu.Uncordon(stalledKey)
			}
		}
	}
	return nil
}

// abandonIfStalled wraps a component that uses the volumes, so that it cannot hold up a shutdown.
// ComfyUI's guard kills it when the agent exits.
func (f *Fleet) abandonIfStalled(run func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		done := make(chan error, 1)
		go func() { done <- run(ctx) }()
		select {
		case err := <-done:
			return err
		case <-ctx.Done():
		}
		f.stopOnce.Do(func() { f.stopBegan = time.Now() })
		for {
			select {
			case err := <-done:
				return err
			case <-time.After(glance):
			}
			if dir, _ := f.volumes.Unresponsive(stopWhileStalled / 2); dir != "" && time.Since(f.stopBegan) >= stopWhileStalled {
				f.log.Warn("stopping without waiting for the shared volume, which is not responding", "folder", dir)
				return nil
			}
		}
	}
}

// inspectFolders keeps what is known about the folders up to date, for readers that must not block.
func (f *Fleet) inspectFolders(ctx context.Context) error {
	for again := true; again; again = software.Rest(ctx, time.Second) {
		if f.awaitingMount.Load() && f.prepareModelsFolder() {
			f.awaitingMount.Store(false)
		}
		f.findWritableFolders()
	}
	return nil
}

// prepareModelsFolder creates the default models folder once its volume is mounted, and reports
// whether downloads can begin. If the folder cannot be created, setup and the downloads say so.
func (f *Fleet) prepareModelsFolder() bool {
	if _, err := os.Stat(f.cfg.UsualModels()); err != nil && f.cfg.Share != "" {
		if _, err := install.Mounted(f.cfg.Share); err != nil {
			return false
		}
	}
	_, _ = software.CreateModelsFolder(f.cfg)
	return true
}

func (f *Fleet) localModelsProblems() []reports.Wrong {
	if !f.cfg.UsesLocalModels() {
		return nil
	}
	return []reports.Wrong{{Kind: reports.WrongLocalModels, Text: f.cfg.LocalModels}}
}
