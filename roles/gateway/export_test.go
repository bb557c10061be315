package gateway

import (
	"context"

	"github.com/ahelme/comfyume/cluster"
)

// ExpireTemp is one look for old temporary files.
// ExpireOutputs looks once for results that are too old.
func (g *Gateway) ExpireOutputs(ctx context.Context) { g.media.ExpireOutputs(ctx) }

func (g *Gateway) ExpireTemp(ctx context.Context) { g.media.ExpireTemp(ctx) }

// HeldBy returns the number of bytes that a user has in memory.
func (g *Gateway) HeldBy(u cluster.User) int64 { return g.memory.HeldBy(u) }
