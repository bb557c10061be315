//go:build e2e

package e2e_test

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/downloads"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

// libraryIndex is a package index with setuptools and a test's own libraries.
type libraryIndex struct {
	dir, url string
	// traces is a folder in which anybody may write, and calls counts the requests for /call.
	traces          string
	calls, archives atomic.Int32
}

func newLibraryIndex(t *testing.T) *libraryIndex {
	t.Helper()
	if runtime.GOOS != "linux" || os.Geteuid() != 0 && sandbox.CheckLandlock() != nil {
		t.Skip("building requires Linux, and root or Landlock")
	}
	wheels, err := downloads.PythonIndex("setuptools==80.9.0", "tqdm==4.67.1")
	if err != nil {
		t.Fatal(err)
	}
	x := &libraryIndex{dir: t.TempDir(), traces: t.TempDir()}
	shell(t, x.traces, "chmod 777 .; chmod 755 ..; cp -R '"+wheels+"'/*/ '"+x.dir+"'") // Builds never run as root.
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/call" {
			x.calls.Add(1)
			return
		}
		if strings.HasSuffix(r.URL.Path, ".tar.gz") {
			x.archives.Add(1)
		}
		http.FileServer(http.Dir(x.dir)).ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	x.url = server.URL
	return x
}

// trace is Python that tries to leave a file and to call the index, then sets RAN to the user and the outcome.
func (x *libraryIndex) trace(name string) string {
	return fmt.Sprintf(`import contextlib, os, urllib.request
with contextlib.suppress(OSError): open(%q, "w").close()
RAN = "as root" if os.getuid() == 0 else "unprivileged"
try: urllib.request.urlopen(%q)
except OSError: RAN += ", offline"
`, filepath.Join(x.traces, name), x.url+"/call")
}

// project is a library whose setup.py generates its only module.
func (x *libraryIndex) project(name, value, options string) map[string]string {
	return map[string]string{"setup.py": x.trace(name) + fmt.Sprintf(`import setuptools
open("%[1]s.py", "w").write("RAN, VALUE = %%r, %%r" %% (RAN, %[2]s))
setuptools.setup(name=%[1]q, version="1.0", py_modules=[%[1]q], %[3]s)
`, name, value, options)}
}

func (x *libraryIndex) addArchive(t *testing.T, name string, files map[string]string) {
	t.Helper()
	dir := filepath.Join(x.dir, name)
	write(t, filepath.Join(dir, name+"-1.0"), files)
	shell(t, dir, fmt.Sprintf("tar -czf %s-1.0.tar.gz %[1]s-1.0; rm -r %[1]s-1.0", name))
}

func (x *libraryIndex) addWheel(t *testing.T, name, version string, requires ...string) {
	t.Helper()
	metadata := "Metadata-Version: 2.1\nName: " + name + "\nVersion: " + version + "\n"
	for _, library := range requires {
		metadata += "Requires-Dist: " + library + "\n"
	}
	var raw bytes.Buffer
	z, info := zip.NewWriter(&raw), name+"-"+version+".dist-info/"
	err := z.AddFS(os.DirFS(write(t, t.TempDir(), map[string]string{
		name + ".py":      fmt.Sprintf("VERSION = %q", version),
		info + "METADATA": metadata,
		info + "WHEEL":    "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
		info + "RECORD":   "",
	})))
	if err := errors.Join(err, z.Close()); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(x.dir, name), map[string]string{name + "-" + version + "-py3-none-any.whl": raw.String()})
}

func (x *libraryIndex) startGPU(t *testing.T, s packShop, source string) *e2e.Agent {
	me, _ := os.Executable() // see starterWithEnv
	// Any user can run the system's Python, unlike one in a home folder.
	env := []string{"UV_DEFAULT_INDEX=" + x.url, "PATH=/usr/bin:" + os.Getenv("PATH") + ":" + filepath.Dir(me)}
	return s.starterWithEnv(t, "verda", env, "--comfyui-version=1.0.0", "--comfyui-source=file://"+source)
}

