package admin

import (
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/publicaddress"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/ui"
)

// New answers for a node, and for what its dashboard shows. It leaves the exported fields to its caller.
//
// Deprecated: The agent uses [NewWith].
func New(cfg *config.Config, n *node.Node, source ui.Source) *API {
	a := &API{cfg: cfg, node: n, source: source, archives: archiveReview{busy: make(chan struct{}, 1)}}
	if n != nil {
		a.Address = publicaddress.Member{Key: n.Key}
	}
	return a
}
