package transfer

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// removingDepot is the depot of a GPU-only machine: it removes a blob once it is kept elsewhere.
type removingDepot struct {
	Here
	store *blob.Dir
}

func (d removingDepot) Keep(_ context.Context, _ jobs.Lease, ref blob.Ref) error {
	return d.store.Remove(ref)
}

func openStore(t *testing.T) *blob.Dir {
	t.Helper()
	store, err := blob.OpenDir(blob.DirConfig{Path: t.TempDir(), MinFree: 1})
	if err != nil {
		t.Fatal(err)
	}
	return store
}

// postersOf saves results named "node/name" and returns those that get a poster, if each conversion takes so long.
func postersOf(t *testing.T, each time.Duration, results []string) (got []string) {
	t.Helper()
	store := openStore(t)
	c := Carrier{Blobs: store, Depot: removingDepot{store: store}, Log: slog.New(slog.DiscardHandler), Stopping: func() bool { return false }}
	defer c.LetGo()
	c.Enter = func(_ context.Context, out []files.NewOutput) ([]files.Place, error) {
		for _, o := range out {
			got = append(got, o.Name)
		}
		return nil, nil
	}
	for _, result := range results {
		ref, _, err := store.Put(t.Context(), strings.NewReader(result), -1)
		if err != nil {
			t.Fatal(err)
		}
		o := files.NewOutput{Item: result, Name: filepath.Base(result), Area: files.Output, Ref: ref}
		if err := c.secure(t.Context(), o); err != nil {
			t.Fatal(err)
		}
		c.entered = append(c.entered, o)
	}
	c.AddProxies(t.Context(), func(ctx context.Context, blobs blob.Store, of files.NewOutput) (files.Proxies, error) {
		f, err := blobs.Open(ctx, of.Ref)
		if err != nil {
			return files.Proxies{}, err
		}
		select {
		case <-time.After(each):
			return files.Proxies{Poster: of.Ref}, f.Close()
		case <-ctx.Done():
			return files.Proxies{}, os.ErrDeadlineExceeded
		}
	})
	return got
}

func numbered(format string, count int) (out []string) {
	for i := range count {
		out = append(out, fmt.Sprintf(format, i+1))
	}
	return out
}

func TestVideosAndFirstFramesGetPostersFirst(t *testing.T) {
	for name, tt := range map[string]struct {
		each          time.Duration
		results, want []string
	}{
		"after long sequences": {
			time.Second,
			slices.Concat(numbered("7/sh010_%05d.exr", 121), numbered("8/matte.%d.exr", 30), numbered("9/clip_%05d_.mp4", 2)),
			[]string{"clip_00001_.mp4", "clip_00002_.mp4", "sh010_00001.exr", "matte.1.exr"},
		},
		"slow videos":     {15 * time.Second, numbered("9/%d.mov", 6), numbered("%d.mov", 6)},
		"a batch of four": {time.Second, numbered("9/still_%d_.exr", 4), numbered("still_%d_.exr", 4)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if got := postersOf(t, tt.each, tt.results); !slices.Equal(got, tt.want) {
					t.Errorf("got posters for %v, want %v", got, tt.want)
				}
			})
		})
	}
}
