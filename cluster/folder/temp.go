package folder

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// Earlier releases don't lock their temporary folders, and don't use this suffix.
const tempPrefix, tempSuffix = "comfyume-", ".work"

// Temp creates a temporary folder in parent, or in the system's temporary folder if parent is "". The
// folder is locked until remove is called or the process ends, which keeps RemoveAbandoned from it.
func Temp(parent, purpose string) (path string, remove func() error, err error) {
	for {
		if path, err = os.MkdirTemp(parent, tempPrefix+purpose+"-*"+tempSuffix); err != nil {
			return "", nil, err
		}
		lock, err := lockDir(path, syscall.LOCK_SH)
		switch {
		case errors.Is(err, fs.ErrNotExist): // Another agent removed it before it was locked.
		case err != nil: // This file system can't lock folders, so RemoveAbandoned skips them.
			return path, func() error { return os.RemoveAll(path) }, nil
		default:
			return path, func() error {
				defer func() { _ = lock.Close() }() // Nothing was written.
				return os.RemoveAll(path)
			}, nil
		}
	}
}

// RemoveAbandoned removes the folders that Temp created in parent for processes that have since ended.
func RemoveAbandoned(parent string) error {
	entries, _ := os.ReadDir(parent) // A missing or unlistable folder has nothing that could be removed.
	var failures []error
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), tempPrefix) || !strings.HasSuffix(e.Name(), tempSuffix) {
			continue
		}
		path := filepath.Join(parent, e.Name())
		if lock, err := lockDir(path, syscall.LOCK_EX|syscall.LOCK_NB); err == nil { // Otherwise it is in use, or another user's.
			failures = append(failures, os.RemoveAll(path), lock.Close())
		}
	}
	return errors.Join(failures...)
}

// lockDir locks a folder without following a link. It fails if the folder was removed meanwhile.
func lockDir(path string, how int) (*os.File, error) {
	dir, err := os.OpenFile(path, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	if err = syscall.Flock(int(dir.Fd()), how); err == nil {
		_, err = os.Lstat(path)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", path, err), dir.Close())
	}
	return dir, nil
}
