package outcome

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/ahelme/comfyume/roles/comfy/events"
)

// ComfyUI's dynamic VRAM (the comfy-aimdo package) raises plain Python exceptions that don't mention CUDA.
var (
	// dynamicVRAMMessage matches them to the end of the line, also where a node has added a prefix.
	dynamicVRAMMessage = regexp.MustCompile(`(?m)(?:^|: )((?:VRAM (?:grow|reservation|destroy) failed|VBAR (?:allocation failed|OOM)|Fault failed: -?\d+|` +
		`HostBuffer[ .]\w+ failed|CUDA host buffer allocation failed|hostbuf_\w+ failed|ModelMMAP allocation failed|` +
		`aimdo memory compile error|comfy-aimdo (?:device \d+ )?is not initialized)(?:[: ].*)?)$`)
	dynamicVRAMFrame = regexp.MustCompile(`^\s*File "[^"\n]*[/\\]comfy_aimdo[/\\]`)
	// dynamicVRAMAllocation matches those that mean a lack of memory.
	dynamicVRAMAllocation = regexp.MustCompile(`(?i)^[^:]*(?:(?:alloc\w*|grow|extend|reservation) failed|\bOOM\b|out of memory)`)
)

// DynamicVRAMError returns the error of ComfyUI's dynamic VRAM that ended the job, or "" if there was none.
func (r *Record) DynamicVRAMError() string {
	var e events.ExecutionErrorData
	if m, ok := r.Told[events.TypeExecutionError]; !ok || m.Blocked() || m.Decode(&e) != nil {
		return ""
	}
	return dynamicVRAMError(e)
}

// dynamicVRAMError recognises an error by its message or, since versions add new ones, by where it was raised.
func dynamicVRAMError(e events.ExecutionErrorData) string {
	if found := dynamicVRAMMessage.FindStringSubmatch(e.ExceptionMessage); found != nil {
		return strings.TrimSpace(found[1])
	}
	if n := len(e.Traceback); n == 0 || !dynamicVRAMFrame.MatchString(e.Traceback[n-1]) {
		return ""
	}
	line, _, _ := strings.Cut(strings.TrimSpace(e.ExceptionMessage), "\n")
	return cmp.Or(line, e.ExceptionType)
}

func dynamicVRAMOutOfMemory(e events.ExecutionErrorData) bool {
	text := dynamicVRAMError(e)
	// ModelMMAP maps a model's file, and also fails if that can't be opened. A larger GPU would not help.
	return text != "" && (e.ExceptionType == "MemoryError" || dynamicVRAMAllocation.MatchString(text)) && !strings.HasPrefix(text, "ModelMMAP")
}
