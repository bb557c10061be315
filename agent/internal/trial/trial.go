// Package trial marks a state folder whose upgrade can still be rolled back. While the mark is
// there, the agent advertises the workshop's current data format instead of its own, so no leader
// raises the format and the previous version can read everything that is saved meanwhile.
package trial

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster/folder"
)

// File is the mark in the state folder. It holds the data format, or 0 on a GPU-only machine.
const File = "upgrade-trial"

// Begin holds the data format at level until End.
func Begin(stateDir string, level uint32) error {
	return folder.Write(filepath.Join(stateDir, File), fmt.Appendln(nil, level))
}

// End removes the mark, if there is one. A running agent notices by itself.
func End(stateDir string) error {
	if err := os.Remove(filepath.Join(stateDir, File)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Active reports whether the folder is marked.
func Active(stateDir string) bool {
	_, err := os.Stat(filepath.Join(stateDir, File))
	return err == nil
}

// Limit returns the data format to advertise for a build that supports up to level.
func Limit(stateDir string, level uint32) uint32 {
	raw, err := os.ReadFile(filepath.Join(stateDir, File))
	if errors.Is(err, fs.ErrNotExist) {
		return level
	}
	held, err := strconv.ParseUint(strings.TrimSpace(string(raw)), 10, 32)
	switch {
	case err != nil:
		return 1 // Raising the format can't be undone, so an unreadable mark holds it too.
	case held == 0:
		return level
	}
	return min(level, uint32(held))
}
