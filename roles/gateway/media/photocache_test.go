package media

import (
	"errors"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/quota"
)

func TestPhotoCache(t *testing.T) {
	w := handlertest.New(t)
	free := int64(100)
	guard := quota.New(quota.Config{Now: time.Now, Admit: func(_ cluster.User, up quota.Upload) error {
		if up.Bytes > free {
			return syscall.ENOSPC
		}
		return nil
	}})
	cache := New(Config{Quotas: guard, Files: w.Tables.Files, Blobs: w.Blobs, TempDir: t.TempDir()}).photos
	cache.maxBytes = 12 // two conversions
	upload := func(user cluster.User, name, content string) files.File {
		f := files.File{Place: files.PlaceOf(files.Input, name), Ref: w.Store([]byte(content))}
		w.Commit(&files.PutInput{User: user, Place: f.Place, Ref: f.Ref, Size: int64(len(content)), Overwrite: true})
		return f
	}
	var conversions atomic.Int64
	use := func(user cluster.User, f files.File) {
		want := string(user) + string(f.Ref[:3])
		r, release, err := cache.open(t.Context(), photoKey{user, f.Ref, ""}, f.Place, func(out io.Writer) error {
			conversions.Add(1)
			_, err := io.Copy(out, strings.NewReader(want))
			return err
		})
		if err != nil {
			t.Error(err)
			return
		}
		defer release()
		if got, err := io.ReadAll(r); err != nil || string(got) != want {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
	}
	expect := func(after string, converted int64, kept int) {
		t.Helper()
		cache.evict(cache.maxBytes)
		if got := conversions.Swap(0); got != converted || len(cache.entries) != kept {
			t.Errorf("after %s: %d conversions and %d entries, want %d and %d", after, got, len(cache.entries), converted, kept)
		}
	}

	first := upload("ann", "a.heic", "one")
	if _, _, err := cache.open(t.Context(), photoKey{"ann", first.Ref, ""}, first.Place, func(io.Writer) error { return io.ErrShortWrite }); !errors.Is(err, io.ErrShortWrite) {
		t.Errorf("a failed conversion gives %v", err)
	}
	expect("a failure", 0, 0)
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() { use("ann", first) })
	}
	all.Wait()
	expect("concurrent uses", 1, 1)
	use("bob", upload("bob", "a.heic", "one"))
	expect("another user's equal photo", 1, 2)
	use("ann", first)
	second := upload("ann", "b.heic", "two")
	use("ann", second)
	use("ann", first)
	expect("exceeding the limit", 1, 2)
	upload("ann", "a.heic", "three")
	expect("replacing", 0, 1)
	w.Commit(&files.Remove{User: "ann", Files: []files.Picked{{Place: second.Place, Ref: second.Ref}}})
	expect("deleting", 0, 0)

	third := upload("ann", "c.heic", "four")
	use("ann", third)
	free = 5
	expect("the disk filling up", 1, 0)
	use("ann", third)
	expect("a use on a nearly full disk", 1, 0)
	free = -1
	if _, _, err := cache.open(t.Context(), photoKey{"ann", third.Ref, ""}, third.Place, nil); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("a full disk gives %v", err)
	}
}
