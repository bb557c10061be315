package transfer

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/gpu/outcome"
	"github.com/ahelme/comfyume/roles/sketch"
)

// footageCarrier returns a carrier for a running sketch, sketch's input folder, and an input that
// counts as footage although its content is short.
func footageCarrier(t *testing.T, cfg sketch.Config, content string) (*Carrier, string, jobs.Input) {
	t.Helper()
	cfg.Dir = t.TempDir()
	server, err := sketch.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	go func() { ended <- server.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	comfyUI, err := client.New(client.Config{BaseURL: server.URL()})
	if err != nil {
		t.Fatal(err)
	}
	store, log := openStore(t), slog.New(slog.DiscardHandler)
	ref, _, err := store.Put(t.Context(), strings.NewReader(content), -1)
	if err != nil {
		t.Fatal(err)
	}
	c := &Carrier{Client: comfyUI, Blobs: store, Depot: Here{store}, Log: log, Stopping: func() bool { return false }}
	c.Footage.Cache = NewFootageCache(FootageCacheConfig{Store: store, Logger: log})
	return c, filepath.Join(cfg.Dir, "input"), jobs.Input{Name: "clip.mov", Ref: ref, Size: minFootage}
}

func TestFootageIsDeliveredRemovedAndDeliveredAgain(t *testing.T) {
	content := strings.Repeat("frame", 1000)
	for _, direct := range []bool{true, false} {
		var cfg sketch.Config
		if direct {
			cfg.MaxUpload = 1000 // too low for an upload
		}
		c, dir, in := footageCarrier(t, cfg, content)
		waits := 0
		c.AwaitEarlierJobs = func(context.Context) error { waits++; return nil }
		if direct {
			c.Footage.InputDir = InputDir(dir)
		}
		done := map[string]string{}
		for range 2 {
			value, err := c.BringThere(t.Context(), done, in, "gw-files/room/in", "clip.mov")
			if err != nil {
				t.Fatal(err)
			}
			if got, err := os.ReadFile(filepath.Join(dir, value)); err != nil || string(got) != content {
				t.Fatalf("direct=%t: ComfyUI has %d bytes, %v", direct, len(got), err)
			}
			c.LetGo()
			c.Footage.Cache.evictWhile(t.Context(), func(*footageEntry) bool { return true })
			if info, err := os.Stat(filepath.Join(dir, value)); err == nil && info.Size() > 0 {
				t.Errorf("direct=%t: %d bytes are left after eviction", direct, info.Size())
			}
		}
		if waited := waits > 0; waited == direct {
			t.Errorf("direct=%t: waited for earlier jobs %d times", direct, waits)
		}
	}
}

// stalledDepot is a download that does not finish.
type stalledDepot struct {
	Here
	began *atomic.Bool
}

func (d stalledDepot) Fetch(ctx context.Context, _ jobs.Lease, _ blob.Ref) error {
	d.began.Store(true)
	<-ctx.Done()
	return context.Cause(ctx)
}

func TestCancellingAJobStopsItsFootageDownload(t *testing.T) {
	c, _, in := footageCarrier(t, sketch.Config{}, "x")
	var began atomic.Bool
	c.Depot, c.Stopping = stalledDepot{began: &began}, began.Load
	if _, err := c.BringThere(t.Context(), nil, in, "in", "clip.mov"); !errors.Is(err, outcome.ErrStopped) {
		t.Errorf("got %v, want %v", err, outcome.ErrStopped)
	}
}

func TestFootageOverTheLimitIsRefusedBeforeItsDownload(t *testing.T) {
	c, _, in := footageCarrier(t, sketch.Config{MaxUpload: minFootage - 1}, "x")
	var began atomic.Bool
	c.Depot, c.Stopping = stalledDepot{began: &began}, began.Load
	_, err := c.BringThere(t.Context(), nil, in, "in", "clip.mov")
	var refused *outcome.Refusal
	if !errors.As(err, &refused) || refused.Failure.Message != jobs.Because(jobs.WhyInputTooLarge, "clip.mov") {
		t.Errorf("got %v", err)
	}
}

func TestComfyUIGetsTimeToSaveALargeUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, moving, end := whileMoving(t.Context())
		defer end()
		endless := readerFunc(func(p []byte) (int, error) { return len(p), nil })
		if _, err := io.Copy(io.Discard, moving(io.LimitReader(endless, 2e9))); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		<-ctx.Done()
		if waited := time.Since(began); waited != longestStill+190*time.Second {
			t.Errorf("the transfer was given up after %s", waited)
		}
	})
}

