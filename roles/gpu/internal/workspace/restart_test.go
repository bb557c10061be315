package workspace_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/gpu/internal/workspace"
)

func TestAModelFolderThatIsMountedLateNeedsARestartUnderLandlock(t *testing.T) {
	for _, landlock := range []bool{true, false} {
		m := newMachine(t, "")
		models := m.path("volume")
		m.launch.Landlock, m.launch.ModelDirs = landlock, []string{models}
		must(t, os.Mkdir(models, 0o755))
		must(t, m.restart())
		write(t, models+"/loras/new.safetensors", "a new file needs no restart")
		must(t, m.Ready(t.Context()))
		must(t, os.Rename(models, m.path("mount-point")))
		must(t, m.Ready(t.Context())) // A restart cannot bring a missing folder back.
		must(t, os.Mkdir(models, 0o755))
		if err := m.Ready(t.Context()); errors.Is(err, workspace.ErrRemounted) != landlock {
			t.Errorf("with Landlock %v: %v", landlock, err)
		}
		must(t, m.restart())
	}
}

func TestLandlockCanGrantTheSharedDownloadsBeforeTheFirstOne(t *testing.T) {
	share := t.TempDir() + "/pack-downloads"
	m := newMachine(t, share)
	m.launch.Landlock = true
	must(t, m.Reset(m.launch))
	if _, err := os.Stat(share); err != nil {
		t.Error(err)
	}
}

func TestProtectionIsOnlyClaimedAfterTheSelfCheck(t *testing.T) {
	m := started(t)
	if !m.Checked() {
		t.Error("not checked after the self-check")
	}
	must(t, m.Reset(m.launch))
	if m.Checked() {
		t.Error("still checked after a restart")
	}
}

func TestAnIncompatibleComfyUIFailsTheSelfCheckInsteadOfBeingRetried(t *testing.T) {
	expired, cancel := context.WithDeadline(t.Context(), time.Time{})
	defer cancel()
	for want, ctx := range map[string]context.Context{"internal error": t.Context(), "did not finish": expired} {
		m := newMachine(t, "")
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/api/prompt" {
				http.Error(w, "Server got itself in trouble", http.StatusInternalServerError)
				return
			}
			m.ServeHTTP(w, r)
		}))
		t.Cleanup(server.Close)
		comfyUI, err := client.New(client.Config{BaseURL: server.URL})
		must(t, err)
		m.Host = workspace.New(workspace.Config{Work: m.path("rooms/0"), Machine: m.path("rooms"), Client: comfyUI, Logger: slog.New(slog.DiscardHandler)})
		must(t, m.Reset(m.launch))
		m.Started(m)
		err = m.Ready(ctx)
		if failed, ok := errors.AsType[*workspace.CheckError](err); !ok || !strings.Contains(failed.Reason, want) {
			t.Errorf("got %v, want a failed self-check about %q", err, want)
		}
	}
}

func TestAJobStagedBeforeARestartIsReturnedToTheQueue(t *testing.T) {
	m := started(t)
	j, err := m.NewJob("prompt", "alice")
	must(t, err)
	defer j.Close()
	must(t, m.restart())
	if err := j.Begin(t.Context()); !errors.Is(err, workspace.ErrNotReady) {
		t.Errorf("got %v, want ErrNotReady", err)
	}
}

func TestOnlyWhatAPackDownloadsWhileLoadingIsShared(t *testing.T) {
	const hub = ".cache/huggingface/hub/models--a--b/"
	m := newMachine(t, "")
	write(t, m.path("packs/Interpolate/bundled.pth"), "bundled")
	download := func(blob, name string) {
		write(t, m.home(hub+"blobs/"+blob), name)
		must(t, os.MkdirAll(m.home(hub+"snapshots/c0"), 0o755))
		must(t, os.Symlink("../../blobs/"+blob, m.home(hub+"snapshots/c0/"+name)))
	}
	must(t, m.Reset(m.launch))
	for now := time.Now().UnixNano(); nextFileTime(t) <= now; { // File times lag behind the clock.
	}
	download("1f", "first.safetensors")
	m.Started(m)
	must(t, m.Ready(t.Context()))
	if found := filesWith(t, m.path("rooms/pack-downloads"), "bundled"); len(found) > 0 {
		t.Errorf("a pack's own file was stored as a download: %q", found)
	}

	// The second file goes into folders that every home has by now.
	m.run("alice", `{}`, nil, func() {
		start := nextFileTime(t)
		download("2f", "second.safetensors")
		end := nextFileTime(t)
		m.set(func() { m.report = map[string]any{"prompts": 1, "downloads": [][2]int64{{start, end}}} })
	})
	must(t, m.restart())
	m.run("bob", `{}`, nil, func() {
		for _, name := range []string{"first.safetensors", "second.safetensors"} {
			if read(m.home(hub+"snapshots/c0/"+name)) != name {
				t.Errorf("%s is missing after a restart", name)
			}
		}
	})
}

func TestAnotherLibrarysCacheIsNotSharedWithADownload(t *testing.T) {
	m := started(t)
	m.run("alice", `{}`, nil, func() {
		start := nextFileTime(t)
		write(t, m.home(".cache/torch/hub/model.pth"), "weights")
		write(t, m.home(".cache/captions/last.json"), "private")
		end := nextFileTime(t)
		m.set(func() { m.report = map[string]any{"prompts": 1, "downloads": [][2]int64{{start, end}}} })
	})
	m.run("bob", `{}`, nil, func() {
		if got := read(m.home(".cache/torch/hub/model.pth")) + read(m.home(".cache/captions/last.json")); got != "weights" {
			t.Errorf("the next user has %q", got)
		}
	})
}
