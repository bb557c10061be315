package dashboard

import (
	"cmp"
	"slices"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway/templates"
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

// addTitles reads the titles and licences from the table, so that an edit appears before the gateway's next report.
func addTitles(all []status.Template, m *state.Machine) {
	var listings []classroom.Listing
	licences := map[string][]string{}
	m.Classroom(func(t *classroom.Table) {
		listings = t.Listings()
		for _, s := range t.StoredTemplates() {
			licences[s.Name] = s.Origin.Licences
		}
	})
	for i := range all {
		all[i].Title, all[i].Licences = templates.Title(listings, all[i].Name), licences[all[i].Name]
		all[i].Purpose = cmp.Or(classroom.FindListing(listings, all[i].Name).Purpose, all[i].Purpose)
	}
}

// licenceNotice returns the first notice about a model that one of the course's templates needs.
func licenceNotice(all []status.Template, models *catalogue.Table) string {
	for _, m := range models.Models() {
		needs := func(t status.Template) bool { return t.InCourse() && slices.Contains(m.Templates, t.Name) }
		if slices.ContainsFunc(all, needs) && m.LicenceNotice() != "" {
			return m.LicenceNotice()
		}
	}
	return ""
}
