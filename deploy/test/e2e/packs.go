package e2e

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/internal/downloads"
)

// packData is relative to any of the test packages in deploy/test.
const packData = "../e2e/testdata/packs"

// PackFixture holds a copy of ComfyUI, a tiny checkpoint and copies of node packs. LaunchPlain and
// StartWorkshop run them with and without the agent.
type PackFixture struct {
	// Root contains everything. Every user can read it, because the agent may run ComfyUI as another one.
	Root string
	// Models has checkpoints/tiny.safetensors and loras/darken.safetensors. With the real packs it
	// also has diffusion_models/tiny.gguf.
	Models string
	// Server is the loopback server from which packs download, and Routes takes further handlers for it.
	Server string
	Routes *http.ServeMux

	python    string
	packs     []fixturePack
	libraries string // for the plain ComfyUI's PYTHONPATH; "" if the packs need none

	mu        sync.Mutex
	downloads map[string]int
}

type fixturePack struct {
	name, dir, commit string
	hasScripts        bool
}

// RequirePacks returns the folder with Git clones of the real node packs, or skips the test.
func RequirePacks(t testing.TB) string {
	t.Helper()
	dir := os.Getenv("COMFYUME_PACKS_DIR")
	if dir == "" {
		t.Skip("optional: needs clones of the real node packs: make test-real PACKS_DIR=...")
	}
	return dir
}

// NewPackFixture returns a fixture without any packs.
func NewPackFixture(t testing.TB) *PackFixture {
	t.Helper()
	source := RequireComfyUI(t)
	root, err := os.MkdirTemp("", "comfyume-packs-")
	must(t, err)
	t.Cleanup(func() {
		runProgram(t, nil, "chmod", "-R", "u+rwX", root) // The agent makes some folders read-only.
		must(t, os.RemoveAll(root))
	})
	must(t, os.Chmod(root, 0o755))
	f := &PackFixture{
		Root: root, Models: filepath.Join(root, "models"), Routes: http.NewServeMux(),
		python: filepath.Join(source, ".venv/bin/python"), downloads: map[string]int{},
	}
	server := httptest.NewServer(f.Routes)
	t.Cleanup(server.Close)
	f.Server = server.URL
	f.Routes.HandleFunc("GET /downloads/", f.serveDownload)
	must(t, os.Mkdir(f.DownloadPath(""), 0o755))
	runProgram(t, nil, f.python, filepath.Join(packData, "write_checkpoint.py"), f.Models)
	return f
}

// NewRealPacks returns a fixture with the seven real packs that work with ComfyUI 0.29. The first
// run downloads their Python libraries into the user's cache folder.
func NewRealPacks(t testing.TB) *PackFixture {
	t.Helper()
	clones := RequirePacks(t)
	f := NewPackFixture(t)
	for _, name := range []string{"ComfyUI-VideoHelperSuite", "ComfyUI-KJNodes", "rgthree-comfy", "ComfyUI-Custom-Scripts", "ComfyUI-GGUF", "ComfyUI-HQ-Image-Save"} {
		f.AddPack(t, filepath.Join(clones, name))
	}
	interpolation := filepath.Join(clones, "ComfyUI-Frame-Interpolation")
	f.AddPack(t, interpolation, Patch{File: "vfi_utils.py", Old: `"https://`, New: `"` + f.Server + "/downloads/"})
	f.libraries = f.installLibraries(t)
	runProgram(t, []string{"PYTHONPATH=" + f.libraries, "PYTHONDONTWRITEBYTECODE=1"},
		f.python, filepath.Join(packData, "write_pack_models.py"), f.Models, interpolation, f.DownloadPath("rife49.pth"))
	return f
}

// Patch replaces text in a file of the fixture's copy of a pack.
type Patch struct{ File, Old, New string }

