package comfyui

import (
	"regexp"
	"strings"
)

// gpuFault explains why a GPU does not compute.
type gpuFault struct {
	cause, fix string
	transient  bool // it often clears within a minute or two of booting
}

const otherMachine = "Reboot the machine, or rent another one."

// gpuErrors are matched against CUDA's and HIP's error texts, and PyTorch's own.
var gpuErrors = []struct {
	text *regexp.Regexp
	gpuFault
}{
	{regexp.MustCompile(`Error 304|OS call failed`), gpuFault{
		cause: "The operating system refused a call by the GPU driver (CUDA error 304).",
		fix:   "Check that all users can open /dev/nvidia*, and that a container has access to the GPU.",
	}},
	{regexp.MustCompile(`Error 802|system not yet initialized`), gpuFault{
		cause: "The GPU's NVLink fabric isn't ready (CUDA error 802).",
		fix:   "Start the nvidia-fabricmanager service, or rent another machine.", transient: true,
	}},
	{regexp.MustCompile(`no kernel image|invalid device function|NoBinaryForGpu|STATUS_ARCH_MISMATCH`), gpuFault{
		cause: "The installed PyTorch doesn't support this type of GPU (no kernel image).",
		fix:   "Use another GPU type, or install a PyTorch build that supports this one.",
	}},
	{regexp.MustCompile(`driver on your system is too old|driver version is insufficient|unsupported toolchain|Error 804`), gpuFault{
		cause: "The GPU driver is too old for the installed PyTorch.",
		fix:   "Update the driver and reboot, or rent a machine with a newer system image.",
	}},
	{regexp.MustCompile(`Error 803|unsupported display driver`), gpuFault{
		cause: "The GPU driver's libraries don't match its kernel module (CUDA error 803).", fix: otherMachine,
	}},
	{regexp.MustCompile(`no NVIDIA driver|not compiled with CUDA|No (CUDA|HIP) GPUs are available`), gpuFault{
		cause: "PyTorch cannot find a GPU.",
		fix:   "Check that nvidia-smi works and that PyTorch was built for this GPU, or use --comfyui-args=--cpu.", transient: true,
	}},
	{regexp.MustCompile(`out of memory|ALLOC_FAILED|busy or unavailable`), gpuFault{
		cause: "The GPU is in use by another program, or has no free memory.", fix: "Find that program with nvidia-smi and stop it.", transient: true,
	}},
}

// explainGPUError quotes an error that it does not recognise.
func explainGPUError(text string) gpuFault {
	for _, known := range gpuErrors {
		if known.text.MatchString(text) {
			return known.gpuFault
		}
	}
	return gpuFault{cause: "The GPU could not compute (" + shorten(text) + ").", fix: otherMachine}
}

// boilerplate is advice for programmers that PyTorch adds to CUDA's errors.
var boilerplate = regexp.MustCompile(`Did you run some cuda functions.*?error\? |(Search for .cuda|CUDA kernel errors might be).*`)

// shorten fits an error into a one-line report. The log keeps all of it.
func shorten(text string) string {
	const limit = 160
	runes := []rune(strings.TrimSpace(boilerplate.ReplaceAllString(text, "")))
	if len(runes) > limit {
		return string(runes[:limit]) + "…"
	}
	return string(runes)
}

// startFailure is the only sign of its kind in released machines' reports and stored rentals, so it must not change.
const startFailure = "ComfyUI keeps exiting while it starts"

// IsStartFailure reports whether a failed GPU check's cause is ComfyUI itself, and not the GPU.
func IsStartFailure(cause string) bool { return strings.Contains(cause, startFailure) }
