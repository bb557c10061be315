package gpus

import (
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
)

func TestFastKernelsThatAreOffAreOneProblemForTheMachine(t *testing.T) {
	for kernels, want := range map[string]int{"off": 1, "on": 0, "": 0} {
		state := comfyui.State{GPUCheck: comfyui.GPUCheck{Passed: true, FastKernels: kernels}}
		faults := gpuCheckProblems([]operations.GPUCheck{reportedCheck("gpu/0", state), reportedCheck("gpu/1", state)})
		if len(faults) != want {
			t.Fatalf("with fast kernels %q: %+v", kernels, faults)
		}
		for _, fault := range faults {
			if p, known := fault.Problem("gpu", nil, time.Now()); !known || !condition.FastKernelsOff.Is(p) || !strings.Contains(string(p.Cure), "driver 580") {
				t.Errorf("the problem is %+v", p)
			}
		}
	}
}