// AddPack copies the pack in dir into a new Git repository.
func (f *PackFixture) AddPack(t testing.TB, dir string, patches ...Patch) {
	t.Helper()
	pack := fixturePack{name: filepath.Base(dir), dir: filepath.Join(f.Root, "repositories", filepath.Base(dir))}
	copyFolder(t, dir, pack.dir, ".git", "__pycache__")
	for _, patch := range patches {
		file := filepath.Join(pack.dir, patch.File)
		text, err := os.ReadFile(file)
		must(t, err)
		if !bytes.Contains(text, []byte(patch.Old)) {
			t.Fatalf("%s of %s does not contain %s", patch.File, pack.name, patch.Old)
		}
		must(t, os.WriteFile(file, bytes.ReplaceAll(text, []byte(patch.Old), []byte(patch.New)), 0o644))
	}
	code, err := os.ReadFile(filepath.Join(pack.dir, "__init__.py"))
	must(t, err)
	pack.hasScripts = bytes.Contains(code, []byte("WEB_DIRECTORY"))
	git := func(args ...string) string {
		return runProgram(t, nil, "git", append([]string{"-C", pack.dir, "-c", "user.name=test", "-c", "user.email=test@example.net", "-c", "core.compression=0"}, args...)...)
	}
	git("init", "--quiet")
	git("add", "--all", "--force")
	git("commit", "--quiet", "--no-gpg-sign", "--message=Copy for a test")
	pack.commit = strings.TrimSpace(git("rev-parse", "HEAD"))
	f.packs = append(f.packs, pack)
}

// DownloadPath returns where to put a file that Server offers under any path below /downloads/.
func (f *PackFixture) DownloadPath(name string) string {
	return filepath.Join(f.Root, "downloads", name)
}

// Downloads returns how often a file has been requested from Server.
func (f *PackFixture) Downloads(name string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.downloads[name]
}

func (f *PackFixture) serveDownload(w http.ResponseWriter, r *http.Request) {
	name := path.Base(r.URL.Path)
	f.mu.Lock()
	f.downloads[name]++
	f.mu.Unlock()
	http.ServeFile(w, r, f.DownloadPath(name))
}

// libraryList returns the path of the file that pins the real packs' libraries.
func libraryList(t testing.TB) string {
	t.Helper()
	list, err := filepath.Abs(filepath.Join(packData, "libraries.txt"))
	must(t, err)
	return list
}

// packCache returns a folder that outlives the test.
func packCache(t testing.TB) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	must(t, err)
	dir := filepath.Join(cache, "comfyume-test-packs")
	must(t, os.MkdirAll(dir, 0o755))
	return dir
}

// installLibraries returns a folder with the pinned libraries, and installs them if it is missing.
func (f *PackFixture) installLibraries(t testing.TB) string {
	t.Helper()
	pins, err := os.ReadFile(libraryList(t))
	must(t, err)
	version := runProgram(t, nil, f.python, "--version")
	dir, err := downloads.Cached(version+string(pins), func(dir string) error {
		runProgram(t, nil, "python3", "-m", "pip", "--python", f.python, "install", "--quiet", "--no-deps", "--no-compile", "--only-binary=:all:",
			"--target", dir, "--requirement", libraryList(t))
		return nil
	})
	must(t, err)
	return dir
}

// copyComfyUI copies ComfyUI's source without its data, because packs write into that folder.
func (f *PackFixture) copyComfyUI(t testing.TB, to string, withPacks bool) {
	t.Helper()
	source := RequireComfyUI(t)
	copyFolder(t, source, to, ".git", ".venv", "venv", "custom_nodes", "models", "input", "output", "temp", "user", "tests", "tests-unit", "comfyui_detail.log")
	must(t, os.Symlink(filepath.Join(source, ".venv"), filepath.Join(to, ".venv")))
	for _, name := range []string{"custom_nodes", "models", "input", "output"} {
		must(t, os.Mkdir(filepath.Join(to, name), 0o755))
	}
	if withPacks {
		for _, pack := range f.packs {
			copyFolder(t, pack.dir, filepath.Join(to, "custom_nodes", pack.name), ".git")
		}
	}
}

// copyFolder copies a folder without some of its top-level entries, and lets every user read the copy.
func copyFolder(t testing.TB, from, to string, except ...string) {
	t.Helper()
	entries, err := os.ReadDir(from)
	must(t, err)
	must(t, os.MkdirAll(to, 0o755))
	args := []string{"-R"}
	for _, entry := range entries {
		if !slices.Contains(except, entry.Name()) {
			args = append(args, filepath.Join(from, entry.Name()))
		}
	}
	runProgram(t, nil, "cp", append(args, to)...)
	runProgram(t, nil, "chmod", "-R", "u+w,a+rX", to)
}

// runProgram runs a program that must succeed, and returns its standard output.
func runProgram(t testing.TB, env []string, name string, args ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.Command(name, args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), env...), &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, &stderr)
	}
	return string(out)
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
