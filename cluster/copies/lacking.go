package copies

import (
	"context"
	"log/slog"

	"golang.org/x/sync/errgroup"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/peer"
)

// questionsAtOnce hides the round trips to a distant server.
const questionsAtOnce = 32

// Lacking returns the blobs that another server does not confirm that it has. It stops asking once
// that server fails to answer.
func Lacking(ctx context.Context, client *peer.Client, node cluster.NodeID, refs []cluster.Ref) (lacking []cluster.Ref) {
	c, confirmed := carrier{client, slog.New(slog.DiscardHandler)}, make([]bool, len(refs))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(questionsAtOnce)
	for i := 0; i < len(refs) && ctx.Err() == nil; i++ {
		group.Go(func() error {
			_, err := c.size(ctx, node, refs[i], jobs.Lease{})
			if confirmed[i] = err == nil; cluster.CodeOf(err) == cluster.NotFound {
				return nil
			}
			return err
		})
	}
	_ = group.Wait() // a failure leaves the rest unconfirmed
	for i, ref := range refs {
		if !confirmed[i] {
			lacking = append(lacking, ref)
		}
	}
	return lacking
}
