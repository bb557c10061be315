package gpus

import (
	"context"

	"github.com/ahelme/comfyume/agent/gpus/software"
	"github.com/ahelme/comfyume/agent/node"
)

// registerAfterRecovery registers the GPUs again after a takeover or a restore, whose data may
// be from before they joined.
func (f *Fleet) registerAfterRecovery(ctx context.Context) error {
	for known := f.node.Lineage(); software.Rest(ctx, node.GuestTick); {
		now := f.node.Lineage()
		if now != known && known.Cluster != "" {
			for _, w := range f.everyone() {
				w.gpu.RegisterAgain()
			}
		}
		known = now
	}
	return nil
}
