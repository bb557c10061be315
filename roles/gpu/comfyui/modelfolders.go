package comfyui

import (
	_ "embed" // for modelfolders.py
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

//go:embed modelfolders.py
var modelFoldersSource []byte

const modelFoldersNode = "comfyume_model_folders.py"

// installModelFoldersNode adds the custom node through which node packs' loaders find a user's own models.
func (p *Process) installModelFoldersNode(l *layout) error {
	file := filepath.Join(p.host.HookDir(), modelFoldersNode)
	if err := errors.Join(os.WriteFile(file, modelFoldersSource, 0o600), os.Chmod(file, 0o644)); err != nil {
		return fmt.Errorf("could not set up participants' model folders: %w", err)
	}
	l.nodes = append(l.nodes, modelFoldersNode)
	return nil
}
