package transfer

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster/blob"
)

// fakeDisk holds blobs of one byte each.
type fakeDisk struct {
	mu       sync.Mutex
	blobs    []blob.Ref
	copies   int // at ComfyUI
	capacity int64
}

func (d *fakeDisk) Has(_ context.Context, ref blob.Ref) (int64, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return 1, slices.Contains(d.blobs, ref)
}

func (d *fakeDisk) Remove(ref blob.Ref) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.blobs = slices.DeleteFunc(d.blobs, func(r blob.Ref) bool { return r == ref })
	return nil
}

func (d *fakeDisk) Room(n int64) error {
	if int64(len(d.blobs))+n > d.capacity {
		return errors.New("full")
	}
	return nil
}

// stage does what a job does with footage, and returns its release function.
func (d *fakeDisk) stage(t *testing.T, cache *FootageCache, ref blob.Ref) (release func()) {
	_, release = cache.acquire(t.Context(), ref)
	if _, present := d.Has(t.Context(), ref); !present {
		d.blobs = append(d.blobs, ref)
	}
	d.copies++
	cache.addCopy(ref, "comfyui", func(context.Context) error {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.copies--
		return nil
	})
	return release
}

func (d *fakeDisk) expect(t *testing.T, copies int, blobs ...blob.Ref) {
	t.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.copies != copies || !slices.Equal(d.blobs, blobs) {
		t.Errorf("got %d copies and blobs %v, want %d and %v", d.copies, d.blobs, copies, blobs)
	}
}

func newCache(disk *fakeDisk, removeBlobs bool) *FootageCache {
	return NewFootageCache(FootageCacheConfig{Store: disk, RemoveBlobs: removeBlobs, Logger: slog.New(slog.DiscardHandler)})
}

func TestIdleFootageIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &fakeDisk{blobs: []blob.Ref{"already here"}}
		cache := newCache(disk, true)
		disk.stage(t, cache, "already here")()
		disk.stage(t, cache, "idle")()
		release := disk.stage(t, cache, "in use")
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- cache.Run(ctx) }()
		time.Sleep(59 * time.Minute)
		disk.expect(t, 3, "already here", "idle", "in use")
		time.Sleep(3 * time.Minute)
		disk.expect(t, 1, "already here", "in use")
		release()
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		disk.expect(t, 0, "already here")
	})
}

func TestOldestFootageMakesRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &fakeDisk{capacity: 3}
		cache := newCache(disk, true)
		disk.stage(t, cache, "in use")
		disk.stage(t, cache, "old")()
		time.Sleep(time.Second)
		disk.stage(t, cache, "new")()
		cache.makeRoom(t.Context(), 1)
		disk.expect(t, 2, "in use", "new")
	})
}

func TestEvictionKeepsBlobsOfACoreNodeAndForcesANewUpload(t *testing.T) {
	disk := &fakeDisk{}
	cache := newCache(disk, false)
	disk.stage(t, cache, "clip")()
	before, release := cache.acquire(t.Context(), "clip")
	release()
	cache.makeRoom(t.Context(), 1)
	disk.expect(t, 0, "clip")
	if after, _ := cache.acquire(t.Context(), "clip"); after == before {
		t.Error("the record of the earlier upload is still valid")
	}
}

func TestFootageDownloadedBeforeACrashIsRemoved(t *testing.T) {
	downloaded, stored := blob.Ref(strings.Repeat("a", 64)), blob.Ref(strings.Repeat("b", 64))
	for name, c := range map[string]struct {
		removeBlobs []bool // of each start after the crash
		want        []blob.Ref
	}{
		"GPU-only machine":       {[]bool{true}, []blob.Ref{stored}},
		"second crash":           {[]bool{true, true}, []blob.Ref{stored}},
		"now a core node":        {[]bool{false}, []blob.Ref{stored, downloaded}},
		"a core node in between": {[]bool{false, true}, []blob.Ref{stored, downloaded}},
	} {
		t.Run(name, func(t *testing.T) {
			disk, journal := &fakeDisk{blobs: []blob.Ref{stored}}, filepath.Join(t.TempDir(), "journal")
			start := func(removeBlobs bool) *FootageCache {
				return NewFootageCache(FootageCacheConfig{Store: disk, RemoveBlobs: removeBlobs, Journal: journal, Logger: slog.New(slog.DiscardHandler)})
			}
			cache := start(true)
			disk.stage(t, cache, stored)
			disk.stage(t, cache, downloaded)
			disk.copies = 0 // InputDir.RemoveStaged removes those
			for _, removeBlobs := range c.removeBlobs {
				cache = start(removeBlobs)
			}
			cache.makeRoom(t.Context(), 1)
			disk.expect(t, 0, c.want...)
			if left, err := os.ReadDir(journal); ignoreNotExist(err) != nil || len(left) > 0 {
				t.Errorf("the journal still has %v, %v", left, err)
			}
		})
	}
}
