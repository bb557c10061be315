package pictures

import (
	"github.com/ahelme/comfyume/agent/node"
)

// New returns what a node shows, and answers other nodes.
//
// Deprecated: The agent uses [NewWith].
func New(n *node.Node) *Pictures { return NewWith(n, nil) }
