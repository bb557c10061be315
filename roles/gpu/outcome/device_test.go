package outcome_test

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gpu/outcome"
)

func TestGPUErrorsAreToldFromOthers(t *testing.T) {
	for _, c := range []struct {
		typ, message string
		want         bool
	}{
		{"torch.AcceleratorError", "CUDA error: an illegal memory access was encountered\nCUDA kernel errors might be asynchronously reported", true},
		{"torch.AcceleratorError", "a backend that is yet to come failed", true},
		{"RuntimeError", "CUDA error: CUBLAS_STATUS_EXECUTION_FAILED when calling `cublasGemmEx`", true},
		{"RuntimeError", "cuDNN error: CUDNN_STATUS_EXECUTION_FAILED", true},
		{"RuntimeError", "CUDA driver error: unknown error", true},
		{"RuntimeError", "HIP error: invalid device function", true},
		{"RuntimeError", "miopenStatusInternalError", true},
		{"RuntimeError", "Triton Error [CUDA]: an illegal memory access was encountered", true},
		{"Exception", "Sampling failed: CUDA error: device-side assert triggered", true},
		{"torch.OutOfMemoryError", "CUDA out of memory. Tried to allocate 2.00 GiB", false},
		{"torch.AcceleratorError", "CUDA error: out of memory\nSearch for `cudaErrorMemoryAllocation'", false},
		{"RuntimeError", "cuDNN error: CUDNN_STATUS_INTERNAL_ERROR_DEVICE_ALLOCATION_FAILED", false},
		{"RuntimeError", "Expected all tensors to be on the same device, but found cuda:0 and cpu", false},
		{"FileNotFoundError", "No such file: 'CUDA error.png'", false},
		{"ExecutionBlocked", "Execution Blocked: CUDA error: typed by a participant", false},
	} {
		m := events.ExecutionError(events.ExecutionErrorData{ExceptionType: c.typ, ExceptionMessage: c.message})
		r := outcome.Record{Told: map[string]events.Message{m.Type: m}}
		if got := r.DeviceError(); (got != "") != c.want || strings.Contains(got, "\n") {
			t.Errorf("%s %q: got %q", c.typ, c.message, got)
		}
	}
}
