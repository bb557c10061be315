//go:build real && linux

package e2e_test

import (
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func TestRealLostCUDAContextFailsOnlyTheJobThatCausedIt(t *testing.T) {
	fixture := e2e.NewPackFixture(t)
	fixture.AddPack(t, "testdata/packs/cuda_fault_nodes")
	workshop := fixture.StartWorkshop(t, e2e.PackWorkshopOptions{Preinstalled: true})
	culprit, bystander, colour := workshop.Client("user001"), workshop.Client("user002"), 0
	for _, c := range []struct {
		name     string
		inputs   nodeInputs
		restarts int
	}{
		{"a long job", nodeInputs{"seconds": 12}, 2},
		{"a short job", nodeInputs{"seconds": 0}, 2},
		{"a job that succeeds", nodeInputs{"seconds": 0, "silently": true}, 1},
	} {
		starts := strings.Count(workshop.GPU.Output(), "ComfyUI started")
		runSuccessfully(t, bystander, e2e.Inverted(0xff0000+starts, 8, "before")) // It postpones ComfyUI's next clean-up.
		id := mustSubmitJob(t, culprit, e2e.Graph{"1": graphNode("CorruptCudaContext", c.inputs)}, "")
		var others []string
		for range 5 {
			colour++
			others = append(others, mustSubmitJob(t, bystander, e2e.Inverted(colour, 8, "other"), ""))
		}
		for _, other := range others {
			awaitSuccess(t, bystander, other)
		}
		told := fmt.Sprint(awaitJob(t, culprit, id).Status.Messages)
		if explained := strings.Contains(told, "The GPU failed") && strings.Contains(told, "illegal memory access"); explained == (c.inputs["silently"] == true) {
			t.Errorf("%s: its owner was told %s", c.name, told)
		}
		runSuccessfully(t, bystander, e2e.Inverted(0xfe0000+starts, 8, "after"))
		if n := strings.Count(workshop.GPU.Output(), "ComfyUI started") - starts; n != c.restarts {
			t.Errorf("%s: %d restarts, want %d", c.name, n, c.restarts)
		}
	}
	if log := workshop.Command(t, "worker", "log", "gpu-1/0", "--lines=2000"); strings.Count(log, "GPU check passed: CPU, PyTorch") != 6 {
		t.Errorf("the log does not show that each of six starts computed:\n%s", log)
	}
}

// refusingDriver is a libcuda whose every call returns CUDA_ERROR_OPERATING_SYSTEM.
const refusingDriver = `#include <string.h>
static int refuse(void) { return 304; }
int cuInit(unsigned flags) { return refuse(); }
int cuDriverGetVersion(int *version) { *version = 13020; return 0; }
int cuGetProcAddress_v2(const char *name, void **out, int version, unsigned long long flags, int *status) {
	*out = refuse;
	if (strcmp(name, "cuDriverGetVersion") == 0) *out = cuDriverGetVersion;
	if (strcmp(name, "cuGetProcAddress") == 0) *out = cuGetProcAddress_v2;
	if (status) *status = 0;
	return 0;
}
`

func realPython(t *testing.T, dir string, args ...string) (string, error) {
	cmd := exec.CommandContext(t.Context(), filepath.Join(e2e.RequireComfyUI(t), ".venv/bin/python"), append([]string{"-B"}, args...)...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestRealCUDAFailureAtStartupIsExplained(t *testing.T) {
	if out, err := realPython(t, ".", "-c", "import torch; assert torch.version.cuda"); err != nil {
		t.Skipf("optional: needs a CUDA build of PyTorch: %s", out)
	}
	me, err := user.Current() // Other users cannot read a test's folders.
	if err != nil {
		t.Fatal(err)
	}
	dir := write(t, t.TempDir(), map[string]string{"driver.c": refusingDriver, "nvidia-smi": "#!/bin/sh\necho '0, NVIDIA L4, 24576, 1, 24575, 0, 40'\n"})
	shell(t, dir, "cc -shared -fPIC -o libcuda.so.1 driver.c && chmod +x nvidia-smi")
	a := e2e.Start(t, e2e.Options{
		Args: []string{"--comfyui-dir", e2e.RequireComfyUI(t), "--comfyui-port", e2e.FreePort(t), "--comfyui-user=" + me.Username},
		Env:  []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "LD_LIBRARY_PATH=" + dir},
	})
	e2e.Until(t, jobDeadline, "the leader knows that the GPU check failed", func() bool {
		machines := planOf(t, a).Machines
		return len(machines) == 1 && machines[0].Failed && strings.Contains(machines[0].Words, "CUDA error 304")
	})
	if lines := strings.Join(planOf(t, a).Machines[0].Lines, "\n"); !strings.Contains(lines, "OS call failed") {
		t.Errorf("the last lines are:\n%s", lines)
	}
	for _, path := range []string{"/api/status", "/api/doctor"} {
		var answer string
		e2e.Until(t, jobDeadline, path+" names the cause", func() bool {
			answer = site(t, a, path)
			return strings.Contains(answer, "failed its check and takes no jobs") && strings.Contains(answer, "CUDA error 304")
		})
		if strings.Contains(answer, "landlock=false") || strings.Contains(answer, `"state":"ready"`) {
			t.Errorf("%s misleads: %s", path, answer)
		}
	}
}

func TestRealGPUCheckNoticesWrongResults(t *testing.T) {
	const scripts = "../../../roles/gpu/comfyui"
	for name, operation := range map[string]string{"matrix product": "torch.matmul", "convolution": "torch.conv2d", "attention": "torch.ops.aten.scaled_dot_product_attention"} {
		corrupt := fmt.Sprintf("import runpy, torch; real = %[1]s; %[1]s = lambda *x: real(*x) * (1 if x[0].dtype == torch.float64 else 1.1); ", operation)
		out, err := realPython(t, scripts, "-c", corrupt+"runpy.run_path('gpucheck.py', run_name='__main__')", "--cpu")
		if err == nil || !strings.Contains(out, "GPU check failed: ArithmeticError: wrong result from the "+name) {
			t.Errorf("%s: %v\n%s", name, err, out)
		}
	}
}
