package workspace

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"syscall"
	"time"
)

// owner is the OS user who receives the files that ComfyUI may change.
type owner struct{ uid, gid int }

func agentOwner() owner { return owner{os.Geteuid(), os.Getegid()} }

// tree creates files below one folder on behalf of an owner. It sets modes and times before the
// owner, because the agent may lack the capability to set them afterwards.
type tree struct {
	*os.Root
	owner owner
}

// createTree creates a folder, whose parent must exist.
func createTree(dir string, o owner) (tree, error) {
	if err := makeDir(dir, 0o755); err != nil {
		return tree{}, err
	}
	t, err := openTree(dir, o)
	if err != nil {
		return tree{}, err
	}
	if err := t.giveAway("."); err != nil {
		return tree{}, errors.Join(err, t.Close())
	}
	return t, nil
}

func openTree(dir string, o owner) (tree, error) {
	root, err := os.OpenRoot(dir)
	return tree{root, o}, err
}

// makeDir creates a folder of the agent's with exactly this mode, whatever the umask.
func makeDir(dir string, mode fs.FileMode) error {
	if err := os.MkdirAll(dir, mode); err != nil {
		return err
	}
	return os.Chmod(dir, mode)
}

func (t tree) giveAway(name string) error {
	if t.owner == agentOwner() {
		return nil
	}
	return t.Lchown(name, t.owner.uid, t.owner.gid)
}

// mkdirAll creates a folder and its parents.
func (t tree) mkdirAll(name string) error {
	if name == "." {
		return nil
	}
	err := t.Mkdir(name, 0o755)
	if errors.Is(err, fs.ErrNotExist) {
		if err = t.mkdirAll(path.Dir(name)); err == nil {
			err = t.Mkdir(name, 0o755)
		}
	}
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(t.Chmod(name, 0o755), t.giveAway(name))
}

// write creates a file, which must not exist yet.
func (t tree) write(name string, content io.Reader, mode fs.FileMode, modified time.Time) error {
	if err := t.mkdirAll(path.Dir(name)); err != nil {
		return err
	}
	file, err := t.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, content)
	err = errors.Join(err, file.Chmod(mode), file.Close())
	if err == nil {
		err = errors.Join(t.Chtimes(name, modified, modified), t.giveAway(name))
	}
	if err != nil {
		return errors.Join(err, t.Remove(name))
	}
	return nil
}

// copyFile copies a file, keeping its time and whether it is executable.
func (t tree) copyFile(name string, from fs.FS, source string) error {
	file, err := from.Open(source)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // It is only read.
	info, err := file.Stat()
	if err != nil {
		return err
	}
	mode := fs.FileMode(0o644)
	if info.Mode()&0o111 != 0 {
		mode = 0o755
	}
	return t.write(name, file, mode, info.ModTime())
}

func (t tree) symlink(name, target string) error {
	if err := t.mkdirAll(path.Dir(name)); err != nil {
		return err
	}
	if err := t.Symlink(target, name); err != nil {
		return err
	}
	return t.giveAway(name)
}

// mirror makes a writable copy of the folder source at name. Files larger than maxCopy bytes, and
// Git's own data, become links to the read-only original.
func (t tree) mirror(name, source string, maxCopy int64) error {
	root, err := os.OpenRoot(source)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }() // It is only read.
	from := nonBlocking{root}
	return fs.WalkDir(from, ".", func(at string, entry fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist) {
			return nil // ComfyUI could not read it either.
		}
		if err != nil {
			return err
		}
		to, original := path.Join(name, at), filepath.Join(source, at)
		switch {
		case entry.IsDir() && entry.Name() == ".git":
			if err := t.symlink(to, original); err != nil {
				return err
			}
			return fs.SkipDir
		case entry.IsDir():
			return t.mkdirAll(to)
		case entry.Type() == fs.ModeSymlink:
			target, err := root.Readlink(at)
			if err != nil {
				return err
			}
			if !filepath.IsAbs(target) && !filepath.IsLocal(filepath.Join(path.Dir(at), target)) {
				target = filepath.Join(filepath.Dir(original), target)
			}
			return t.symlink(to, target)
		case !entry.Type().IsRegular():
			return nil
		}
		if info, err := root.Lstat(at); err == nil && (info.Size() > maxCopy || t.isSecret(info)) {
			return t.symlink(to, original)
		}
		if err := t.copyFile(to, from, at); !errors.Is(err, fs.ErrPermission) && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	})
}

// isSecret reports whether a copy would let the owner read a file that they may not be meant to.
func (t tree) isSecret(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return t.owner != agentOwner() && info.Mode()&0o004 == 0 && (!ok || int(stat.Uid) != t.owner.uid)
}

// nonBlocking is a file system that does not wait when it opens a named pipe.
type nonBlocking struct{ root *os.Root }

func (n nonBlocking) Open(name string) (fs.File, error) {
	return n.root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
}

// Stat works for a folder that cannot be opened.
func (n nonBlocking) Stat(name string) (fs.FileInfo, error) { return n.root.Stat(name) }

// removeTree removes a folder, even if a job made parts of it read-only or sticky.
func removeTree(dir string) error {
	if os.RemoveAll(dir) == nil {
		return nil
	}
	if parent, err := os.OpenRoot(filepath.Dir(dir)); err == nil {
		// What cannot be unlocked is reported by RemoveAll below.
		_ = fs.WalkDir(nonBlocking{parent}, filepath.Base(dir), func(at string, entry fs.DirEntry, err error) error {
			if err == nil && entry.IsDir() {
				// Without CAP_FOWNER, even root must own a folder to change its mode.
				_ = parent.Lchown(at, os.Geteuid(), -1)
				_ = parent.Chmod(at, 0o700)
			}
			return nil
		})
		_ = parent.Close()
	}
	return os.RemoveAll(dir)
}
