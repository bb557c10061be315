package gateway

import (
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// TemplatePrompt returns the prompt that the Film page would queue for a template, with its own files and new seeds
// that depend on id. It fails if the Film page can't queue the template.
func (g *Gateway) TemplatePrompt(name, id string) (*workflow.Graph, error) {
	return g.films.newTakes.Prompt(name, id)
}

// TemplateSettings returns the fields under More settings in a template's form, and those that could be added.
func (g *Gateway) TemplateSettings(name string) (listed, others []templates.Field) {
	return g.films.newTakes.MoreSettings(name)
}

// CapturingTemplates reports whether the instructor has a tab open that captures templates' prompts.
func (g *Gateway) CapturingTemplates() bool { return g.class.captures.TabOpen() }

// repeatNotices returns an untyped nil if there are none, so that the field is left out of the JSON.
func (g *films) repeatNotices(u cluster.User) any {
	if notices := g.repeats.Of(u); len(notices) > 0 {
		return notices
	}
	return nil
}
