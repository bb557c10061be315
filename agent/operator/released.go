package operator

import (
	"context"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster/status"
)

// New is NewWith without any Services.
//
// Deprecated: The agent uses [NewWith].
func New(cfg *config.Config, n *node.Node, models func(context.Context, status.ModelAction) (status.Models, error)) *Operator {
	return NewWith(cfg, n, models, Services{})
}
