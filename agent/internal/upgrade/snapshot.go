package upgrade

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/ahelme/comfyume/agent/internal/systemd"
	"github.com/ahelme/comfyume/agent/internal/trial"
)

// inSnapshot reports whether a path in the state folder belongs in a snapshot. Media files are
// large and never rewritten, and the rest are caches or describe the running process.
func inSnapshot(name string) bool {
	return !slices.Contains([]string{"blobs", "uploads", "frontend", "agents", "sketch", "drill", "lost+found", "raft/ballast", "lock", "site", trial.File}, name)
}

// walkSnapshot visits the folders and regular files that belong in a snapshot. It follows no link
// out of the state folder, which belongs to a less privileged user.
func walkSnapshot(stateDir string, visit func(root *os.Root, name string, info fs.FileInfo) error) (err error) {
	root, err := os.OpenRoot(stateDir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, root.Close()) }()
	return fs.WalkDir(root.FS(), ".", func(name string, d fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = d.Info()
		}
		switch {
		case errors.Is(err, fs.ErrNotExist): // A running agent removed it.
			return nil
		case err != nil:
			return err
		case inSnapshot(name) && (d.IsDir() || d.Type().IsRegular()):
			return visit(root, name, info)
		case d.IsDir():
			return fs.SkipDir
		}
		return nil
	})
}

func snapshotSize(stateDir string) (bytes int64, err error) {
	err = walkSnapshot(stateDir, func(_ *os.Root, _ string, info fs.FileInfo) error {
		bytes += info.Size()
		return nil
	})
	return bytes, err
}

// copyState copies a stopped agent's data, with its owners and permissions.
func copyState(stateDir, to string) error {
	var folders []string
	err := walkSnapshot(stateDir, func(root *os.Root, name string, info fs.FileInfo) (err error) {
		target := filepath.Join(to, name)
		if info.IsDir() {
			folders = append(folders, target)
			err = os.Mkdir(target, info.Mode().Perm())
		} else {
			err = copyOut(root, name, target, info.Mode().Perm())
		}
		if owner, ok := info.Sys().(*syscall.Stat_t); ok && err == nil && os.Geteuid() == 0 {
			err = os.Lchown(target, int(owner.Uid), int(owner.Gid))
		}
		return err
	})
	for _, dir := range folders {
		err = errors.Join(err, syncFolder(dir))
	}
	return err
}

func copyOut(root *os.Root, name, target string, mode fs.FileMode) error {
	from, err := root.Open(name)
	if err != nil {
		return err
	}
	to, err := os.OpenFile(target, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return errors.Join(err, from.Close())
	}
	_, err = io.Copy(to, from)
	return errors.Join(err, to.Sync(), to.Close(), from.Close())
}

// saveSnapshot replaces the previous binary, unit and data with the installed ones.
func (u *upgrader) saveSnapshot() error {
	// The journal goes first, because the old one describes the files that are about to be replaced.
	if err := errors.Join(os.MkdirAll(u.workDir(), 0o700), u.saveJournal()); err != nil {
		return err
	}
	if err := errors.Join(os.RemoveAll(u.previous()), os.Mkdir(u.previous(), 0o700)); err != nil {
		return err
	}
	if err := copyState(u.stateDir, u.previous("state")); err != nil {
		return err
	}
	_, errBinary := systemd.CopyFile(u.unit.Binary, u.previous(binaryName), 0o755)
	_, errUnit := systemd.WriteFile(u.previous(systemd.Name), []byte(u.unit.Text), 0o644)
	return errors.Join(errBinary, errUnit, syncFolder(u.workDir()), syncFolder(filepath.Dir(u.workDir())))
}
