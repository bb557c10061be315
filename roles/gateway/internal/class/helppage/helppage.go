// Package helppage serves the participants' help page.
package helppage

import (
	"cmp"
	"slices"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Serve answers with the help text inside a page. The text links to the terms of the given models.
func Serve(c *web.Call, page func(*web.Call, []byte), models []catalogue.Model) {
	content, err := web.Fragment("deskhelp", map[string]any{"Home": c.Prefix + "/", "Licences": groupByLicence(models)})
	if err != nil {
		c.Fail(err)
		return
	}
	page(c, content)
}

type licenceGroup struct{ Name, Link, Rule, Models string }

func groupByLicence(models []catalogue.Model) (groups []licenceGroup) {
	for _, m := range models {
		l := m.KnownLicence()
		if i := slices.IndexFunc(groups, func(g licenceGroup) bool { return g.Name == l.Name && g.Link == l.Link }); i >= 0 {
			groups[i].Models += ", " + m.Name
			groups[i].Rule = cmp.Or(groups[i].Rule, m.LicenceRule())
		} else {
			groups = append(groups, licenceGroup{Name: l.Name, Link: l.Link, Rule: m.LicenceRule(), Models: m.Name})
		}
	}
	return groups
}
