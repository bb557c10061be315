package dispatch

import (
	"cmp"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/cluster/status"
)

// siteOf has no Service if a token wouldn't help.
func (w World) siteOf(row catalogue.Model) (site hub.Site) {
	if w.Site != nil {
		site = w.Site(row.Link)
	}
	if row.Licence.Gated { // Any other site that reports this has Hugging Face's API.
		site.Service = cmp.Or(site.Service, hub.HuggingFace)
	}
	return site
}

func licencePage(row catalogue.Model) string {
	return cmp.Or(row.Licence.Link, hub.LicencePage(row.Link))
}

// GatedAdvice says how to get access to a gated model.
func (w World) GatedAdvice(row catalogue.Model) string {
	switch site := w.siteOf(row); {
	case row.Owner != "":
		return cure.UploadGated.Say()
	case !w.hasToken(row):
		return cure.ConnectHub.Say(licencePage(row))
	case site.TokenRejected:
		return cure.ReplaceHubToken.Say(site.Service)
	}
	return cure.AcceptLicence.Say(licencePage(row))
}

// accessProblem tells a missing token, a rejected token and an unaccepted licence apart.
func (w World) accessProblem(row catalogue.Model, blocks bool) (p status.Problem) {
	site := w.siteOf(row)
	a := about(row, condition.Args{Name: "huggingface", Value: string(site.Service), Cure: w.GatedAdvice(row)})
	if site.Service == hub.Civitai {
		a.Name = "civitai"
	}
	switch {
	case !w.hasToken(row):
		p = kindOf(condition.ModelTokenMissing, blocks).New(a)
		p.Alternative.Link = licencePage(row)
	case site.TokenRejected:
		p = kindOf(condition.ModelTokenRejected, blocks).New(a)
	case site.TokenUnchecked:
		p = kindOf(condition.ModelAccessUnchecked, blocks).New(a)
	default:
		p = kindOf(condition.ModelLicenceNeeded, blocks).New(a)
		p.Button.Link = licencePage(row)
	}
	return p
}
