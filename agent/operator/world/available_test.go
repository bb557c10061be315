package world

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
)

// A machine that is not available is replaced by a rented one.
func TestMachineStaysAvailableThroughARestart(t *testing.T) {
	for phase, want := range map[comfyui.Phase]int{comfyui.Stopping: 1, comfyui.Booting: 1, comfyui.Importing: 1, comfyui.Stopped: 0, comfyui.Looping: 0} {
		m := Machine{Here: true, Workers: []status.Worker{{State: string(phase), Since: Now()}}}
		if got := len(m.Available()); got != want {
			t.Errorf("%s: got %d available GPUs, want %d", phase, got, want)
		}
	}
}
