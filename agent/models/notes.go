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

// notedLink is where a template, or its note, says that a model is.
type notedLink struct {
	id   catalogue.ID
	page string
}

// fileLink is a template's link as a model may have it: "" for a page, which has yet to be resolved.
func fileLink(link string) string {
	if hub.IsPage(link) {
		return ""
	}
	return link
}

// linkFromNotes gives a download link to each template model that has no source, if the template links
// to the model's page or a note leads to the file.
func (m *Models) linkFromNotes(ctx context.Context, set *templates.Set, asked map[notedLink]time.Time) {
	maps.DeleteFunc(asked, func(_ notedLink, at time.Time) bool { return time.Since(at) > lookAgain })
	needsLink := func(row catalogue.Model) bool {
		if row.AskedBy == "" && row.Size == 0 && hub.IsPage(row.Link) { // stored by an earlier version
			row.Link = ""
		}
		row.Bucket = catalogue.BucketFile{} // A link still provides the checksum, and a fallback.
		return len(row.Templates) > 0 && row.NeedsLink(m.node.Core.Machine.Catalogue().Holdings())
	}
	try := func(model templates.Model, page string, find func(context.Context, hub.Link, catalogue.ID) string) {
		noted := notedLink{catalogue.ID{Folder: model.Folder, Name: model.Name}, page}
		if page == "" || !asked[noted].IsZero() || !needsLink(m.node.Core.Machine.Catalogue().Model(noted.id)) {
			return
		}
		asked[noted] = time.Now()
		page, _ = hub.Clean(page) // else nothing is found
		link := find(ctx, hub.LinkOf(catalogue.Model{Link: page}), noted.id)
		if link == "" {
			return
		}
		err := m.edit(ctx, noted.id, catalogue.Noted, func(row *catalogue.Model) {
			if needsLink(*row) {
				row.Link, row.AskedBy = link, ""
			}
		})
		if err != nil {
			m.log.Debug("could not save a model's link; will retry", "model", noted.id.String(), "err", err)
		}
	}
	linked := func(_ string, model templates.Model, page string) { try(model, page, m.fileOnPage) }
	set.Loads(linked)
	set.OptionalModels(linked)
	set.NotedLinks(func(model templates.Model, page string) { try(model, page, m.fileInNote) })
}

// fileOnPage resolves a template's own link if it is a page. The newest version of a model may not be
// the one that the template was made with, so it is taken only if its name matches.
func (m *Models) fileOnPage(ctx context.Context, page hub.Link, id catalogue.ID) string {
	if !hub.IsPage(page.URL) {
		return ""
	}
	file, err := m.hub.Resolve(ctx, page, id)
	if err != nil {
		m.log.Warn("could not find a template's model at its link", "model", id.String(), "err", err)
	}
	if file.Latest {
		return ""
	}
	return file.Link
}

func (m *Models) fileInNote(ctx context.Context, page hub.Link, id catalogue.ID) string {
	return m.hub.Find(ctx, page, path.Base(id.Name))
}
