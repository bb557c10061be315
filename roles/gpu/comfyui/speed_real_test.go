//go:build real

package comfyui_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func TestRealSpeedPatches(t *testing.T) {
	dir := e2e.RequireComfyUI(t)
	cmd := exec.CommandContext(t.Context(), filepath.Join(dir, ".venv/bin/python"), "-B", "testdata/check_speed.py", dir)
	cmd.Env = append(os.Environ(), "THP_MEM_ALLOC_ENABLE=1")
	output, err := cmd.CombinedOutput()
	if err != nil {
		t.Error(err)
	}
	t.Logf("%s", output)
}
