package gateway

import (
	"regexp"

	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// handoutName splits a handout's name in ComfyUI's workflow list into its number, the name that it
// was sent under, a lesson's step and the suffix of an app.
var handoutName = regexp.MustCompile(`^(Class/\d+ )(.+?)(, step \d+)?(\.app)?$`)

// workflowTitles returns a function that gives the name to show for a workflow: a template's current
// title, also within the name of a handout of that template. Other names are returned unchanged.
func (g *Gateway) workflowTitles() func(name string) string {
	set, listings := g.templates.Now(), g.listings()
	return func(name string) string {
		if set.ByName[name+".json"] != nil {
			return templates.Title(listings, name)
		}
		if m := handoutName.FindStringSubmatch(name); m != nil && set.ByName[m[2]+m[4]+".json"] != nil {
			return m[1] + templates.Title(listings, m[2]+m[4]) + m[3]
		}
		return name
	}
}
