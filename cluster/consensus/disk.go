package consensus

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/folder"
)

// ballastFile holds space that is released, a step at a time, when the disk is full.
const ballastFile = "ballast"

// guard is the store as raft sees it. When the disk is full it releases ballast and
// tries again. It reports any write that still fails: the node then hands over and
// stops its raft, which never sees an error that it would panic at.
type guard struct {
	*store
	ballast string
	failed  func(error) // may be called often and from any goroutine

	mu      sync.Mutex
	closing chan struct{} // closed by close
	closed  bool
}

func newGuard(s *store, ballast string, failed func(error)) *guard {
	return &guard{store: s, ballast: ballast, failed: failed, closing: make(chan struct{})}
}

// StoreLog stores one entry.
func (g *guard) StoreLog(l *raft.Log) error { return g.StoreLogs([]*raft.Log{l}) }

// StoreLogs stores entries, flushed.
func (g *guard) StoreLogs(ls []*raft.Log) error {
	return g.retry(func() error { return g.store.StoreLogs(ls) })
}

// DeleteRange cuts the log.
func (g *guard) DeleteRange(from, to uint64) error {
	return g.retry(func() error { return g.store.DeleteRange(from, to) })
}

// Set keeps a value. See persist.
func (g *guard) Set(k, v []byte) error {
	g.persist(func() error { return g.store.Set(k, v) })
	return nil
}

// SetUint64 keeps a number. See persist.
func (g *guard) SetUint64(k []byte, v uint64) error {
	g.persist(func() error { return g.store.SetUint64(k, v) })
	return nil
}

// retry calls f until it no longer fails for lack of space, or the ballast is used up.
func (g *guard) retry(f func() error) error {
	for {
		err := f()
		if err == nil {
			return nil
		}
		if !isFull(err) || !releaseBallast(g.ballast, 0) {
			g.failed(err)
			return err
		}
	}
}

// persist does what raft may not go on without: terms and votes. It panics
// when it is told that one was not kept, so it is not told: it waits until
// the write succeeds, and if the log is closed before that, its goroutine ends
// here, as if the process had.
func (g *guard) persist(f func() error) {
	for g.retry(f) != nil {
		select {
		case <-g.closing:
			runtime.Goexit()
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// release lets those go who wait in persist. The store is closed later, when
// raft has ended.
func (g *guard) release() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.closed {
		g.closed = true
		close(g.closing)
	}
}

// diskRetry is the pause between attempts to resume on a failing disk. Each reads the whole log.
const diskRetry = 10 * time.Second

var errTransport = errors.New("could not open the replication transport")

// failure is an error that keeps Raft stopped until watchOver retries.
type failure struct {
	why *cluster.Error
	at  time.Time
}

// noteFailure records why Raft can't run, and returns it.
func (l *Log) noteFailure(err error) *cluster.Error {
	why := cluster.Errorf(cluster.Unavailable, "This server can't save changes because of a disk error: %v", err)
	if isFull(err) {
		why = cluster.Errorf(cluster.NoSpace, "The disk that holds this server's state folder is full, so the server cannot accept changes. No saved changes were lost. Free up space and the server will resume automatically.")
	} else if errors.Is(err, errTransport) {
		why = cluster.Errorf(cluster.NoLeader, "This server can't save changes: %v", err)
	}
	l.failure.Store(&failure{why, time.Now()})
	return why
}

// DiskError returns the error that has stopped Raft, unless that is a full disk, or nil.
func (l *Log) DiskError() error {
	if f := l.failure.Load(); f != nil && f.why == l.why.Load() && f.why.Code == cluster.Unavailable {
		return f.why
	}
	return nil
}

// isFull looks at the words as well: bolt keeps no more of some errors.
func isFull(err error) bool {
	return folder.IsFull(err) || strings.Contains(err.Error(), syscall.ENOSPC.Error()) || strings.Contains(err.Error(), syscall.EDQUOT.Error())
}

// fillBallast makes the ballast if it is not there. A sparse file would hold no
// space, so it writes zeros where the file system cannot allocate blocks.
func fillBallast(dir string, size int64) error {
	path := filepath.Join(dir, ballastFile)
	if info, err := os.Stat(path); err == nil && info.Size() == size {
		return nil
	}
	f, err := os.OpenFile(path+".tmp", os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return fmt.Errorf("could not reserve disk space for the replicated log: %w", err)
	}
	if !allocateBlocks(f, size) {
		chunk := make([]byte, 1<<20)
		for rest := size; rest > 0 && err == nil; rest -= int64(len(chunk)) {
			_, err = f.Write(chunk[:min(rest, int64(len(chunk)))])
		}
	}
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		_ = os.Remove(path + ".tmp") // the error that matters is err
		return fmt.Errorf("could not reserve disk space for the replicated log: %w", err)
	}
	return os.Rename(path+".tmp", path)
}

// freeSpace is how many bytes this user may still write where dir is.
func freeSpace(dir string) (int64, error) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return 0, fmt.Errorf("could not check disk space for the replicated log: %w", err)
	}
	return int64(s.Bavail) * int64(s.Bsize), nil //nolint:gosec,unconvert // types differ between systems
}

// exists reports whether there is something at path.
func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// LockFolder makes a folder this process's own until the lock is closed.
func LockFolder(dir string) (lock io.Closer, err error) {
	f, err := os.OpenFile(filepath.Join(dir, folder.LockFile), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("could not lock the folder %s: %w", dir, err)
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(cluster.Errorf(cluster.Conflict, "%s is in use by another comfyume-agent. Stop that agent, or start this one with a different --state-dir.", dir), f.Close())
	}
	return f, nil
}

func syncFolder(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
