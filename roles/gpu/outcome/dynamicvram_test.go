package outcome_test

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gpu/outcome"
)

func TestDynamicVRAMErrorsAreNotTheWorkflows(t *testing.T) {
	const (
		inAimdo = "  File \"/venv/site-packages/comfy_aimdo/new.py\", line 16, in _call\n"
		inNode  = "  File \"/ComfyUI/nodes.py\", line 9, in load\n    comfy_aimdo.load()\n"
	)
	for want, all := range map[string][][3]string{
		"memory": {
			{"RuntimeError", "VRAM grow failed: 1073741824 bytes"},
			{"RuntimeError", "VRAM reservation failed"},
			{"MemoryError", "VBAR allocation failed"},
			{"MemoryError", "VBAR OOM"},
			{"RuntimeError", "HostBuffer allocation failed"},
			{"RuntimeError", "HostBuffer.extend failed"},
			{"RuntimeError", "CUDA host buffer allocation failed"},
			{"Exception", "Sampling failed: VRAM grow failed: 4096 bytes"},
			{"MemoryError", "", inAimdo},
		},
		"GPU": {
			{"RuntimeError", "Fault failed: 2"},
			{"RuntimeError", "HostBuffer.read_file_slice failed"},
			{"RuntimeError", "HostBuffer.register failed"},
			{"RuntimeError", "HostBuffer.unregister failed"},
			{"RuntimeError", "HostBuffer.truncate failed"},
			{"RuntimeError", "hostbuf_file_reader_read failed"},
			{"RuntimeError", "VRAM destroy failed: device context unavailable"},
			{"RuntimeError", "ModelMMAP allocation failed for /models/a.safetensors"},
			{"RuntimeError", "comfy-aimdo is not initialized"},
			{"RuntimeError", "comfy-aimdo device 0 is not initialized"},
			{"RuntimeError", "aimdo memory compile error"},
			{"RuntimeError", "aimdo memory compile error: could not start recording"},
			{"ValueError", "Signatures of mismatched length 3 != 4", inAimdo},
		},
		"workflow": {
			{"FileNotFoundError", "No such file: 'VRAM grow failed.png'"},
			{"ValueError", "Invalid image file: VBAR OOM.png", inNode},
			{"ExecutionBlocked", "Execution Blocked: Fault failed: 2"},
			{"MemoryError", "Unable to allocate 9 GiB for an array", inNode},
		},
	} {
		for _, c := range all {
			m := events.ExecutionError(events.ExecutionErrorData{ExceptionType: c[0], ExceptionMessage: c[1] + "\n", Traceback: []string{inAimdo, c[2]}})
			r, got := outcome.Record{Told: map[string]events.Message{m.Type: m}}, "workflow"
			if r.DeviceError() != "" {
				got = "GPU"
			} else if r.Ending(nil, false, jobs.Memory{}).OutOfMemory {
				got = "memory"
			}
			if got != want || (r.DynamicVRAMError() == "") != (want == "workflow") {
				t.Errorf("%s %q is a %s error (%q), want a %s error", c[0], c[1], got, r.DynamicVRAMError(), want)
			}
		}
	}
}
