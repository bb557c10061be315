package workspace_test

import (
	"errors"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gpu/internal/workspace"
)

func TestEachJobSeesOnlyItsUsersFiles(t *testing.T) {
	m := started(t)
	times := map[int64]bool{}
	for _, user := range []cluster.User{"alice", "bob"} {
		own := "of " + string(user)
		m.run(user, `{}`, map[string]string{"clip.mp4": own, "seq/1.png": own, "shot/a.png [output]": own}, func() {
			for _, name := range []string{"clip.mp4", "input/clip.mp4", "seq/1.png", "output/shot/a.png"} {
				if got := read(m.job(name)); got != own {
					t.Errorf("%s reads %q in %s", user, got, name)
				}
			}
			info, err := os.Stat(m.job("clip.mp4"))
			must(t, err)
			times[info.ModTime().Unix()] = true
		})
	}
	if len(times) != 2 {
		t.Error("different contents have the same file time, by which node packs cache")
	}
}

func TestNothingAJobLeavesReachesTheNextUser(t *testing.T) {
	const secret = "alice's frames"
	for _, ending := range []string{"normally", "with a crash"} {
		t.Run(ending, func(t *testing.T) {
			m := started(t)
			j := m.prepare("alice", `{}`, map[string]string{"clip.mp4": secret})
			must(t, j.Begin(t.Context()))
			for _, name := range []string{
				m.job("output/a.png"), m.job("temp/a.png"), m.job("tmp/a.png"), m.job("a.png"), m.job("../a.png"), m.home(".cache/a.png"),
				m.home("ComfyUI/a.png"), m.home("ComfyUI/user/a.png"), m.home("ComfyUI/models/loras/a.safetensors"),
				m.home("ComfyUI/custom_nodes/Interpolate/a.pth"), m.home("ComfyUI/custom_nodes/Interpolate/__init__.py"),
			} {
				write(t, name, secret)
			}
			if ending == "normally" {
				must(t, j.End(t.Context()))
			} else {
				must(t, m.restart())
			}
			check := func() {
				for _, dir := range []string{m.Live(), m.path("rooms/0-runtime"), m.path("rooms/pack-downloads"), m.path("packs"), m.path("ComfyUI")} {
					if found := filesWith(t, dir, secret); len(found) > 0 {
						t.Errorf("still within ComfyUI's reach: %q", found)
					}
				}
			}
			check()
			m.run("bob", `{}`, nil, check)
			if got := delivered(t, j); len(got) != 2 {
				t.Errorf("alice's results are %q, want output/a.png and the one at the top", got)
			}
		})
	}
}

func TestReusedUsernameGetsANewHome(t *testing.T) {
	const secret, prompt = "the first course's frames", `{"1": {"class_type": "LoadPath", "inputs": {"video": "a.mp4"}}}`
	m := started(t)
	var before, after string
	m.run("user001", prompt, nil, func() {
		write(t, m.home(".cache/a.png"), secret)
		m.set(func() { before = m.keys["1"] })
	})
	m.course = "2"
	m.run("user001", prompt, nil, func() {
		if found := filesWith(t, m.dir, secret); len(found) > 0 {
			t.Errorf("the previous person's files remain: %q", found)
		}
		m.set(func() { after = m.keys["1"] })
	})
	if before == after {
		t.Errorf("both people have the cache key %q", before)
	}
}

func TestPacksKeepWhatTheyWriteForTheSameUser(t *testing.T) {
	m := newMachine(t, "")
	must(t, m.Reset(m.launch))
	settings := m.home("ComfyUI/custom_nodes/Interpolate/settings.json")
	write(t, settings, "written while loading")
	must(t, os.Mkdir(m.job("output/made-by-a-pack"), 0o755))
	m.Started(m)
	must(t, m.Ready(t.Context()))

	m.run("alice", `{}`, nil, func() { write(t, settings, "alice's") })
	for user, want := range map[cluster.User]string{"alice": "alice's", "bob": "written while loading"} {
		m.run(user, `{}`, nil, func() {
			if got := read(settings); got != want {
				t.Errorf("%s reads the settings %q, want %q", user, got, want)
			}
			must(t, os.WriteFile(m.job("output/made-by-a-pack/a"), nil, 0o600))
			if read(m.home("ComfyUI/comfy/sd.py")) == "" || read(m.home("ComfyUI/models/LLM/words.bin")) == "" {
				t.Error("the copy of ComfyUI's folder is incomplete")
			}
		})
	}
}

