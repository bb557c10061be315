package wire

import (
	"context"
	"fmt"

	"github.com/ahelme/comfyume/roles/comfy/client"
)

// Whereabouts is where ComfyUI has a prompt.
type Whereabouts int

// The places.
const (
	Nowhere Whereabouts = iota
	Waits               // in its queue
	Runs
	Past // in its history
)

// Locate asks for the queue first: a prompt that leaves it is in history.
func Locate(ctx context.Context, c *client.Client, id string) (Whereabouts, error) {
	q, err := c.Queue(ctx)
	if err != nil {
		return Nowhere, fmt.Errorf("could not check the job's status in ComfyUI: %w", err)
	}
	switch {
	case q.IsRunning(id):
		return Runs, nil
	case q.IsPending(id):
		return Waits, nil
	}
	_, ok, err := c.History(ctx, id)
	if err != nil {
		return Nowhere, fmt.Errorf("could not check the job's status in ComfyUI: %w", err)
	}
	if ok {
		return Past, nil
	}
	return Nowhere, nil
}