func TestPackIsBuiltFromTheApprovedCommitsOnlyAfterApproval(t *testing.T) {
	t.Parallel()
	x, s := newLibraryIndex(t), newPackShop(t)
	x.addWheel(t, "buildtool", "2.0")
	x.addArchive(t, "inner", x.project("inner", "1", ""))
	outer := x.project("outer", `__import__("buildtool").VERSION`, `install_requires=["inner"]`)
	outer["pyproject.toml"] = "[build-system]\nrequires = ['setuptools', 'buildtool']\nbuild-backend = 'setuptools.build_meta'\n"
	x.addArchive(t, "outer", outer)
	library, part, repo := s.repos+"/library", s.repos+"/part", s.repos+"/grain"
	libraryCommit := release(t, library, "v1", x.project("forked", `"approved"`, ""))
	partCommit := release(t, part, "v1", map[string]string{"value.txt": "approved"})
	release(t, part, "v2", map[string]string{"value.txt": "newer"})

	files := pack("Grain", `import forked, inner, outer, pathlib
here = pathlib.Path(__file__).parent
for ran in (forked.RAN, inner.RAN, outer.RAN, (here / "generated.txt").read_text()):
    assert ran == "unprivileged, offline", ran
assert (forked.VALUE, outer.VALUE, (here / "vendor/part/value.txt").read_text()) == ("approved", "2.0", "approved")
assert not (here / "link").exists()`, "1")
	files["requirements.txt"] = "outer\ngit+file://" + library + "\n"
	files[".gitmodules"] = "[submodule \"part\"]\npath = vendor/part\nurl = ../part\n"
	files["install.py"] = x.trace("install.py") + `import outer, subprocess, sys
subprocess.check_call([sys.executable, "-m", "pip", "install", "-r", "requirements.txt", "optional-extra"])
import folder_paths
os.makedirs(folder_paths.models_dir + "/grain")
open("generated.txt", "w").write(RAN)
os.chmod("generated.txt", 0o666)
os.symlink("/etc/passwd", "link")
import traceback
try: raise ValueError("could not download the model")
except ValueError: traceback.print_exc()`
	shell(t, write(t, repo, files), "git init -q; mkdir -p vendor/part; git update-index --add --cacheinfo 160000,"+partCommit+",vendor/part")
	commit := release(t, repo, "v1", nil)

	comfyUI := releases(t)
	shell(t, comfyUI, "git tag -d v1.0.0")
	release(t, comfyUI, "v1.0.0", map[string]string{"folder_paths.py": "import os\nmodels_dir = os.path.dirname(os.path.realpath(__file__)) + '/models'"})
	gpu := x.startGPU(t, s, comfyUI)
	does(t, s.Agent, "pack", "add", "file://"+repo)
	s.says(t, "builds outer 1.0 from source after approval", "pack", "show", "grain")
	report := does(t, s.Agent, "pack", "show", "grain")
	t.Log(report)
	for _, want := range []string{part + " at " + partCommit, library + " at " + libraryCommit, "install.py, which will be run", "Nothing has been built or run yet"} {
		if !strings.Contains(report, want) {
			t.Errorf("the report lacks %q", want)
		}
	}
	if traces := shell(t, x.traces, "ls"); traces != "" || x.calls.Load() != 0 || x.archives.Load() != 0 {
		t.Fatalf("before approval: traces %q, %d calls, %d source archives downloaded", traces, x.calls.Load(), x.archives.Load())
	}

	release(t, library, "v2", x.project("forked", `"newer"`, ""))
	does(t, s.Agent, "pack", "approve", "grain", commit)
	e2e.Until(t, installLimit(), "the pack has been installed or disabled", func() bool { return planOf(t, s.Agent).Packs[0].Said != "" })
	got := planOf(t, s.Agent).Packs[0]
	if got.State != operations.Approved {
		t.Fatalf("the pack is %s: %s", got.State, got.Said)
	}
	said := got.Said
	for _, want := range []string{"weren't installed: optional-extra\n", "weren't kept: link", "could not download the model"} {
		if !strings.Contains(said, want) {
			t.Errorf("the warning lacks %q:\n%s", want, said)
		}
	}
	if x.calls.Load() != 0 || sandbox.CheckLandlock() == nil && shell(t, x.traces, "ls") != "" {
		t.Errorf("the code escaped: %d calls, traces %q", x.calls.Load(), shell(t, x.traces, "ls"))
	}
	installed := shell(t, gpu.StateDir+"-comfyui/software", "ls -d $PWD/environment-*/custom_nodes")
	err := filepath.Walk(installed, func(path string, info fs.FileInfo, err error) error {
		if err == nil && (info.Mode()&0o022 != 0 || int(info.Sys().(*syscall.Stat_t).Uid) != os.Geteuid()) {
			t.Errorf("%s can be changed by others: %v", path, info.Mode())
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

func TestFailedBuildsAreBlamedAndTorchaudioIsProvided(t *testing.T) {
	t.Parallel()
	x, s, source := newLibraryIndex(t), newPackShop(t), releases(t)
	for _, library := range []string{"torch 2.9.0", "torchaudio 2.8.0", "torchaudio 2.9.0", "torchaudio 2.9.1", "triton 3.0"} {
		name, version, _ := strings.Cut(library, " ")
		x.addWheel(t, name, version)
	}
	shell(t, source, "git tag -d v1.0.0")
	release(t, source, "v1.0.0", map[string]string{"requirements.txt": "tqdm\ntorch"})
	x.addArchive(t, "downloader", map[string]string{"setup.py": fmt.Sprintf("import urllib.request\nurllib.request.urlopen(%q)", x.url+"/call")})
	unapproved := s.repos + "/unapproved"
	release(t, unapproved, "v1", x.project("unapproved", "1", ""))
	x.addArchive(t, "indirect", x.project("indirect", "1", `install_requires=["unapproved @ git+file://localhost`+unapproved+`"]`))

	s.approve(t, "audio", "import torchaudio, triton\nassert torchaudio.VERSION == '2.9.0'", map[string]string{"requirements.txt": "torch>=99\ntriton"})
	s.approve(t, "online", "", map[string]string{"requirements.txt": "downloader"})
	s.approve(t, "linked", "", map[string]string{"requirements.txt": "indirect"})
	s.approve(t, "scripted", "import cloned", map[string]string{"install.py": "import os\nos.system('git clone " + x.url + "/call cloned')"})
	x.startGPU(t, s, source)
	e2e.Until(t, installLimit(), "the last pack is disabled", func() bool { return planOf(t, s.Agent).Packs[3].State == operations.Broken })
	if audio := planOf(t, s.Agent).Packs[0]; audio.State != operations.Approved {
		t.Fatalf("audio is %s: %s", audio.State, audio.Said)
	}
	s.expect(t, []string{"audio"}, map[string]string{"online": "downloader 1.0 couldn't be built", "linked": "unapproved", "scripted": "install.py tried to use the network"})
	if _, err := os.Stat(filepath.Join(x.traces, "unapproved")); err == nil || x.calls.Load() != 0 {
		t.Errorf("code ran unconfined: %d calls, %v", x.calls.Load(), err)
	}
}

func TestLibrariesGetTheVersionsThatPipWouldChoose(t *testing.T) {
	t.Parallel()
	x, s := newLibraryIndex(t), newPackShop(t)
	// The stable release needs two source archives, and the pre-release needs none.
	x.addWheel(t, "framework", "1.3", "grammar==1.0", "lexer")
	x.addWheel(t, "framework", "1.4rc1")
	// These have a wheel only for an older version, and the second one's build fails.
	x.addWheel(t, "newer", "0.9")
	x.addWheel(t, "fragile", "0.9")
	x.addArchive(t, "fragile", map[string]string{"setup.py": "raise SystemExit('no compiler')"})
	// Its newest version is for another platform, and its only archive is older than its wheel.
	x.addWheel(t, "native", "1.5")
	shell(t, x.dir, "cp native/native-1.5-py3-none-any.whl native/native-2.0-py3-none-win_amd64.whl")
	for _, name := range []string{"grammar", "lexer", "newer", "native"} {
		x.addArchive(t, name, x.project(name, "1", ""))
	}
	x.startGPU(t, s, releases(t))

	files := pack("Grain", `import grammar, lexer, newer
from importlib.metadata import version
got = [version(name) for name in ("framework", "newer", "fragile", "native")]
assert got == ["1.3", "1.0", "0.9", "1.5"], got
assert {grammar.RAN, lexer.RAN, newer.RAN} == {"unprivileged, offline"}`, "1")
	files["requirements.txt"] = "framework>=1.3\nnewer\nfragile\nnative\n"
	commit := release(t, s.repos+"/grain", "v1", files)
	does(t, s.Agent, "pack", "add", "file://"+s.repos+"/grain")
	s.says(t, "builds fragile 1.0, grammar 1.0, lexer 1.0, newer 1.0 from source after approval", "pack", "show", "grain")
	if n := x.archives.Load(); n != 0 {
		t.Fatalf("%d source archives were downloaded before approval", n)
	}
	does(t, s.Agent, "pack", "approve", "grain", commit)
	s.expect(t, []string{"grain"}, nil)
	if x.calls.Load() != 0 {
		t.Errorf("a build ran unconfined: %d calls", x.calls.Load())
	}
}
