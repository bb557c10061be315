package models

import (
	"context"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
)

// compareLinks settles conflicts between links that give files of equal size but no checksums, by
// downloading the files. It handles one file each time, because that may take long.
func (m *Models) compareLinks(ctx context.Context, tried *backoff) {
	tried.refresh(m.accounts())
	for _, row := range m.node.Core.Machine.Catalogue().Models() {
		for _, link := range unhashed(row) {
			if tried.waits(link) || m.leads() != nil {
				continue
			}
			sum, err := m.checksum(ctx, row, link)
			if err == nil {
				err = m.edit(ctx, row.ID, catalogue.Noted, func(now *catalogue.Model) { learnChecksum(now, link, row.Size, sum) })
			}
			if err != nil {
				tried.delay(link, lookAgain)
				m.log.Warn("could not compare two links for one model; will retry", "model", row.String(), "err", err)
			}
			return
		}
	}
}

// unhashed lists the links whose checksums would settle a row's conflict.
func unhashed(row catalogue.Model) (links []hub.Link) {
	unproven := slices.DeleteFunc(row.UnprovenSources(), func(s catalogue.Source) bool { return s.Size != row.Size })
	if len(unproven) == 0 || row.Size == 0 {
		return nil
	}
	for _, s := range unproven {
		if s.Declared == "" && s.Found == "" {
			links = append(links, sourceLink(s))
		}
	}
	// A machine reports the checksum of a requested model. A file that can run code needs a trusted one.
	if row.SHA256 == "" && row.Link != "" && row.Wanted == 0 && row.Inert() {
		links = append(links, hub.LinkOf(row))
	}
	return links
}

func (m *Models) checksum(ctx context.Context, row catalogue.Model, link hub.Link) (cluster.Ref, error) {
	if hub.IsPage(link.URL) {
		link.URL = m.fileOnPage(ctx, link, row.ID)
	}
	return m.hub.Checksum(ctx, link, row.Size)
}

// learnChecksum stores the checksum of a link's file, wherever the row was waiting for it.
func learnChecksum(row *catalogue.Model, link hub.Link, size int64, sum cluster.Ref) {
	row.Sources = slices.Clone(row.Sources)
	for i, s := range row.Sources {
		if s.Found == "" && s.Size == size && sourceLink(s) == link {
			row.Sources[i].Found = sum
		}
	}
	if row.SHA256 == "" && row.Size == size && row.Inert() && hub.LinkOf(*row) == link {
		row.SHA256, row.Witness = sum, catalogue.ByMachine
	}
}
