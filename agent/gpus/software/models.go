package software

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

var errUnwritableShare = errors.New("the shared volume is mounted, but it is read-only or exported with root_squash")

// CreateModelsFolder creates the default models folder, or cfg.LocalModels if the share does not
// allow that. It returns those of the two that exist. Call it only once the share is mounted.
func CreateModelsFolder(cfg *config.Config) ([]string, error) {
	usual := cfg.UsualModels()
	switch err := os.MkdirAll(usual, 0o755); {
	case err == nil:
		if cfg.UsesLocalModels() && !removeIfEmpty(cfg.LocalModels) {
			return cfg.PossibleModelDirs(), nil
		}
		return []string{usual}, nil
	case cfg.Share == "" || !install.Unwritable(err):
		return nil, err
	case cfg.LocalModels == "":
		return nil, fmt.Errorf("%w: %w", errUnwritableShare, err)
	}
	if err := os.MkdirAll(cfg.LocalModels, 0o755); err != nil {
		return nil, err
	}
	return []string{cfg.LocalModels}, os.Chmod(cfg.LocalModels, 0o755) // whatever the umask: ComfyUI is another user
}

// removeIfEmpty removes a tree of folders that holds no files, and reports whether it is gone.
func removeIfEmpty(dir string) bool {
	entries, _ := os.ReadDir(dir) // Remove then fails too
	for _, e := range entries {
		if !e.IsDir() || !removeIfEmpty(filepath.Join(dir, e.Name())) {
			return false
		}
	}
	return os.Remove(dir) == nil
}

// chooseModelDirs settles which folders ComfyUI is given. It does not start unless they all exist.
func (k *Keeper) chooseModelDirs() error {
	if !slices.Contains(k.cfg.PossibleModelDirs(), k.cfg.UsualModels()) {
		return nil
	}
	dirs, err := CreateModelsFolder(k.cfg)
	if err != nil || k.cfg.LocalModels == "" {
		return err
	}
	if k.cfg.ModelDirs = dirs; k.cfg.UsesLocalModels() {
		k.log.Warn("storing models on the local disk because the models folder could not be created on the shared volume", "folder", k.cfg.LocalModels)
	}
	return nil
}
