package capabilities

import (
	"encoding/json"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// CheckModelLinks refuses a job that would load another file than its workflow links to, because templates
// disagree about a model's name. workflow returns the saved form, and is called only if there is a conflict.
func (k *Known) CheckModelLinks(models []string, workflow func() json.RawMessage) error {
	table := k.cfg.Tables.Catalogue()
	rows := table.Models()
	for i := range rows {
		row := &rows[i]
		if len(row.Sources) == 0 || !slices.ContainsFunc(models, row.Matches) {
			continue
		}
		disputed := row.Disputed(table.Holdings())
		if len(disputed) == 0 {
			continue
		}
		for _, s := range k.cfg.Templates().SourcesIn(workflow(), templates.Model{Folder: row.Folder, Name: row.Name}) {
			link, _ := hub.Clean(s.Link) // as the catalogue has it
			if slices.ContainsFunc(disputed, catalogue.Source{Link: link, Declared: s.SHA256}.SameAs) {
				return cluster.Errorf(cluster.Invalid, "This workflow links to a different %s from the one that the workshop has, so it could render with the wrong model. Ask your instructor to resolve the conflict in the list of models.", row.Name)
			}
		}
	}
	return nil
}

// linksAgree reports whether a template's jobs pass CheckModelLinks.
func (k *Known) linksAgree(template string) bool {
	var shared []string
	for _, row := range k.cfg.Tables.Catalogue().Models() {
		if len(row.Sources) > 1 && slices.Contains(row.Templates, template) {
			shared = append(shared, row.Qualified())
		}
	}
	t := k.cfg.Templates().ByName[template+".json"]
	return t != nil && k.CheckModelLinks(shared, func() json.RawMessage { return t.Data }) == nil
}
