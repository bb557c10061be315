package folder

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// Format is the version of the state folder's layout, and of every file in it that has no version
// of its own. Raise it when an older build would misread any of them.
const Format = 1

// formatFile holds the number as text. A folder without it has format 1.
const formatFile = "format"

// NewerFormat is the error for stored data that a newer build wrote.
func NewerFormat(what string, found, supported uint64) error {
	return cluster.Errorf(cluster.Invalid, "%s was written by a newer version of ComfyuME (format %d; this version supports up to format %d), so nothing was changed. Install that version or a newer one", what, found, supported)
}

// CheckFormat refuses a state folder with a newer format. It changes nothing.
func CheckFormat(dir string) error {
	path := filepath.Join(dir, formatFile)
	raw, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("could not read the state folder's format: %w", err)
	}
	found, err := strconv.ParseUint(strings.TrimSpace(string(raw)), 10, 64)
	if err != nil {
		return cluster.Errorf(cluster.Invalid, "%s is corrupt: it should contain the state folder's format number. Delete the file unless a newer version of ComfyuME has used this folder", path)
	}
	if found > Format {
		return NewerFormat("the state folder "+dir, found, Format)
	}
	return nil
}

// RecordFormat writes the format into a state folder that has none yet.
func RecordFormat(dir string) error {
	path := filepath.Join(dir, formatFile)
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return Write(path, fmt.Appendln(nil, Format))
}
