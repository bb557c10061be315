package software

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

// mediaJournal is like Journal, for ffmpeg and libGL, which the script installs alongside ComfyUI.
// Scripts of earlier releases install them first, and don't write it.
const mediaJournal = "prepare-media.log"

// mediaPackages reports whether the script is done with those, and the output of a failed attempt.
func mediaPackages(stateDir string) (done bool, err error) {
	raw, err := os.ReadFile(filepath.Join(stateDir, mediaJournal))
	if err != nil {
		return true, nil
	}
	if output, failed := strings.CutSuffix(string(raw), "== failed\n"); failed {
		return false, errors.New(output)
	}
	return strings.HasSuffix(string(raw), "== done\n"), nil
}

// AwaitMediaPackages waits while the setup script is installing ffmpeg and libGL. It returns an error
// if an attempt fails or ctx ends.
func AwaitMediaPackages(ctx context.Context, stateDir string) error {
	for {
		if done, err := mediaPackages(stateDir); done || err != nil {
			return err
		}
		if !Rest(ctx, time.Second) {
			return ctx.Err()
		}
	}
}

// awaitPackDependencies waits before node packs are loaded, because they look for ffmpeg and libGL
// only once, when they are imported.
func (k *Keeper) awaitPackDependencies(ctx context.Context, tell install.Tell) error {
	if done, _ := mediaPackages(k.cfg.StateDir); done { // The error is returned below.
		return nil
	}
	tell(operations.Packages)
	return AwaitMediaPackages(ctx, k.cfg.StateDir)
}
