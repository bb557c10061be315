package gpus

import (
	"context"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/gpus/software"
	"github.com/ahelme/comfyume/agent/internal/dynamicvram"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
)

const applyingSetting = "Restarting ComfyUI after the current job, to apply the Dynamic VRAM setting."

// dynamicVRAMFlag returns the ComfyUI argument that the workshop's setting asks for, or "".
func (f *Fleet) dynamicVRAMFlag() string {
	var value string
	if core := f.node.Core; core != nil {
		option, _ := core.Machine.Settings().Option(dynamicvram.Key)
		value = option.Value
	} else if f.node.GPUOnly != nil {
		view, _, _ := f.node.GPUOnly.Last()
		value = view.Head.DynamicVRAM
	}
	return dynamicvram.Flag(value)
}

// recordDynamicVRAMError returns a worker's gpu.Config.DynamicVRAMFailed.
func (f *Fleet) recordDynamicVRAMError(w *worker) func(message string) {
	var accepts func(string) bool
	if w.process != nil {
		accepts = w.process.Accepts
	}
	return func(message string) { f.dynamicVRAMErrors.Add(message, accepts) }
}

func (f *Fleet) dynamicVRAMProblems() []reports.Wrong {
	message, suggestion := f.dynamicVRAMErrors.Repeated()
	if flag := dynamicvram.Flag(suggestion); message == "" || flag != "" && flag == f.dynamicVRAMFlag() {
		return nil
	}
	return []reports.Wrong{{Kind: reports.WrongDynamicVRAM, Text: message, Suggestion: suggestion}}
}

// followDynamicVRAMSetting restarts each ComfyUI whose arguments differ from the setting, once it has no job.
func (f *Fleet) followDynamicVRAMSetting(ctx context.Context) error {
	for software.Rest(ctx, 2*time.Second) {
		flag := f.dynamicVRAMFlag()
		for _, w := range slices.DeleteFunc(f.everyone(), func(w *worker) bool { return w.process == nil }) {
			switch {
			case !w.needsRestartFor(flag):
				w.gpu.Uncordon(applyingSetting)
			case w.gpu.CordonedBy(applyingSetting) == "": // A claim may be under way, so the restart waits for the next round.
				w.gpu.Cordon(applyingSetting, applyingSetting)
			case !w.gpu.Busy():
				w.process.Restart("restarting ComfyUI: the Dynamic VRAM setting has changed")
				f.dynamicVRAMErrors.Reset()
			}
		}
	}
	return nil
}

// needsRestartFor reports whether a running ComfyUI would get another optional argument if it started now with flag.
func (w *worker) needsRestartFor(flag string) bool {
	state := w.process.State()
	if state.Phase != comfyui.Ready || state.OptionalArg == flag {
		return false
	}
	return state.OptionalArg != "" || w.process.Accepts(flag)
}
