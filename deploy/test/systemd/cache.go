//go:build linux && real

package systemd

import (
	"archive/zip"
	"cmp"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/deploy/test/internal/downloads"
	"github.com/ahelme/comfyume/roles/backup/s3test"
)

// Tests run in this package's folder.
const (
	debianScript = "../debian.sh"
	layersScript = "layers.sh"
)

// cacheDir holds the layers. Its name changes with the scripts that build them.
func cacheDir(t testing.TB) string {
	t.Helper()
	root, err := os.UserCacheDir()
	must(t, err)
	sum := sha256.Sum256([]byte(readFile(t, debianScript) + readFile(t, layersScript)))
	return filepath.Join(root, "comfyume", fmt.Sprintf("systemd-%x", sum[:6]))
}

// prepareCache downloads whatever is missing. Other test runs wait for it.
func prepareCache(t testing.TB, o Options) {
	t.Helper()
	cache := cacheDir(t)
	must(t, os.MkdirAll(cache, 0o700))
	if o.R2 {
		s3test.Start(t).Kill() // This builds it.
	}
	output(t, exec.Command("go", "mod", "download")) // install.sh also builds for platforms whose modules no test has needed.
	layers := []string{"base", "packages"}
	if o.VMs {
		layers = append(layers, "vm")
	}
	debian, err := filepath.Abs(debianScript)
	must(t, err)
	for _, layer := range layers {
		buildOnce(t, filepath.Join(cache, layer), func() {
			t.Logf("building the %s layer in %s", layer, cache)
			output(t, exec.Command("unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", layersScript, cache, debian, layer))
		})
	}
	buildOnce(t, uvWheelDir(t), func() {
		output(t, exec.Command("python3", "-m", "pip", "download", "--no-deps", "--only-binary=:all:", "--dest", uvWheelDir(t)+".new", "uv=="+uvVersion(t)))
		must(t, os.Rename(uvWheelDir(t)+".new", uvWheelDir(t)))
	})
}

// buildOnce calls build, which must create path last, unless path exists.
func buildOnce(t testing.TB, path string, build func()) {
	t.Helper()
	if _, err := os.Stat(path); err == nil {
		return
	}
	lock, err := os.Open(filepath.Dir(path))
	must(t, err)
	defer func() { must(t, lock.Close()) }()
	must(t, syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))
	if _, err := os.Stat(path); err != nil {
		build()
	}
}

// uvVersion is the version of uv that the agent downloads.
func uvVersion(t testing.TB) string {
	t.Helper()
	version, err := downloads.UVVersion()
	must(t, err)
	return version
}

func uvWheelDir(t testing.TB) string {
	t.Helper()
	return filepath.Join(cacheDir(t), "uv-"+uvVersion(t))
}

// fillUVCache makes sure that the user's uv cache has the real ComfyUI's libraries for Debian 12's
// Python, and returns the cache's folder.
func fillUVCache(t testing.TB, work string) string {
	t.Helper()
	wheels, err := filepath.Glob(filepath.Join(uvWheelDir(t), "*.whl"))
	if err != nil || len(wheels) != 1 {
		t.Fatalf("want one wheel in %s, got %v: %v", uvWheelDir(t), wheels, err)
	}
	wheel, err := zip.OpenReader(wheels[0])
	must(t, err)
	defer func() { must(t, wheel.Close()) }()
	program, err := fs.ReadFile(wheel, "uv-"+uvVersion(t)+".data/scripts/uv")
	must(t, err)
	uv := filepath.Join(work, "uv")
	writeFile(t, uv, string(program), 0o755)

	// The agent installs any version of the packages that only browsers need.
	lines := strings.Split(readFile(t, filepath.Join(realComfyUI(t), "requirements.txt")), "\n")
	for i, line := range lines {
		lines[i] = cmp.Or(operations.BrowserPackage.FindString(line), line)
	}
	requirements := filepath.Join(work, "requirements.txt")
	writeFile(t, requirements, strings.Join(lines, "\n"), 0o644)

	install := []string{
		"pip", "install", "--system-certs", "--no-config", "--python-version=3.11", "--link-mode=symlink",
		"--target", filepath.Join(work, "libraries"), "-r", requirements,
	}
	if exec.Command(uv, append(install, "--offline")...).Run() != nil {
		t.Log("downloading ComfyUI's libraries into the uv cache")
		output(t, exec.Command(uv, install...))
	}
	dir, err := exec.Command(uv, "cache", "dir").Output() // without its warnings
	must(t, err)
	return strings.TrimSpace(string(dir))
}

func realComfyUI(t testing.TB) string {
	t.Helper()
	dir := os.Getenv("COMFYUME_TEST_COMFYUI")
	if dir == "" {
		t.Fatal("COMFYUME_TEST_COMFYUI must name a git clone of ComfyUI; use `make test-real`")
	}
	return dir
}

func readFile(t testing.TB, path string) string {
	t.Helper()
	raw, err := os.ReadFile(path)
	must(t, err)
	return string(raw)
}
