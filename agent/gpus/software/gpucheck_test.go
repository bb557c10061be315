package software

import (
	"errors"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

func TestNoPackIsBlamedForAFailedGPUCheck(t *testing.T) {
	x := Extra{Environment: operations.Environment{Name: "packs", Packs: []operations.Pin{{Name: "grain"}}}}
	printed := func() string { return "[comfyume] node pack grain: loading\n" }
	s := comfyui.State{Phase: comfyui.Again, Starts: 2, GPUCheck: comfyui.GPUCheck{GPUAtFault: true}}
	if err := x.Judge(s, printed); err != nil {
		t.Errorf("an error that may still clear ended the start: %v", err)
	}
	s.GPUCheck.Failed = true
	if failure, ok := errors.AsType[*install.Failure](x.Judge(s, printed)); !ok || failure.Blames != "" {
		t.Errorf("unexpected failure: %+v", failure)
	}
}
