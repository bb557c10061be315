package gateway

import (
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

// Renders lists the cuts and proxies that this gateway is rendering.
func (g *Gateway) Renders() []status.Render { return g.films.render.List() }

// StopRender stops one of Renders. It returns its owner, or "" if there is none with that ID.
func (g *Gateway) StopRender(id string) cluster.User { return g.films.render.Stop(id) }
