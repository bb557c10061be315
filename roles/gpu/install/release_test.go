package install_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/deploy/test/race"
	"github.com/ahelme/comfyume/roles/gpu/install"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

func TestMain(m *testing.M) {
	sandbox.Main()
	os.Exit(m.Run())
}

// stubUV stands in for uv. It installs the packages in $UV_STUB_INDEX (name==version, the newest
// last) at the newest version that the constraints allow.
const stubUV = `#!/bin/sh
case "$1 $2" in
venv*)
	[ -z "$UV_STUB_NO_PYTHON" ] || { echo "No interpreter found"; exit 2; }
	mkdir -p .venv/bin; echo "version_info = 3.13.1" >.venv/pyvenv.cfg; : >.venv/bin/python;;
"pip list") cat "$5";;
"pip install")
	list=$4 names=$6 constraints=/dev/null excludes=/dev/null
	[ "$5" != -r ] || { names=$(cat "$6"); : >"$list"; }
	while shift && [ $# -gt 1 ]; do case $1 in --constraints) constraints=$2;; --excludes) excludes=$2;; esac; done
	! grep -qxF "${UV_STUB_UNBUILDABLE:-none}" "$constraints" || { echo "Failed to build" >&2; exit 1; }
	for name in $names; do
		! grep -qxF "${name%==*}" "$excludes" || continue
		want=$(echo "$name" | grep == || grep "^$name==" "$constraints" || echo "$name==")
		printf '%s\n' $UV_STUB_INDEX | grep -F "$want" | tail -1 | grep . || { echo "No solution found" >&2; exit 1; }
	done >>"$list";;
esac
`

type source struct {
	t   *testing.T
	dir string
}

func newSource(t *testing.T) source {
	t.Helper()
	race.SkipSlow(t) // each git and uv command starts this binary again
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("git is not installed")
	}
	uv := filepath.Join(t.TempDir(), "uv")
	if err := os.WriteFile(uv, []byte(stubUV), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("UV", uv)
	t.Setenv("UV_TORCH_BACKEND", "")
	t.Setenv("UV_STUB_INDEX", "numpy==1.0 torch==2.0+cu128")
	s := source{t, t.TempDir()}
	s.shell(`git init -q; printf 'numpy\ntorch\n' >requirements.txt; git add .`)
	return s
}

func (s source) shell(line string) string {
	s.t.Helper()
	cmd := exec.CommandContext(s.t.Context(), "sh", "-ec", line)
	cmd.Dir = s.dir
	cmd.Env = append(os.Environ(), "GIT_AUTHOR_NAME=a", "GIT_AUTHOR_EMAIL=a@example.net", "GIT_COMMITTER_NAME=a", "GIT_COMMITTER_EMAIL=a@example.net")
	out, err := cmd.CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s: %v\n%s", line, err, out)
	}
	return strings.TrimSpace(string(out))
}

// tag commits a main.py with some content, and returns the commit.
func (s source) tag(name, content string) string {
	return s.shell("echo " + content + " >main.py; git add .; git commit -qm a; git tag -f -am a " + name + " >/dev/null; git rev-parse HEAD")
}

func (s source) machine(driver string) *install.Installer {
	return &install.Installer{Dir: filepath.Join(s.t.TempDir(), "software"), Source: "file://" + s.dir, Torch: driver}
}

func release(t *testing.T, in *install.Installer, pin operations.Pinned, libraries ...string) install.Installed {
	t.Helper()
	got, err := in.Release(t.Context(), pin, func(operations.Phase) {})
	if err != nil || !slices.Equal(got.Lock.Libraries, libraries) || !got.Lock.Valid() || !got.Satisfies(pin) {
		t.Fatalf("got %+v (%v), want the libraries %q", got, err, libraries)
	}
	return got
}

func TestNewestIsTheHighestStableTag(t *testing.T) {
	s := newSource(t)
	in := s.machine("")
	s.tag("latest", "a")
	if got, err := in.Newest(t.Context()); err == nil {
		t.Errorf("a repository without releases gave %q", got)
	}
	s.shell("for tag in v0.9.0 v0.10.2 v0.10.10 v0.3.76 v0.11.0-rc1 v0.12.0rc1 v1.0 2.0.0 vendor/v3.0.0; do git tag -am a $tag; done; git branch v4.0.0")
	if got, err := in.Newest(t.Context()); got != "0.10.10" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
	if got, err := in.Releases(t.Context()); !slices.Equal(got, []string{"0.10.10", "0.10.2", "0.9.0", "0.3.76"}) || err != nil {
		t.Errorf("got the releases %q, %v", got, err)
	}
}

