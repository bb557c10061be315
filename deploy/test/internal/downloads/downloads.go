// Package downloads caches pinned third-party packages, so that tests need a registry only the
// first time they run on a machine.
package downloads

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// Cached returns a folder in the user's cache, and calls fill if it does not exist yet. key must
// name everything that decides the content. A failed or interrupted fill is never returned.
func Cached(key string, fill func(dir string) error) (dir string, err error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	root := filepath.Join(cache, "comfyume", "downloads")
	dir = filepath.Join(root, fmt.Sprintf("%.8x", sha256.Sum256([]byte(key))))
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	if err := os.MkdirAll(root, 0o755); err != nil {
		return "", err
	}
	partial, err := os.MkdirTemp(root, "partial-")
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(partial)) }()
	if err := fill(partial); err != nil {
		return "", err
	}
	if err := os.Rename(partial, dir); err != nil && !os.IsExist(err) { // Another test may have finished first.
		return "", err
	}
	return dir, nil
}
