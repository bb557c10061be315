package dashboard

import (
	"slices"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/status"
)

// withMissingLinks returns a copy of the templates with NoLink filled in. A template that runs somewhere needs
// no link: an attached ComfyUI may have models that no agent reports.
func withMissingLinks(all []status.Template, models *catalogue.Table) []status.Template {
	all = slices.Clone(all)
	for i := range all {
		if len(all[i].Runs) == 0 {
			all[i].NoLink = models.WithoutLink(all[i].Name)
		}
	}
	return all
}
