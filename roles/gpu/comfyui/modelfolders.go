package comfyui

import (
	_ "embed" // for the Python files
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

//go:embed modelfolders.py
var modelFoldersSource []byte

//go:embed copyonwrite.py
var copyOnWriteSource []byte

// modelFoldersNode is a folder, because ComfyUI runs only a folder's startup script.
const modelFoldersNode = "comfyume_model_folders"

// installModelFoldersNode adds the custom node through which node packs' loaders find a user's own models,
// and which protects the shared ones.
func (p *Process) installModelFoldersNode(l *layout) error {
	dir := filepath.Join(p.host.HookDir(), modelFoldersNode)
	err := errors.Join(os.MkdirAll(dir, 0o755), os.Chmod(dir, 0o755))
	for name, source := range map[string][]byte{"__init__.py": modelFoldersSource, "prestartup_script.py": copyOnWriteSource} {
		file := filepath.Join(dir, name)
		err = errors.Join(err, os.WriteFile(file, source, 0o600), os.Chmod(file, 0o644))
	}
	if err != nil {
		return fmt.Errorf("could not set up participants' model folders: %w", err)
	}
	l.nodes = append(l.nodes, modelFoldersNode)
	return nil
}
