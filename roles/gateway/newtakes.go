package gateway

import (
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/internal/newtake"
)

// addNewTakes sets up the service that queues jobs from the Desk.
func (g *Gateway) addNewTakes() {
	cfg := &g.cfg
	g.newTakes = &newtake.Service{
		Tables: cfg.Tables, Takes: g.takes, Prompts: g.prompts, Known: g.caps, Propose: cfg.Propose, Quotas: g.quotas,
		Media: g.media, Shots: g.shots, Templates: g.templates.Now, Statuses: g.Templates, NextStart: cfg.NextStart, OnDemand: cfg.OnDemand,
	}
	g.repeats = &newtake.Notices{Service: g.newTakes, Changed: func(u cluster.User) { g.hub.Refresh(u) }, Now: cfg.Now}
}

// repeatNotices returns an untyped nil if there are none, so that the field is left out of the JSON.
func (g *Gateway) repeatNotices(u cluster.User) any {
	if notices := g.repeats.Of(u); len(notices) > 0 {
		return notices
	}
	return nil
}
