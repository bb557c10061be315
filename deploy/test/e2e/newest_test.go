//go:build e2e || real

package e2e_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// installLimit is reached only by an installation that hangs. A real ComfyUI has to download PyTorch.
func installLimit() time.Duration {
	if realComfyUI() != "" {
		return 30 * time.Minute
	}
	return 5 * time.Minute
}

// awaitPin waits until a workshop has pinned libraries.
func awaitPin(t *testing.T, s modelShop) (r status.Release) {
	t.Helper()
	e2e.Until(t, installLimit(), "the workshop has pinned a version", func() bool {
		r = planOf(t, s.Agent).Release
		return len(r.Locks) > 0
	})
	return r
}

// installedTqdm returns the versions of one library in a machine's ComfyUI folders.
func installedTqdm(t *testing.T, gpu *e2e.Agent) (versions []string) {
	t.Helper()
	found, err := filepath.Glob(gpu.StateDir + "-comfyui/software/comfyui-*/.venv/lib/*/site-packages/tqdm-*.dist-info")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range found {
		versions = append(versions, strings.Replace(strings.TrimSuffix(filepath.Base(path), ".dist-info"), "-", "==", 1))
	}
	return versions
}

// machineWithoutSettings starts a GPU machine that is given no ComfyUI and no version.
func machineWithoutSettings(t *testing.T, s modelShop, name, source, cache string, env ...string) *e2e.Agent {
	t.Helper()
	if shared := os.Getenv("UV_CACHE_DIR"); shared != "" {
		cache = shared
	}
	env = append(env, "UV_CACHE_DIR="+cache, "UV_COMPILE_BYTECODE=0")
	return s.starterWithEnv(t, name, env, "--comfyui-source=file://"+source)
}

func TestANewWorkshopPinsTheNewestComfyUI(t *testing.T) {
	t.Parallel()
	s, source, cache := shopWith(t, nil), releases(t), t.TempDir()
	release(t, source, "v1.9.0", map[string]string{"broken": ""})
	commit := shell(t, source, "git rm -q broken; git -c user.name=a -c user.email=a@example.net commit -qm a; git tag v1.10.0; git rev-parse HEAD")
	release(t, source, "v2.0.0-rc1", map[string]string{"broken": ""})

	// The first machine sees an older index than the second.
	const older = "tqdm==4.66.1"
	constraints := filepath.Join(write(t, t.TempDir(), map[string]string{"older.txt": older}), "older.txt")
	first := machineWithoutSettings(t, s, "first", source, cache, "UV_CONSTRAINT="+constraints)
	pinned := awaitPin(t, s)
	if pinned.Version != "1.10.0" || pinned.Commit != commit || pinned.Fallback != "" || !slices.Contains(pinned.Locks[0].Libraries, older) {
		t.Fatalf("pinned %+v, want 1.10.0 at %s with %s", pinned, commit, older)
	}

	// Before class the server restarts, and another release appears.
	s.Kill()
	s.Launch(t)
	s.Ready(t, time.Minute)
	release(t, source, "v1.11.0", nil)
	second := machineWithoutSettings(t, s, "second", source, cache)
	e2e.Until(t, installLimit(), "the second machine has run a job", func() bool {
		return slices.ContainsFunc(planOf(t, s.Agent).Machines, func(m status.SetUp) bool { return m.Node == "second" && m.Phase == "ready" })
	})
	list := func(gpu *e2e.Agent) string {
		return shell(t, gpu.StateDir+"-comfyui/software", "cat comfyui-1.10.0/comfyume-installed.txt")
	}
	if got := installedTqdm(t, second); !slices.Equal(got, []string{older}) || list(first) != list(second) {
		t.Errorf("the second machine has %q:\n%s\nthe first has:\n%s", got, list(second), list(first))
	}
	s.says(t, "Pinned: ComfyUI 1.10.0 at commit "+commit[:12], "comfyui", "ls")
	fmt.Printf("newest real=%t pinned=%s libraries=%d same_on_second_machine=%t\n", realComfyUI() != "", pinned.Version, len(pinned.Locks[0].Libraries), !t.Failed())
}
