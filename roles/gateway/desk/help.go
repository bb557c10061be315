package desk

import (
	"cmp"
	"slices"
	"sync"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

var helpPage = sync.OnceValue(func() func(*web.Call, []byte) { return Filled("help") })

// Help is HelpWithLicences without any models.
func Help(c *web.Call) { HelpWithLicences(c, nil) }

// HelpWithLicences is GET /workshop/help for a signed-in user. It links to the terms of the given models.
func HelpWithLicences(c *web.Call, models []catalogue.Model) {
	content, err := web.Fragment("deskhelp", map[string]any{"Home": c.Prefix + "/", "Licences": groupByLicence(models)})
	if err != nil {
		c.Fail(err)
		return
	}
	helpPage()(c, content)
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