func TestChildrenEndBeforeTheFoldersAreSwapped(t *testing.T) {
	m := started(t)
	before := m.killed
	m.run("alice", `{}`, map[string]string{"marker": "x"}, func() {})
	if m.killed != before+1 || !m.liveAtEnd {
		t.Errorf("children were ended %d times; the workspace was still in place: %t", m.killed-before, m.liveAtEnd)
	}
}

func TestNextJobWaitsForOneThatIsStillRunning(t *testing.T) {
	m := started(t)
	first, second := m.prepare("alice", `{}`, map[string]string{"a": "alice's"}), m.prepare("bob", `{}`, map[string]string{"a": "bob's"})
	must(t, first.Begin(t.Context()))
	m.set(func() { m.busy = true })
	if err := first.End(t.Context()); err == nil {
		t.Error("a running job was ended")
	}
	first.Close()
	if err := second.Begin(t.Context()); !errors.Is(err, workspace.ErrStuck) || read(m.job("a")) != "alice's" {
		t.Errorf("the next job began with %v, and the running one reads %q", err, read(m.job("a")))
	}
	m.set(func() { m.busy = false })
	must(t, second.Begin(t.Context()))
	if found := filesWith(t, m.path("rooms"), "alice's"); len(found) > 0 || read(m.job("a")) != "bob's" {
		t.Errorf("the closed job left %q", found)
	}
}

func TestJobPreparedBeforeARestartDoesNotBegin(t *testing.T) {
	m := started(t)
	j := m.prepare("alice", `{}`, nil)
	must(t, m.restart())
	if err := j.Begin(t.Context()); !errors.Is(err, workspace.ErrNotReady) {
		t.Errorf("got %v, want ErrNotReady", err)
	}
}

func TestResultsAreNewAndChangedRegularFiles(t *testing.T) {
	m := started(t)
	write(t, m.path("secret"), "the agent's")
	j := m.run("alice", `{}`, map[string]string{"notes.txt": "one", "clip.mp4": "clip", "old.png [output]": "old"}, func() {
		write(t, m.job("notes.txt"), "one two")
		write(t, m.job("output/exr/0001.exr"), "frame")
		write(t, m.job("shots/a.png"), "relative")
		write(t, m.job("temp/preview.png"), "not shown")
		write(t, m.job("tmp/scratch"), "scratch")
		must(t, os.Symlink(m.path("secret"), m.job("output/link.png")))
		must(t, os.Symlink(m.dir, m.job("output/folder")))
		must(t, syscall.Mkfifo(m.job("output/pipe.mp4"), 0o600))
	})
	want := []string{"input/notes.txt=one two", "output/exr/0001.exr=frame", "output/shots/a.png=relative"}
	if got := delivered(t, j); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	for _, name := range []string{"output/link.png", "output/folder/secret", "output/pipe.mp4", "output/old.png", "../secret", "output/missing"} {
		if _, _, err := j.Open(name); !errors.Is(err, workspace.ErrNoResult) {
			t.Errorf("opening %s gives %v, want ErrNoResult", name, err)
		}
	}
}

func TestSelfCheckCatchesEachFault(t *testing.T) {
	first, last := "", ""
	for want, fault := range map[string]func(*machine){
		"custom node":                func(m *machine) { m.noHook = true },
		"was not saved":              func(m *machine) { m.checkJob = func(string) (string, bool) { return "", false } },
		"outside":                    func(m *machine) { m.checkJob = func(string) (string, bool) { return "outside", true } },
		"patch of execution.execute": func(m *machine) { m.bypassed = []string{"caching.get_data_key", "execution.execute"} },
		"repeated job": func(m *machine) {
			m.checkJob = func(in string) (string, bool) {
				fresh := in != last
				last = in
				return in, fresh
			}
		},
		"cached data": func(m *machine) {
			m.checkJob = func(in string) (string, bool) {
				if first == "" || in == "" { // An empty file begins the check of strict mode.
					first = in
				}
				return first, true
			}
		},
	} {
		m := newMachine(t, "")
		m.set(func() { fault(m) })
		if failed, ok := errors.AsType[*workspace.CheckError](m.restart()); !ok || !strings.Contains(failed.Reason, want) {
			t.Errorf("got %v, want a failure about %q", failed, want)
		}
		j, err := m.NewJob("prompt", "alice")
		must(t, err)
		if err := j.Begin(t.Context()); !errors.Is(err, workspace.ErrNotReady) {
			t.Errorf("%s: a job began with %v", want, err)
		}
		j.Close()
	}
}
