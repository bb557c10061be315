package outcome

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/events"
)

var (
	// deviceError matches how PyTorch, Triton, CuPy and ONNX Runtime report a failed call to CUDA,
	// ROCm or one of their libraries.
	deviceError = regexp.MustCompile(`(?:\b(?:CUDA|HIP|cuDNN|cuFFT|cusolver|MIOpen) (?:driver |runtime |kernel )?(?:[Ee]rror|failure)\b ?[:(\d]|` +
		`\b(?:CUBLAS|CUDNN|CUSOLVER|CUSPARSE|HIPBLAS)_STATUS_|\bCUDA_ERROR_|\b(?:cuda|hip)Error[A-Z]|\bmiopenStatus[A-Z]|Triton Error \[(?:CUDA|HIP)\]).*`)
	deviceOutOfMemory = regexp.MustCompile(`(?i)out.?of.?memory|alloc.?failed|allocation.?failed|MemoryAllocation`)
)

// DeviceError returns the GPU error that ended the job, or "" if there was none. A lack of memory
// does not count. After any other, every later call to the GPU in that process may fail.
func (r *Record) DeviceError() string {
	var e events.ExecutionErrorData
	if m, ok := r.Told[events.TypeExecutionError]; !ok || m.Blocked() || m.Decode(&e) != nil || e.OutOfMemory() || dynamicVRAMOutOfMemory(e) {
		return ""
	}
	found := deviceError.FindString(e.ExceptionMessage)
	if found == "" && strings.HasSuffix(e.ExceptionType, "AcceleratorError") {
		found, _, _ = strings.Cut(strings.TrimSpace(e.ExceptionMessage), "\n")
	}
	if deviceOutOfMemory.MatchString(found) {
		return ""
	}
	return cmp.Or(strings.TrimSpace(found), dynamicVRAMError(e))
}

// libraryOutOfMemory reports whether the GPU ran out of memory outside PyTorch's allocator, which
// raises a different exception.
func libraryOutOfMemory(e events.ExecutionErrorData) bool {
	return deviceOutOfMemory.MatchString(deviceError.FindString(e.ExceptionMessage)) || dynamicVRAMOutOfMemory(e)
}
