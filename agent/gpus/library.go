package gpus

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu"
	"github.com/ahelme/comfyume/roles/gpu/names"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
	"github.com/ahelme/comfyume/roles/library"
)

// openLibrary leaves f.library nil if no folder of models is known.
func (f *Fleet) openLibrary(open func(library.Config) *library.Library) error {
	cfg := library.Config{Dirs: f.cfg.PossibleModelDirs(), Into: f.cfg.ModelDirs, Memory: filepath.Join(f.cfg.StateDir, "model-digests.json"), Rendering: f.HasJob, Changed: f.relist}
	if f.cfg.LocalModels != "" { // It takes downloads only if it exists. ComfyUI may then not know the share's folder.
		cfg.Into = []string{f.cfg.LocalModels, f.cfg.UsualModels()}
	}
	if f.cfg.Share != "" && slices.Contains(cfg.Dirs, f.cfg.UsualModels()) {
		cfg.Volume = f.cfg.UsualModels()
	}
	if f.cfg.ComfyUIDir != "" {
		cfg.Dirs = slices.Concat([]string{filepath.Join(f.cfg.ComfyUIDir, "models")}, cfg.Dirs) // ComfyUI looks there first
	}
	if len(cfg.Dirs) == 0 {
		return nil
	}
	if len(cfg.Into) == 0 {
		cfg.Into = cfg.Dirs
	}
	if cfg.Own = cfg.Into; f.cfg.Starts() && len(f.cfg.ComfyUIURLs) == 0 {
		// On a share nobody would delete them when this machine has gone.
		own := filepath.Join(f.rooms(), "models")
		if os.MkdirAll(own, 0o755) == nil && os.Chmod(own, 0o700) == nil { // Jobs get links to them. Else starting ComfyUI says what is wrong there
			f.own = []string{own}
			cfg.Own, cfg.Dirs = f.own, slices.Concat(cfg.Dirs, f.own)
		}
	}
	key, err := node.KeptKey(f.cfg.StateDir, roomsFile)
	if err != nil {
		return err
	}
	cfg.Unavailable = func() bool { return f.awaitingMount.Load() || f.stalled() }
	cfg.VolumeBusy = func() bool { return f.reader != nil && f.reader.VolumeBusy() }
	// An attached ComfyUI's user is unknown. An error here is reported when ComfyUI is started.
	if users, err := sandbox.FindUsers(f.cfg.ComfyUIUser); err == nil && f.cfg.Starts() && len(f.cfg.ComfyUIURLs) == 0 {
		cfg.CheckRead = users.CheckRead
	}
	cfg.Rooms = names.NewRooms(key, "").WithArchives(f.timesArchived)
	f.library = open(cfg)
	return nil
}

func (f *Fleet) relist(ctx context.Context, stale bool) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	for _, w := range f.everyone() {
		if stale {
			_ = w.gpu.Free(ctx) // a ComfyUI that does not run has nothing loaded
		}
		w.gpu.Relist()
	}
}

// wary is a queue that is never asked for jobs of a damaged model, which ComfyUI lists as any other.
type wary struct {
	gpu.Queue
	library *library.Library
}

// Claim marks those.
func (q wary) Claim(ctx context.Context, c jobs.Claim) (jobs.Assignment, error) {
	c.Models = maps.Clone(c.Models)
	for _, name := range q.library.Unfit() {
		if c.Models[name] {
			c.Models[name] = false
		}
	}
	return q.Queue.Claim(ctx, c)
}
