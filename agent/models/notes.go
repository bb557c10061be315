package models

import (
	"context"
	"maps"
	"path"
	"time"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// notedLink is where a template's note says that a model is.
type notedLink struct {
	id   catalogue.ID
	page string
}

// linkFromNotes gives a download link to each template model that has no source, if a note leads to the file.
func (m *Models) linkFromNotes(ctx context.Context, set *templates.Set, asked map[notedLink]time.Time) {
	maps.DeleteFunc(asked, func(_ notedLink, at time.Time) bool { return time.Since(at) > lookAgain })
	needsLink := func(row *catalogue.Model) bool {
		return len(row.Templates) > 0 && row.NeedsLink(m.node.Core.Machine.Catalogue().Holdings())
	}
	set.NotedLinks(func(model templates.Model, page string) {
		noted := notedLink{catalogue.ID{Folder: model.Folder, Name: model.Name}, page}
		if row := m.node.Core.Machine.Catalogue().Model(noted.id); !asked[noted].IsZero() || !needsLink(&row) {
			return
		}
		asked[noted] = time.Now()
		page, _ = hub.Clean(page) // else nothing is found
		link := m.hub.Find(ctx, hub.LinkOf(catalogue.Model{Link: page}), path.Base(model.Name))
		if link == "" {
			return
		}
		err := m.edit(ctx, noted.id, catalogue.Noted, func(row *catalogue.Model) {
			if needsLink(row) {
				row.Link, row.AskedBy = link, ""
			}
		})
		if err != nil {
			m.log.Debug("could not save a model's link; will retry", "model", noted.id.String(), "err", err)
		}
	})
}
