package comfyui_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/roles/gpu/comfyui"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

// How the stand-in's GPU behaves. Its error is the content of the file in gpuErrorKey, if that exists.
const (
	hasGPU          = "has a GPU"
	refusedIfHidden = "has a GPU that needs a hidden file"
	packCrashes     = "has a GPU, and a node pack that exits"
	gpuErrorKey     = "COMFYUI_TEST_GPU_ERROR"
	kernelsKey      = "COMFYUI_TEST_KERNELS" // a line to print while starting
	deviceKey       = "COMFYUI_TEST_DEVICE"  // the end of the GPU's description

	error304  = "RuntimeError: Unexpected error from cudaGetDeviceCount(). Did you run some cuda functions before calling NumCudaDevices() that might have already set an error? Error 304: OS call failed or operation not supported on this OS"
	traceback = "Traceback of a health check"
)

func gpuError(how string) string {
	file := os.Getenv(gpuErrorKey)
	if _, err := os.ReadDir("/tmp"); how == refusedIfHidden && err != nil {
		return error304
	}
	text, _ := os.ReadFile(file) // Without the file, the GPU works.
	return string(text)
}

func contextLost() bool { return gpuError(hasGPU) != "" }

func actStandaloneCheck(how string) int {
	if !strings.HasPrefix(how, hasGPU) {
		fmt.Println("ModuleNotFoundError: No module named 'torch'")
		return 1
	}
	fmt.Println("[comfyume] GPU check started: cuda")
	if text := gpuError(how); text != "" {
		fmt.Println("[comfyume] GPU check failed: " + text)
		return 1
	}
	if os.Getenv("COMFYUME_CHECK_TRITON") != "" {
		fmt.Println("[comfyume] GPU check warning: Triton doesn't work")
	}
	if line := os.Getenv(kernelsKey); line != "" {
		fmt.Println(line)
	}
	fmt.Println("[comfyume] GPU check passed: Test GPU" + os.Getenv(deviceKey))
	return 0
}

func startsGPU(how string) bool {
	return !strings.HasPrefix(how, hasGPU) || how != packCrashes && actStandaloneCheck(how) == 0
}

// startWithGPU returns a process with workspaces, and the file that holds its GPU's error.
func startWithGPU(t *testing.T, acts, failure string, change func(*comfyui.Config)) (*comfyui.Process, string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "error")
	if err := os.WriteFile(file, []byte(failure), 0o600); err != nil {
		t.Fatal(err)
	}
	return start(t, acts, func(c *comfyui.Config) {
		c.Workspaces, c.Env, c.Pace.Settle = &comfyui.Workspaces{}, append(c.Env, gpuErrorKey+"="+file), time.Nanosecond
		if change != nil {
			change(c)
		}
	}), file
}

func checkFailed(s comfyui.State) bool { return s.GPUCheck.Failed }

func TestFailedGPUCheckNamesItsCause(t *testing.T) {
	for failure, want := range map[string]string{
		error304: "CUDA error 304",
		"RuntimeError: Error 802: system not yet initialized":                                    "fabricmanager",
		"AcceleratorError: CUDA error: no kernel image is available for execution on the device": "doesn't support this type of GPU",
		"RuntimeError: The NVIDIA driver on your system is too old (found version 12020).":       "driver is too old",
		"RuntimeError: Error 999: a novelty":                                                     "Error 999: a novelty",
	} {
		t.Run(want, func(t *testing.T) {
			p, file := startWithGPU(t, hasGPU, failure, nil)
			c := until(t, p, "a failed check", checkFailed).GPUCheck
			if advice := c.Cause + c.Fix; !c.GPUAtFault || c.Passed || !strings.Contains(advice, want) || strings.Contains(advice, "landlock=false") || !strings.Contains(strings.Join(c.Lines, "\n"), failure) {
				t.Errorf("unexpected check: %+v", c)
			}
			if err := os.Remove(file); err != nil {
				t.Fatal(err)
			}
			if c := until(t, p, "recovery", ready).GPUCheck; !c.Passed || c.Failed || c.GPUAtFault || c.Device != "Test GPU" {
				t.Errorf("after the GPU has recovered: %+v", c)
			}
		})
	}
}

func TestSlowlyFailingGPUNeedsNoSecondStart(t *testing.T) {
	p, _ := startWithGPU(t, hasGPU, "no result after 120 seconds", func(c *comfyui.Config) { c.Pace.Backoff = time.Hour })
	if s := until(t, p, "a failed check", checkFailed); s.Starts != 1 {
		t.Errorf("it failed after %d starts", s.Starts)
	}
}

func TestTransientGPUErrorIsGivenTimeToClear(t *testing.T) {
	p, _ := startWithGPU(t, hasGPU, "Error 802: system not yet initialized", func(c *comfyui.Config) { c.Pace.Settle = time.Hour })
	if c := until(t, p, "several starts", func(s comfyui.State) bool { return s.Starts > 3 }).GPUCheck; c.Failed || !c.GPUAtFault {
		t.Errorf("unexpected check: %+v", c)
	}
}

