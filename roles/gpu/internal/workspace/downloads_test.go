package workspace_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func changedAt(t *testing.T, name string) int64 {
	t.Helper()
	var stat unix.Stat_t
	must(t, unix.Lstat(name, &stat))
	return stat.Ctim.Nano()
}

// nextFileTime returns a time after the last change of every existing file, and before any later one.
func nextFileTime(t *testing.T) int64 {
	t.Helper()
	probe := filepath.Join(t.TempDir(), "clock")
	write(t, probe, "")
	now := changedAt(t, probe)
	for changedAt(t, probe) <= now+1 {
		write(t, probe, time.Now().String())
	}
	return now + 1
}

func TestDownloadsAreSharedAndNothingElse(t *testing.T) {
	const pack, hub = "ComfyUI/custom_nodes/Interpolate/", ".cache/huggingface/hub/models--a--b/"
	weights := strings.Repeat("w", 100<<10)
	shared := map[string]string{pack + "ckpts/rife.pth": weights, pack + "ckpts/config.json": "{}", hub + "blobs/1f": weights, hub + "refs/main": "c0"}
	share := t.TempDir()
	m := newMachine(t, share)
	must(t, m.restart())
	m.run("alice", `{}`, nil, func() {
		write(t, m.home(pack+"ckpts/before.pth"), "private")
		start := nextFileTime(t)
		for name, content := range shared {
			write(t, m.home(name), content)
		}
		must(t, os.MkdirAll(m.home(hub+"snapshots/c0"), 0o755))
		must(t, os.Symlink("../../blobs/1f", m.home(hub+"snapshots/c0/model.safetensors")))
		write(t, m.home(pack+"ckpts/frame.png"), "private")
		write(t, m.home(pack+"last-prompt.json"), "private")
		end := nextFileTime(t)
		write(t, m.home(pack+"ckpts/after.pth"), "private")
		m.set(func() { m.report = map[string]any{"prompts": 1, "downloads": [][2]int64{{start, end}}} })
	})
	shared[hub+"snapshots/c0/model.safetensors"] = weights
	hasDownloads := func(m *machine, who string) func() {
		return func() {
			for name, content := range shared {
				if read(m.home(name)) != content {
					t.Errorf("%s does not have %s", who, name)
				}
			}
		}
	}
	m.run("alice", `{}`, nil, hasDownloads(m, "the user who downloaded it"))
	m.run("bob", `{}`, nil, hasDownloads(m, "the next user"))
	for deadline := time.Now().Add(time.Minute); read(filepath.Join(share, pack, "ckpts/rife.pth")) == ""; time.Sleep(time.Millisecond) { // It is copied last.
		if time.Now().After(deadline) {
			t.Fatal("the downloads did not reach the shared volume")
		}
	}
	for _, dir := range []string{share, m.path("rooms/pack-downloads")} {
		if found := filesWith(t, dir, "private"); len(found) > 0 {
			t.Errorf("shared by mistake: %q", found)
		}
	}
	next := newMachine(t, share)
	must(t, next.restart())
	next.run("bob", `{}`, nil, hasDownloads(next, "the next machine"))

	plain := newMachine(t, share)
	plain.launch.PackDir = ""
	must(t, plain.restart())
	if _, err := os.Stat(plain.home(pack)); err == nil {
		t.Error("an environment without the pack has a folder for it, which ComfyUI would fail to import")
	}
}
