package volume_test

import (
	"errors"
	"io/fs"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/gpus/internal/volume"
)

func TestBlockedFolderIsReportedUntilItResponds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		resume := make(chan struct{})
		var probes atomic.Int64
		m := volume.New([]string{"/local", "/share"}, func(dir string) error {
			if dir == "/share" {
				probes.Add(1)
				<-resume
			}
			return nil
		})
		began := time.Now()
		go func() { _ = m.Run(t.Context()) }() // It never fails.
		time.Sleep(volume.StallAfter - time.Second)
		if dir, _ := m.Unresponsive(volume.StallAfter); dir != "" {
			t.Errorf("%s is slow, not stalled", dir)
		}
		time.Sleep(time.Hour)
		if dir, since := m.Unresponsive(volume.StallAfter); dir != "/share" || !since.Equal(began) || probes.Load() != 1 {
			t.Errorf("got %q since %v after %d probes", dir, since, probes.Load())
		}
		close(resume)
		synctest.Wait()
		if dir, _ := m.Unresponsive(volume.StallAfter); dir != "" {
			t.Errorf("%s has not recovered", dir)
		}
	})
}

func TestOnlyConnectionErrorsCountAsAStall(t *testing.T) {
	for errno, want := range map[syscall.Errno]bool{syscall.ESTALE: true, syscall.ENOTCONN: true, syscall.EIO: true, syscall.ENOENT: false, syscall.EACCES: false} {
		synctest.Test(t, func(t *testing.T) {
			m := volume.New([]string{"/share"}, func(dir string) error { return &fs.PathError{Op: "open", Path: dir, Err: errno} })
			go func() { _ = m.Run(t.Context()) }() // It never fails.
			time.Sleep(time.Minute)
			if dir, _ := m.Unresponsive(volume.StallAfter); (dir != "") != want {
				t.Errorf("%v: got %q", errno, dir)
			}
		})
	}
}

func TestProbeReadsRealFolders(t *testing.T) {
	dir := t.TempDir()
	if present, missing := volume.Probe(dir), volume.Probe(filepath.Join(dir, "missing")); present != nil || !errors.Is(missing, fs.ErrNotExist) {
		t.Errorf("got %v and %v", present, missing)
	}
}