func TestLandlockIsBlamedOnlyIfTheGPUWorksWithoutIt(t *testing.T) {
	if err := sandbox.CheckLandlock(); err != nil {
		t.Skip(err)
	}
	for acts, failure := range map[string]string{refusedIfHidden: "", hasGPU: error304} {
		p, _ := startWithGPU(t, acts, failure, func(c *comfyui.Config) { c.Workspaces.Landlock = true })
		c := until(t, p, "a failed check", checkFailed).GPUCheck
		if blamed := acts == refusedIfHidden; strings.Contains(c.Fix, "--comfyui-landlock=false") != blamed || strings.Contains(c.Cause, "with or without") == blamed || !strings.Contains(c.Cause, "304") {
			t.Errorf("%s: %+v", acts, c)
		}
		p.Stop("done")
	}
}

func TestComfyUIThatNeverStartsFailsTheCheckWithoutBlamingTheGPU(t *testing.T) {
	for acts, want := range map[string]string{"no package": "the Python package requests is missing", packCrashes: "exit code 1"} {
		p, _ := startWithGPU(t, acts, "", nil)
		if c := until(t, p, "a failed check", checkFailed).GPUCheck; c.GPUAtFault || c.Passed || !strings.Contains(c.Cause, want) || len(c.Lines) == 0 {
			t.Errorf("%s: %+v", acts, c)
		}
		p.Stop("done")
	}
}

func TestComfyUIThatDidNotComputeHasNotPassed(t *testing.T) {
	p, _ := startWithGPU(t, "well", "", nil)
	if c := until(t, p, "ready", ready).GPUCheck; c.Passed || c.Failed {
		t.Errorf("unexpected check: %+v", c)
	}
}

func TestTritonIsTriedOnceAndItsWarningStays(t *testing.T) {
	p, _ := startWithGPU(t, hasGPU, "", nil)
	until(t, p, "ready", ready)
	p.Restart("by a test")
	c := until(t, p, "ready again", func(s comfyui.State) bool { return ready(s) && s.Starts == 2 }).GPUCheck
	if !c.Passed || !strings.Contains(c.Warning, "Triton") || countLines(p, "warning: Triton") != 1 {
		t.Errorf("%+v after %v", c, p.Tail(0))
	}
}

func TestFastKernelsAreReadFromComfyUIsLog(t *testing.T) {
	backend := func(name, available, disabled string) string {
		return fmt.Sprintf("\x1b[32m[INFO]\x1b[0m Found comfy_kitchen backend %s: {'available': %s, 'disabled': %s, 'unavailable_reason': None}", name, available, disabled)
	}
	for _, c := range []struct{ line, device, want string }{
		{backend("cuda", "True", "False"), ", CUDA 13.0", "on"},
		{backend("cuda", "True", "True"), ", CUDA 12.8", "off"},
		{backend("cuda", "False", "False"), ", CUDA 13.0", "off"},
		{"[ERROR] Failed to import comfy_kitchen, Error: none", ", CUDA 13.0", "off"},
		{backend("eager", "True", "False"), ", CUDA 13.0", ""},
		{backend("cuda", "True", "True"), ", ROCm 7.1", ""},
	} {
		p, _ := startWithGPU(t, hasGPU, "", func(cfg *comfyui.Config) { cfg.Env = append(cfg.Env, kernelsKey+"="+c.line, deviceKey+"="+c.device) })
		if got := until(t, p, "ready", ready).GPUCheck.FastKernels; got != c.want {
			t.Errorf("%q on %q: got %q, want %q", c.line, c.device, got, c.want)
		}
		p.Stop("done")
	}
}

func countLines(p *comfyui.Process, text string) int {
	return len(slices.DeleteFunc(p.Tail(0), func(l comfyui.Line) bool { return !strings.Contains(l.Text, text) }))
}

func TestFailingHealthChecksDoNotFloodTheLogAndEndInARestart(t *testing.T) {
	var busy atomic.Bool
	var asked atomic.Int32
	busy.Store(true)
	p, file := startWithGPU(t, hasGPU, "", func(c *comfyui.Config) {
		c.Pace.Deaf = 80 * time.Millisecond // It also sets the pace of the checks.
		c.Busy = func() bool { asked.Add(1); return busy.Load() }
	})
	until(t, p, "ready", ready)
	if err := os.WriteFile(file, []byte("CUDA error: unspecified launch failure"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := until(t, p, "many rounds of checks", func(comfyui.State) bool { return asked.Load() > 20 && countLines(p, traceback) >= 3 })
	if n := countLines(p, traceback); n != 3 || s.Starts != 1 {
		t.Errorf("%d tracebacks and %d starts during a job", n, s.Starts)
	}
	busy.Store(false)
	if c := until(t, p, "a failed check", checkFailed).GPUCheck; !c.GPUAtFault || countLines(p, "health checks were failing") != 1 {
		t.Errorf("%+v after %v", c, p.Tail(0))
	}
}
