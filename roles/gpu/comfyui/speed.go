package comfyui

import (
	_ "embed" // for speed.py
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

//go:embed speed.py
var speedSource []byte

const speedNode = "comfyume_speed.py"

// installSpeedPatches adds the custom node that shortens the saving of videos.
func (p *Process) installSpeedPatches(l *layout) error {
	file := filepath.Join(p.host.HookDir(), speedNode)
	if err := errors.Join(os.WriteFile(file, speedSource, 0o600), os.Chmod(file, 0o644)); err != nil {
		return fmt.Errorf("could not set up the speed patches: %w", err)
	}
	l.nodes = append(l.nodes, speedNode)
	// With huge pages, PyTorch spends far less time on page faults while it blends and saves a clip.
	l.env = append(l.env, "THP_MEM_ALLOC_ENABLE=1")
	return nil
}
