package models

import (
	"cmp"
	"context"
	"slices"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
)

// addSource adds what a template says about a model, unless it says nothing or nothing new.
func addSource(all []catalogue.Source, s catalogue.Source) []catalogue.Source {
	if s.SameAs(catalogue.Source{}) || slices.ContainsFunc(all, s.SameAs) || len(all) >= catalogue.MaxSources {
		return all
	}
	return append(all, s)
}

// updateSources is setSources for a model that may already be queued. While nothing is known of its file,
// it follows the templates' links, so that replacing a template repairs a missing or dead link.
func updateSources(row *catalogue.Model, sources []catalogue.Source, holdings []catalogue.Holding) {
	dropped := slices.ContainsFunc(row.Sources, func(s catalogue.Source) bool { return s.Link == row.Link && !s.Overruled }) &&
		!slices.ContainsFunc(sources, func(s catalogue.Source) bool { return s.Link == row.Link })
	next := *row
	next.Link, next.Wanted, next.Keep, next.Bucket = "", 0, false, catalogue.BucketFile{}
	if row.Link != "" && !dropped || row.Size > 0 || row.AskedBy != "" || row.Witness == catalogue.ByInstructor || !next.NeedsLink(holdings) {
		setSources(row, sources)
		return
	}
	if row.Link != "" {
		next.Facts = catalogue.Facts{}
	}
	setSources(&next, sources)
	next.Wanted, next.Keep, next.Bucket = row.Wanted, row.Keep, row.Bucket
	if next.Link != row.Link && row.Wanted != 0 {
		if next.Wanted = 0; next.Inert() || next.SHA256 != "" { // a file that can run code needs a checksum first
			want(&next, row.Wanted < 0)
		}
	}
	*row = next
}

// setSources brings a row up to date with the templates' links and checksums. A file that has already been
// chosen stays; if a template means another, that shows as a conflict.
func setSources(row *catalogue.Model, sources []catalogue.Source) {
	// Earlier releases stored no sources, so a checksum that the instructor gave then overrules them all.
	overruled := row.Sources == nil && row.Witness == catalogue.ByInstructor && len(row.Templates) > 0
	upgraded := row.Sources == nil && row.Link != "" && len(row.Templates) > 0
	var preferred catalogue.Source
	was := row.Sources
	// A template that is added later must not take the name from one whose file machines may already have.
	established := row.AskedBy == "" && row.Link != "" && slices.ContainsFunc(sources, func(s catalogue.Source) bool { return fileLink(s.Link) == row.Link })
	row.Sources = slices.Clone(sources)
	for i, s := range sources {
		row.Sources[i].Overruled, row.Sources[i].NeedsProof = overruled, !upgraded
		if j := slices.IndexFunc(was, s.SameAs); j >= 0 {
			row.Sources[i] = was[j]
			row.Sources[i].Template = s.Template
		}
		if s.Link = fileLink(s.Link); established && s.Link != "" && s.Link != row.Link {
			continue
		}
		if preferred.Link == "" && s.Link != "" || preferred.Declared == "" && s.Declared != "" && s.Link != "" {
			preferred.Link, preferred.Declared = s.Link, cmp.Or(s.Declared, preferred.Declared)
		} else if preferred.Declared == "" {
			preferred.Declared = s.Declared
		}
	}
	if slices.ContainsFunc(row.Sources, func(s catalogue.Source) bool { return s.Overruled }) {
		return
	}
	if chosen := row.Wanted != 0 || row.Keep || row.Witness == catalogue.ByInstructor; !chosen {
		otherLink := preferred.Link != "" && preferred.Link != row.Link
		otherSum := preferred.Declared != row.SHA256 && (preferred.Declared != "" || row.Witness == catalogue.ByTemplate)
		if otherLink {
			row.Link, row.AskedBy = preferred.Link, ""
		}
		if otherLink || otherSum {
			row.Facts = catalogue.Facts{}
		}
	}
	if sum := preferred.Declared; sum != "" && (row.SHA256 == "" || row.SHA256 == sum && row.Witness == catalogue.ByMachine) {
		row.SHA256, row.Witness = sum, catalogue.ByTemplate
	}
}

// unanswered lists the links of a row whose file's size is not known yet.
func unanswered(row catalogue.Model) (links []hub.Link) {
	if row.Link != "" && row.Size == 0 {
		links = append(links, hub.LinkOf(row))
	}
	for _, s := range row.ToCompare() {
		if s.Link != "" && s.Size == 0 && !slices.Contains(links, sourceLink(s)) {
			links = append(links, sourceLink(s))
		}
	}
	return links
}

func sourceLink(s catalogue.Source) hub.Link { return hub.LinkOf(catalogue.Model{Link: s.Link}) }

// look asks a link about its file. A template's link to a page stands for the file on that page.
func (m *Models) look(ctx context.Context, row catalogue.Model, link hub.Link) catalogue.Facts {
	if hub.IsPage(link.URL) && link != hub.LinkOf(row) {
		if link.URL = m.fileOnPage(ctx, link, row.ID); link.URL == "" {
			return catalogue.Facts{}
		}
	}
	facts, _ := m.hub.Look(ctx, link) // whoever fetches it is told why
	if facts.Size == 0 && row.Size > 0 && link.URL == row.Link && row.Witness != catalogue.ByTemplate {
		return row.Facts // a machine may have downloaded it with a token that this server lacks
	}
	return facts
}

// learn stores what a link has answered, wherever the row was waiting for it.
func learn(row *catalogue.Model, link hub.Link, facts catalogue.Facts) {
	row.Sources = slices.Clone(row.Sources)
	for i, s := range row.Sources {
		if s.Size == 0 && sourceLink(s) == link {
			row.Sources[i].Size, row.Sources[i].Found = facts.Size, facts.SHA256
		}
	}
	if row.Size == 0 && hub.LinkOf(*row) == link {
		row.Learn(facts)
	}
}

// forgetFile clears what described only a removed file, so that the next file of its name is not held against it.
// A template's model keeps its link, to be downloaded again.
func forgetFile(row *catalogue.Model) {
	if row.AskedBy == "" && len(row.Templates) > 0 && row.Link != "" {
		return
	}
	row.Link, row.AskedBy, row.Facts, row.Sources = "", "", catalogue.Facts{}, slices.Clone(row.Sources)
	for i := range row.Sources {
		row.Sources[i].Overruled = false
	}
	setSources(row, row.Sources)
}
