// Package volume detects folders on a network volume that has stopped responding. A file system call
// on such a volume blocks and cannot be cancelled, so the monitor probes each folder in a goroutine
// that nothing waits for, and its methods never touch the disk.
package volume

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

const (
	probeEvery = 2 * time.Second
	// StallAfter is how long a folder may take to respond. A volume that is busy with a large download
	// can take several seconds.
	StallAfter = 10 * time.Second
)

// Monitor watches some folders. It is safe for concurrent use. A nil Monitor watches none.
type Monitor struct {
	dirs  []string
	probe func(dir string) error

	mu         sync.Mutex
	unanswered map[string]time.Time // when each folder's first probe without an answer began
}

// New returns a monitor that calls probe, which is Probe except in tests.
func New(dirs []string, probe func(dir string) error) *Monitor {
	return &Monitor{dirs: dirs, probe: probe, unanswered: map[string]time.Time{}}
}

// Probe asks a folder's file system for its free space, which NFS and FUSE never answer from a
// cache, and opens the folder, which finds a stale handle.
func Probe(dir string) error {
	var usage syscall.Statfs_t
	if err := syscall.Statfs(dir, &usage); err != nil {
		return err
	}
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return f.Close()
}

// disconnected reports whether an error is that of a soft mount, or of a FUSE server that has exited.
// A folder that is missing or forbidden has responded.
func disconnected(err error) bool {
	errno, ok := errors.AsType[syscall.Errno](err)
	return ok && slices.Contains([]syscall.Errno{syscall.EIO, syscall.ESTALE, syscall.ENOTCONN, syscall.ETIMEDOUT, syscall.EHOSTDOWN, syscall.EHOSTUNREACH}, errno)
}

// Run probes until ctx ends. A probe that is blocked then is left behind.
func (m *Monitor) Run(ctx context.Context) error {
	for _, dir := range m.dirs {
		go m.watch(ctx, dir)
	}
	<-ctx.Done()
	return nil
}

func (m *Monitor) watch(ctx context.Context, dir string) {
	for ctx.Err() == nil {
		m.mu.Lock()
		if m.unanswered[dir].IsZero() {
			m.unanswered[dir] = time.Now()
		}
		m.mu.Unlock()
		if !disconnected(m.probe(dir)) {
			m.mu.Lock()
			delete(m.unanswered, dir)
			m.mu.Unlock()
		}
		select {
		case <-ctx.Done():
		case <-time.After(probeEvery):
		}
	}
}

// Unresponsive returns the first folder that has not responded for at least d, and since when. The
// folder is "" if there is none.
func (m *Monitor) Unresponsive(d time.Duration) (dir string, since time.Time) {
	if m == nil {
		return "", time.Time{}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, dir := range m.dirs {
		if since, waiting := m.unanswered[dir]; waiting && time.Since(since) >= d {
			return dir, since
		}
	}
	return "", time.Time{}
}
