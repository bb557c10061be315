package gpus

import (
	"context"
	"maps"
	"time"

	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu"
)

func (f *Fleet) timesArchived(u cluster.User) int { return f.node.Archived()[u] }

// relistAfterArchiving reads ComfyUI's lists again when a course has been archived, so that they
// stop offering what its participants saved. known is Node.Archived from before the workers started.
func (f *Fleet) relistAfterArchiving(ctx context.Context, known map[cluster.User]int) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(node.GuestTick):
		}
		if now := f.node.Archived(); !maps.Equal(now, known) {
			known = now
			f.relist(ctx, false)
		}
	}
}

// refreshingQueue keeps a machine that was offline during archiving from running a new
// participant's job in the folders of the previous person with that username.
type refreshingQueue struct {
	gpu.Queue
	node *node.Node
}

// Claim updates the node's view before it returns a job.
func (q refreshingQueue) Claim(ctx context.Context, c jobs.Claim) (jobs.Assignment, error) {
	a, err := q.Queue.Claim(ctx, c)
	if err == nil && a.Row.ID.Prompt != "" {
		q.node.RefreshStaleView(ctx)
	}
	return a, err
}
