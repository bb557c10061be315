package transfer

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"syscall"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/roles/gpu/names"
)

// InputDir is the input folder of a ComfyUI on this machine. Workflows can change the folder and
// everything in it, but not its parent, so all paths are resolved inside the parent.
type InputDir string

func (d InputDir) withParent(do func(parent *os.Root, folder string) error) error {
	parent, err := os.OpenRoot(filepath.Dir(string(d)))
	if err != nil {
		return err
	}
	return errors.Join(do(parent, filepath.Base(string(d))), parent.Close())
}

// checkSpace returns an error if a file of that size would fill the folder's disk, which may also
// hold the workshop's data. If the free space is unknown, the write decides.
func (d InputDir) checkSpace(size int64) error {
	const reserve = 512 << 20
	if free, _, err := blob.Space(string(d)); err == nil && free-reserve < size {
		return cluster.Errorf(cluster.NoSpace, "ComfyUI's input folder has %d MB free, which is not enough for a %d MB file plus a safety margin", free/1e6, size/1e6)
	}
	return nil
}

// errNoPlaceholder means that a file cannot be written directly and has to be uploaded.
var errNoPlaceholder = errors.New("the file cannot be written directly to ComfyUI's input folder")

// fill writes content into an empty file that ComfyUI has created, so that the file and its
// folders belong to ComfyUI's user. After a failure the file is empty again.
func (d InputDir) fill(name string, content io.Reader) error {
	var file *os.File
	err := d.withParent(func(parent *os.Root, folder string) (err error) {
		file, err = openPlaceholder(parent, path.Join(folder, name))
		return err
	})
	if file == nil {
		return fmt.Errorf("%w: %w", errNoPlaceholder, err)
	}
	if _, err = io.CopyBuffer(struct{ io.Writer }{file}, content, make([]byte, 1<<20)); err != nil {
		err = errors.Join(err, file.Truncate(0))
	}
	return errors.Join(err, file.Close())
}

// openPlaceholder refuses pipes, devices, hard links and files that have content.
func openPlaceholder(parent *os.Root, name string) (*os.File, error) {
	file, err := parent.OpenFile(name, os.O_WRONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); !ok || stat.Nlink != 1 || !info.Mode().IsRegular() || info.Size() != 0 {
		return nil, errors.Join(errors.New("not an empty regular file"), file.Close())
	}
	return file, nil
}

func (d InputDir) remove(name string) error {
	err := d.withParent(func(parent *os.Root, folder string) error { return parent.Remove(path.Join(folder, name)) })
	return ignoreNotExist(err)
}

// RemoveStaged deletes the job inputs that an earlier run of the agent left behind. Jobs upload
// their inputs again after a restart, so nothing reads them.
func (d InputDir) RemoveStaged() error {
	err := d.withParent(func(parent *os.Root, folder string) error {
		staged, err := fs.Glob(directories{parent}, path.Join(folder, names.InputFolders))
		for _, name := range staged {
			err = errors.Join(err, parent.RemoveAll(name))
		}
		return err
	})
	return ignoreNotExist(err)
}

// directories is a file system that opens only directories. Opening a named pipe that a workflow
// has left behind would block forever.
type directories struct{ root *os.Root }

func (d directories) Open(name string) (fs.File, error) {
	return d.root.OpenFile(name, os.O_RDONLY|syscall.O_DIRECTORY, 0)
}
