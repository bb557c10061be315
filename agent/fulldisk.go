package agent

import (
	"context"
	"errors"
	"time"

	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster/blob"
)

// gpuStartupBytes covers the small files that the GPU role writes when it starts.
const gpuStartupBytes = 512 << 10

// diskExhausted reports whether the state folder's disk is too full to start the GPU role.
func (a *serviceStage) diskExhausted() bool {
	free, _, err := blob.Space(a.cfg.StateDir)
	return err == nil && free < gpuStartupBytes
}

// runGPUsOnceThereIsSpace runs the GPU role of a server that started on a full disk, so that its
// other roles can let people free space meanwhile.
func (a *serviceStage) runGPUsOnceThereIsSpace(ctx context.Context) error {
	a.log.Warn("the disk is full; this machine's GPUs will start once there is space")
	if !pollUntil(ctx, func() bool { return !a.diskExhausted() }) {
		return nil
	}
	stack := life.NewStack(a.cfg.Logger)
	err := a.startGPUs(stack)
	if err == nil {
		select {
		case <-ctx.Done():
		case err = <-stack.Failed:
		}
	}
	return errors.Join(err, stack.Stop(a.cfg.Grace))
}

// pollUntil calls done every second until it returns true. It returns false if ctx ends first.
func pollUntil(ctx context.Context, done func() bool) bool {
	for !done() {
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return false
		}
	}
	return true
}
