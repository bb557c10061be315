//go:build e2e

package e2e_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// torchWithoutKernels has as much of PyTorch as the GPU check uses before it first computes.
const torchWithoutKernels = `device = str
float32 = None
def Generator(_):
    raise RuntimeError("CUDA error: no kernel image is available for execution on the device")
`

func TestABrokenGPUIsNotMistakenForABrokenRelease(t *testing.T) {
	t.Parallel()
	if realComfyUI() != "" {
		t.Skip("optional: replaces the stand-in's PyTorch")
	}
	s, source := shopWith(t, nil), releases(t)
	libraries := write(t, t.TempDir(), map[string]string{"torch.py": torchWithoutKernels})
	const computeFirst = "import importlib.util\nif importlib.util.find_spec('torch'):\n    import torch\n    torch.Generator('cuda')\n"
	release(t, source, "v1.1.0", map[string]string{"main.py": computeFirst + shell(t, ".", "cat testdata/main.py")})
	machineWithoutSettings(t, s, "verda", source, t.TempDir(), "PYTHONPATH="+libraries, "PYTHONDONTWRITEBYTECODE=1")
	e2e.Until(t, installLimit(), "the leader knows that the GPU check failed", func() bool {
		machines := planOf(t, s.Agent).Machines
		return len(machines) == 1 && machines[0].Failed && strings.Contains(machines[0].Words, "no kernel image")
	})
	e2e.Until(t, installLimit(), "doctor names the cause", func() bool {
		return strings.Contains(site(t, s.Agent, "/api/doctor"), "failed its check and takes no jobs")
	})

	if err := os.Remove(filepath.Join(libraries, "torch.py")); err != nil {
		t.Fatal(err)
	}
	if pinned := awaitPin(t, s); pinned.Version != "1.1.0" || pinned.Fallback != "" {
		t.Errorf("once the GPU worked, the workshop pinned %+v", pinned)
	}
}
