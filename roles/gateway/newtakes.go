package gateway

import (
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/class/capture"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/newtake"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// addNewTakes sets up the service that queues jobs from the Film page.
func (g *Gateway) addNewTakes() {
	cfg := &g.cfg
	g.newTakes = &newtake.Service{
		Tables: cfg.Tables, Takes: g.takes, Prompts: g.prompts, Known: g.caps, Propose: cfg.Propose, Quotas: g.quotas,
		Media: g.media, Shots: g.shots, Templates: g.templates.Now, Statuses: g.Templates, NextStart: cfg.NextStart, OnDemand: cfg.OnDemand,
		Listings: g.listings, FailedJob: g.failures.Draft, Now: func() time.Time { return g.timeZone().In(cfg.Now()) },
	}
	g.captures = &capture.Service{
		Instructor: cfg.PriorityUser, Workshop: g.caps, Templates: g.TemplateSet, Statuses: g.Templates, Propose: cfg.Propose, Now: cfg.Now,
		Frontend: func() string { return cfg.Frontend.Version() },
	}
	g.repeats = &newtake.Notices{Service: g.newTakes, Changed: func(u cluster.User) { g.hub.Refresh(u) }, Now: cfg.Now}
}

// TemplatePrompt returns the prompt that the Film page would queue for a template, with its own files and new seeds
// that depend on id. It fails if the Film page can't queue the template.
func (g *Gateway) TemplatePrompt(name, id string) (*workflow.Graph, error) {
	return g.newTakes.Prompt(name, id)
}

// TemplateSettings returns the fields under More settings in a template's form, and those that could be added.
func (g *Gateway) TemplateSettings(name string) (listed, others []templates.Field) {
	return g.newTakes.MoreSettings(name)
}

// CapturingTemplates reports whether the instructor has a tab open that captures templates' prompts.
func (g *Gateway) CapturingTemplates() bool { return g.captures.TabOpen() }

// repeatNotices returns an untyped nil if there are none, so that the field is left out of the JSON.
func (g *Gateway) repeatNotices(u cluster.User) any {
	if notices := g.repeats.Of(u); len(notices) > 0 {
		return notices
	}
	return nil
}
