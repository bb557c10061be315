package backup

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
)

// folder is a shelf in a directory: one file an object.
type folder struct {
	path       string
	retryDelay time.Duration
	isTarget   bool // it has a marker file, unlike a folder of restored files
}

var _ shelf = folder{}

// unfinished is how files begin that are still being written.
const unfinished = ".new-"

// spare is what stays free on the volume of a folder of backups, in bytes.
const spare = 64 << 20

func (f folder) at(name string) string { return filepath.Join(f.path, filepath.FromSlash(name)) }

// there refuses a folder that is not mounted or was not made: nobody meant the
// empty place below a mount point.
func (f folder) there() error {
	info, err := os.Stat(f.path)
	if err == nil && !info.IsDir() {
		err = &fs.PathError{Op: "open", Path: f.path, Err: syscall.ENOTDIR}
	}
	if err != nil {
		return cluster.Errorf(cluster.Unavailable, "the folder %s is not available (%v): mount it or create it", f.path, errors.Unwrap(err))
	}
	return nil
}

// checkMounted refuses to write into the empty folder that remains when a target's disk is unmounted.
func (f folder) checkMounted(name string) error {
	if err := f.there(); err != nil || !f.isTarget || name == markerFile || strings.HasPrefix(name, unfinished) {
		return err
	}
	if _, err := os.Stat(f.at(markerFile)); errors.Is(err, fs.ErrNotExist) {
		return cluster.Errorf(cluster.Unavailable, "the folder %s no longer contains the backups: check that its disk is mounted", f.path)
	}
	return nil
}

func (f folder) Create(_ context.Context, name string, data []byte) error {
	if err := f.checkMounted(name); err != nil {
		return err
	}
	file, err := os.OpenFile(f.at(name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return cluster.Errorf(cluster.Conflict, "%s already exists", name)
	}
	if err != nil {
		return f.failed(name, err)
	}
	_, err = file.Write(data)
	if err = errors.Join(err, file.Sync(), file.Close()); err != nil {
		return f.failed(name, err)
	}
	return nil
}

func (f folder) Put(ctx context.Context, name string, from io.ReaderAt, size int64, sum string) error {
	retry := backoff{delay: f.retryDelay}
	for {
		if err := f.put(ctx, name, from, size, sum); !retry.wait(ctx, err) {
			return err
		}
	}
}

// put hashes while it writes, flushes, and gives the file its name then.
func (f folder) put(ctx context.Context, name string, from io.ReaderAt, size int64, sum string) (err error) {
	if err := f.checkMounted(name); err != nil {
		return err
	}
	if free, _, err := blob.Space(f.path); err != nil {
		return fmt.Errorf("could not check free space in %s: %w", f.path, err)
	} else if free-size < spare {
		return cluster.Errorf(cluster.NoSpace, "%s does not have room for another %d MB: free up space, or choose another location", f.path, (size+spare)>>20)
	}
	path := f.at(name)
	if dir := filepath.Dir(path); dir != f.path { // never recreate a folder that has just gone
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return f.failed(name, err)
		}
	}
	tmp, err := os.CreateTemp(filepath.Dir(path), unfinished+"*")
	if err != nil {
		return f.failed(name, err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, ignoreGone(os.Remove(tmp.Name())))
		}
	}()
	digest := sha256.New()
	n, err := io.Copy(io.MultiWriter(tmp, digest), &stoppable{ctx, io.NewSectionReader(from, 0, size)})
	if err == nil && (n != size || hex.EncodeToString(digest.Sum(nil)) != sum) {
		err = cluster.Errorf(cluster.Internal, "%s did not match its checksum and was not stored", name)
	}
	if err == nil {
		err = tmp.Sync()
	}
	if err = errors.Join(err, tmp.Close(), f.checkMounted(name)); err != nil {
		return f.failed(name, err)
	}
	if err = os.Rename(tmp.Name(), path); err != nil {
		return f.failed(name, err)
	}
	return f.flush(filepath.Dir(path))
}

func (f folder) failed(name string, err error) error {
	var known *cluster.Error
	switch {
	case errors.As(err, &known):
		return err
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return cluster.Errorf(cluster.NoSpace, "%s is full: free up space, or choose another location", f.path)
	case f.disconnected(err):
		return &accessError{err: cluster.Errorf(cluster.Unavailable, "the folder %s is not responding (%v)", f.path, err), temporary: true}
	}
	return fmt.Errorf("could not write %s in %s: %w", name, f.path, err)
}

