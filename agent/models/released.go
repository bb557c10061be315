package models

import (
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/node"
)

// New adds the verbs to a node. On a core node Run must run too.
//
// Deprecated: The agent uses [NewConnected].
func New(cfg *config.Config, n *node.Node) *Models { return newModels(cfg, n, nil) }
