package models

import (
	"context"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
)

// Inspect finds the file that a template's clean link would download, and asks its hub about it. inNote
// marks a link from the template's notes. file is "" if the link leads to no such file. Only Hugging Face
// and Civitai are contacted, so nothing is known about a file elsewhere.
func (m *Models) Inspect(ctx context.Context, id catalogue.ID, link string, inNote bool) (file string, facts catalogue.Facts, err error) {
	source := hub.LinkOf(catalogue.Model{Link: link})
	switch known := hub.IsKnownHost(link); {
	case !known && inNote:
		return "", facts, nil
	case !known:
		return link, facts, nil
	case inNote:
		source.URL = m.fileInNote(ctx, source, id)
	case hub.IsPage(link):
		source.URL = m.fileOnPage(ctx, source, id)
	}
	if source.URL == "" {
		return "", facts, nil
	}
	facts, err = m.hub.Look(ctx, source)
	return source.URL, facts, err
}