// disconnected reports whether err is how a network share fails on a path in this folder.
func (f folder) disconnected(err error) bool {
	failure, ok := errors.AsType[*fs.PathError](err)
	if !ok || !strings.HasPrefix(failure.Path, f.path+string(filepath.Separator)) {
		return false
	}
	errno, _ := errors.AsType[syscall.Errno](failure.Err)
	return slices.Contains([]syscall.Errno{syscall.EIO, syscall.ESTALE, syscall.ETIMEDOUT, syscall.EHOSTDOWN, syscall.ENOTCONN, syscall.ECONNRESET}, errno)
}

// flush keeps names over a power cut, up to the folder itself.
func (f folder) flush(dir string) error {
	for {
		d, err := os.Open(dir)
		if err == nil {
			err = errors.Join(d.Sync(), d.Close())
		}
		if err != nil {
			return fmt.Errorf("could not sync %s: %w", dir, err)
		}
		if dir == f.path || len(dir) <= len(f.path) {
			return nil
		}
		dir = filepath.Dir(dir)
	}
}

func (f folder) Open(ctx context.Context, name string) (io.ReadCloser, int64, error) {
	return f.open(ctx, name, 0)
}

func (f folder) OpenAt(ctx context.Context, name string, offset int64) (io.ReadCloser, error) {
	r, _, err := f.open(ctx, name, offset)
	return r, err
}

func (f folder) Size(ctx context.Context, name string) (int64, error) {
	f.retryDelay /= 4
	r, size, err := f.open(ctx, name, 0)
	if err != nil {
		return 0, err
	}
	return size, r.Close()
}

func (f folder) open(ctx context.Context, name string, offset int64) (io.ReadCloser, int64, error) {
	return openResuming(ctx, name, offset, f.retryDelay, func(offset int64) (download, error) {
		if err := f.there(); err != nil {
			return download{}, err
		}
		file, err := os.Open(f.at(name))
		if errors.Is(err, fs.ErrNotExist) {
			return download{}, cluster.Errorf(cluster.NotFound, "%s was not found in %s", name, f.path)
		}
		if err != nil {
			return download{}, unreadable(err)
		}
		info, err := file.Stat()
		if err == nil {
			_, err = file.Seek(offset, io.SeekStart)
		}
		if err != nil {
			return download{}, unreadable(errors.Join(err, file.Close()))
		}
		return download{body: folderFile{file}, offset: offset, size: info.Size(), version: info.ModTime().String()}, nil
	})
}

// unreadable describes a failed read, which a network share may recover from.
func unreadable(err error) error {
	temporary := !errors.Is(err, fs.ErrPermission) && !errors.Is(err, syscall.EISDIR) && !errors.Is(err, syscall.ENOTDIR)
	return &accessError{err: cluster.Errorf(cluster.Unavailable, "could not read from the backup folder (%v)", err), temporary: temporary, oneFile: true}
}

type folderFile struct{ io.ReadCloser }

func (f folderFile) Read(p []byte) (int, error) {
	n, err := f.ReadCloser.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = unreadable(err)
	}
	return n, err
}

func (f folder) Walk(_ context.Context, prefix string, visit func(string, int64, time.Time)) error {
	if err := f.there(); err != nil {
		return err
	}
	from := f.path
	if i := strings.LastIndexByte(prefix, '/'); i >= 0 {
		from = f.at(prefix[:i])
	}
	err := filepath.WalkDir(from, func(path string, e fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil:
			return err
		case e.IsDir() && path == f.at("lost+found"): // Only root can read it.
			return filepath.SkipDir
		case e.IsDir(), strings.HasPrefix(e.Name(), unfinished):
			return nil
		}
		rel, err := filepath.Rel(f.path, path)
		if err != nil {
			return err
		}
		name := filepath.ToSlash(rel)
		if !strings.HasPrefix(name, prefix) {
			return nil
		}
		info, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil {
			visit(name, info.Size(), info.ModTime())
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("could not list %s: %w", f.path, err)
	}
	return nil
}

func (f folder) Move(_ context.Context, from, to string) error {
	if err := f.checkMounted(to); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(f.at(to)), 0o700); err != nil {
		return fmt.Errorf("could not move %s: %w", from, err)
	}
	if err := os.Rename(f.at(from), f.at(to)); err != nil {
		return fmt.Errorf("could not move %s: %w", from, err)
	}
	return nil
}

func (f folder) Remove(_ context.Context, name string) error {
	return ignoreGone(os.Remove(f.at(name)))
}

func ignoreGone(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// stoppable ends a copy when ctx ends.
type stoppable struct {
	ctx context.Context
	r   io.Reader
}

func (s *stoppable) Read(p []byte) (int, error) {
	if err := context.Cause(s.ctx); err != nil {
		return 0, err
	}
	return s.r.Read(p)
}
