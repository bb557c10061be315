//go:build real

package workspace_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/gpu/internal/workspace"
)

func TestRealHookContract(t *testing.T) {
	e2e.RequireComfyUI(t)
	checkHookContract(t, func(host *workspace.Host) string {
		base, job := t.TempDir(), host.JobDir()
		paths := filepath.Join(base, "paths.yaml")
		write(t, paths, fmt.Sprintf("hook:\n  custom_nodes: %q\n", host.HookDir()))
		return e2e.StartComfyUI(t, base, "--extra-model-paths-config", paths, "--temp-directory", job,
			"--input-directory", filepath.Join(job, "input"), "--output-directory", filepath.Join(job, "output")).Base
	})
}
