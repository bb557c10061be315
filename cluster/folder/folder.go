// Package folder writes files into a node's state folder: whole or not at all, for its user
// alone, and still there after a power cut.
package folder

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/ahelme/comfyume/cluster"
)

// LockFile is the file that an agent locks while it uses a folder. It stays when the agent stops.
const LockFile = "lock"

// IsFull reports whether err was caused by a full disk or an exhausted disk quota.
func IsFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// Open makes the state folder ours, 0700, and proves that it can be
// written to: better one sentence now than a failed upload in class. A full disk is
// accepted if an agent has used the folder before, so that people can sign in and free space.
func Open(dir string) error {
	cure := func(err error) error {
		if _, unused := os.Stat(filepath.Join(dir, LockFile)); IsFull(err) && unused == nil {
			return nil
		}
		reason := "cannot be used: fix the underlying error"
		switch {
		case errors.Is(err, fs.ErrPermission):
			reason = "is not writable: give this user write access (chown)"
		case errors.Is(err, syscall.EROFS):
			reason = "is on a read-only disk: reboot the machine so that it checks and remounts the disk"
		case IsFull(err):
			reason = "is on a full disk: free up space"
		case errors.Is(err, syscall.ENOTDIR), errors.Is(err, fs.ErrExist):
			reason = "cannot be created because a file is in the way: move that file"
		}
		return cluster.Errorf(cluster.Unavailable, "the state folder %s %s, or choose another folder with --state-dir (error: %v)", dir, reason, err)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return cure(err)
	}
	if err := os.Chmod(dir, 0o700); err != nil { //nolint:gosec // a folder needs its x bit
		return cure(err)
	}
	probe, err := os.CreateTemp(dir, ".probe-*")
	if err != nil {
		return cure(err)
	}
	_, err = probe.WriteString("may I write here")
	if err := errors.Join(err, probe.Close(), os.Remove(probe.Name())); err != nil {
		return cure(err)
	}
	return nil
}

// Write makes a file, 0600, or replaces one, that is whole or not there, whatever happens
// meanwhile. On return it is on the disk.
func Write(path string, data []byte) error {
	tmp := path + ".tmp"
	f, err := os.OpenFile(tmp, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return fmt.Errorf("could not write %s: %w", filepath.Base(path), err)
	}
	_, err = f.Write(data)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		_ = os.Remove(tmp) // the next Write replaces it otherwise
		return fmt.Errorf("could not write %s: %w", filepath.Base(path), err)
	}
	if err := os.Rename(tmp, path); err != nil {
		return fmt.Errorf("could not write %s: %w", filepath.Base(path), err)
	}
	d, err := os.Open(filepath.Dir(path))
	if err != nil {
		return fmt.Errorf("could not sync the parent folder of %s: %w", filepath.Base(path), err)
	}
	return errors.Join(d.Sync(), d.Close())
}