func TestInputDirWritesOnlyToItsPlaceholders(t *testing.T) {
	outside, dir := filepath.Join(t.TempDir(), "outside"), filepath.Join(t.TempDir(), "input")
	in := func(name string) string { return filepath.Join(dir, name) }
	if err := errors.Join(
		os.Mkdir(dir, 0o700), os.WriteFile(outside, nil, 0o600), os.WriteFile(in("full"), []byte("x"), 0o600), os.WriteFile(in("empty"), nil, 0o600),
		os.Symlink(outside, in("symlink")), os.Link(outside, in("hardlink")), syscall.Mkfifo(in("pipe"), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"symlink", "hardlink", "pipe", "full", "missing", "../../outside"} {
		if err := InputDir(dir).fill(name, strings.NewReader("footage")); !errors.Is(err, errNoPlaceholder) {
			t.Errorf("%s: got %v", name, err)
		}
	}
	broken := io.MultiReader(strings.NewReader("half"), iotest.ErrReader(io.ErrUnexpectedEOF))
	if err := InputDir(dir).fill("empty", broken); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a broken source gave %v", err)
	}
	for _, path := range []string{outside, in("empty")} {
		if got, err := os.ReadFile(path); err != nil || len(got) > 0 {
			t.Errorf("%s has %q, %v", path, got, err)
		}
	}
}

func TestRemoveStagedKeepsWhatUsersSaved(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "input")
	staged, saved := filepath.Join(dir, "gw-files/room/in/set"), filepath.Join(dir, "gw-files/room/saved/set")
	if err := errors.Join(InputDir(dir).RemoveStaged(), os.MkdirAll(staged, 0o700), os.MkdirAll(saved, 0o700), InputDir(dir).RemoveStaged()); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(staged); err == nil {
		t.Error("the staged input is still there")
	}
	if _, err := os.Stat(saved); err != nil {
		t.Error(err)
	}
}

// Opening a named pipe blocks until somebody writes to it, which would stop every later start of the worker.
func TestRemoveStagedDoesNotOpenPipes(t *testing.T) {
	for _, pipe := range []string{"input", "input/gw-files", "input/gw-files/room", "input/gw-files/room/in", "input/gw-files/room/in/clip"} {
		work := t.TempDir()
		path := filepath.Join(work, pipe)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), syscall.Mkfifo(path, 0o600)); err != nil {
			t.Fatal(err)
		}
		if err := InputDir(filepath.Join(work, "input")).RemoveStaged(); err != nil {
			t.Errorf("%s: %v", pipe, err)
		}
		if _, err := os.Lstat(filepath.Join(work, "input/gw-files/room/in")); err == nil {
			t.Errorf("%s: the staged inputs are still there", pipe)
		}
	}
}

func TestFootageIsNotCopiedToADiskThatItWouldFill(t *testing.T) {
	c, dir, in := footageCarrier(t, sketch.Config{}, "frames")
	c.Footage.InputDir, in.Size = InputDir(dir), 1<<60
	if _, err := c.Upload(t.Context(), nil, in, "in", "clip.mov"); cluster.CodeOf(err) != cluster.NoSpace {
		t.Errorf("got %v, want an error about disk space", err)
	}
	if got, err := os.ReadFile(filepath.Join(dir, "in/clip.mov")); err != nil || len(got) > 0 {
		t.Errorf("ComfyUI has %q, %v", got, err)
	}
}