func TestLaterMachinesInstallWhatWasPinned(t *testing.T) {
	s := newSource(t)
	commit := s.tag("v1.0.0", "rehearsed")
	pin := operations.Pinned{Version: "1.0.0"}
	first := release(t, s.machine("CUDA 12.8"), pin, "numpy==1.0", "torch==2.0+cu128")
	if first.Commit != commit || !strings.HasSuffix(first.Lock.Platform, ", Python 3.13, CUDA 12.8") {
		t.Fatalf("got %+v, want the commit %s", first, commit)
	}

	// Newer libraries appear, and a machine installs them before it hears of the pin.
	t.Setenv("UV_STUB_INDEX", "numpy==1.0 numpy==2.0 torch==2.0+cu128 torch==3.0+cu130 extra==1.0")
	rival := s.machine("CUDA 12.8")
	before := release(t, rival, pin, "numpy==2.0", "torch==3.0+cu130")
	pin, _ = pin.With(first.Installation)
	s.tag("v1.0.0", "moved")
	after := release(t, rival, pin, "numpy==1.0", "torch==2.0+cu128")
	if main, err := os.ReadFile(filepath.Join(after.Dir, "main.py")); string(main) != "rehearsed\n" || after.Commit != commit {
		t.Errorf("after the tag moved, main.py is %q (%v)", main, err)
	}
	if before.Satisfies(pin) || after.Dir == before.Dir || !install.Whole(before.Dir) {
		t.Errorf("the folder in use was changed or kept: %s, then %s", before.Dir, after.Dir)
	}

	release(t, s.machine("CUDA 13.0"), pin, "numpy==1.0", "torch==3.0+cu130")

	pin.Locks[0].Libraries = []string{"extra==1.0", "numpy==1.0", "torch==2.5+cu128"} // one is not required, and one was withdrawn
	if got := release(t, s.machine("CUDA 12.8"), pin, "numpy==1.0", "torch==3.0+cu130"); pin.Matches(got.Installation) {
		t.Error("different libraries count as a match")
	}
}

func TestAPinnedLibraryThatDoesNotBuildIsReplaced(t *testing.T) {
	s := newSource(t)
	s.tag("v1.0.0", "a")
	t.Setenv("UV_STUB_UNBUILDABLE", "numpy==0.5")
	pin := operations.Pinned{Version: "1.0.0", Locks: []operations.Lock{{Platform: "other", Libraries: []string{"numpy==0.5"}}}}
	release(t, s.machine(""), pin, "numpy==1.0", "torch==2.0+cu128")
}

func TestBrowserPackagesCannotHoldBackAnInstallation(t *testing.T) {
	s := newSource(t)
	s.shell(`printf 'comfyui-frontend-package==2.0\ncomfyui-workflow-templates==2.0\ncomfyui-embedded-docs==2.0\n' >>requirements.txt`)
	s.tag("v1.0.0", "a")
	pin := operations.Pinned{Version: "1.0.0"}
	bare := release(t, s.machine(""), pin, "numpy==1.0", "torch==2.0+cu128")
	if args := install.FrontendArguments(bare.Dir); len(args) != 2 || args[0] != "--front-end-root" {
		t.Errorf("without its frontend, ComfyUI gets %q", args)
	}

	// An earlier agent pinned them, and the index has since changed.
	pin, _ = pin.With(bare.Installation)
	pin.Locks[0].Libraries = append([]string{"comfyui-frontend-package==2.0", "comfyui-workflow-templates-json==2.0"}, bare.Lock.Libraries...)
	t.Setenv("UV_STUB_INDEX", "numpy==1.0 numpy==2.0 torch==2.0+cu128 comfyui-frontend-package==1.0 comfyui-embedded-docs==3.0")
	got := release(t, s.machine(""), pin, "numpy==1.0", "torch==2.0+cu128")
	installed := s.shell("cat " + install.PythonOf(got.Dir))
	if !pin.Matches(got.Installation) || install.FrontendArguments(got.Dir) != nil || !strings.HasSuffix(installed, "frontend-package==1.0\ncomfyui-embedded-docs==3.0") {
		t.Errorf("got %+v with:\n%s", got, installed)
	}
}

func TestACommitOutsideTheTagsHistoryIsRefused(t *testing.T) {
	s := newSource(t)
	s.tag("v1.0.0", "a")
	pin := operations.Pinned{Version: "1.0.0", Commit: s.tag("other", "b")}
	if got, err := s.machine("").Release(t.Context(), pin, func(operations.Phase) {}); err == nil || !strings.Contains(err.Error(), "no longer contains the commit") || install.Whole(got.Dir) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestAFolderOfAnEarlierReleaseIsKept(t *testing.T) {
	s := newSource(t)
	s.tag("v1.0.0", "a")
	in, pin := s.machine(""), operations.Pinned{Version: "1.0.0"}
	old := release(t, in, pin, "numpy==1.0", "torch==2.0+cu128")
	s.shell("rm -rf .git " + filepath.Join(old.Dir, "comfyume-release.json"))
	pin, _ = pin.With(old.Installation)
	if got := release(t, in, pin, old.Lock.Libraries...); got.Dir != old.Dir {
		t.Errorf("it was installed again in %s", got.Dir)
	}
}

func TestMissingToolsAreNamed(t *testing.T) {
	s := newSource(t)
	s.tag("v1.0.0", "a")
	fails := func(want string) {
		t.Helper()
		if _, err := s.machine("").ComfyUI(t.Context(), "1.0.0", func(operations.Phase) {}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	t.Setenv("UV_STUB_NO_PYTHON", "1")
	fails("apt-get install python3")
	t.Setenv("PATH", t.TempDir())
	fails("apt-get install git")
}
