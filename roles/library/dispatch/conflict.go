package dispatch

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// conflict describes two files that claim a model's name, and the fix. Both are empty if there is only one.
// Offline machines are left out: they run no jobs, and may never return.
func (w World) conflict(row catalogue.Model, holdings []catalogue.Holding) (words, advice string) {
	c := row.Conflict(slices.DeleteFunc(slices.Clone(holdings), func(h catalogue.Holding) bool { return w.Offline[h.Node] || w.Names[h.Node] == "" }))
	var names []string
	for _, n := range c.Nodes {
		names = append(names, w.Names[n])
	}
	slices.Sort(names)
	id, machines := row.String(), english.WordSeries(names, "and")
	links := describeSources(row.Sources, row.Disputed(holdings))
	switch c.Kind {
	case catalogue.BetweenTemplates:
		if c.Templates[0] == c.Templates[1] {
			return fmt.Sprintf("the template %s uses this name for two different files", c.Templates[0]), links + cure.RenameOrChoose.Say(id)
		}
		return fmt.Sprintf("the templates %s and %s use this name for different files", c.Templates[0], c.Templates[1]), links + cure.RenameOrChoose.Say(id)
	case catalogue.WithinTemplate:
		return fmt.Sprintf("the checksum in the template %s doesn't match the file at its link", c.Templates[0]), cure.CorrectTemplate.Say(id)
	case catalogue.WithCatalogue:
		return fmt.Sprintf("the template %s expects a different file from the one the workshop uses", c.Templates[0]), links + cure.RenameOrChoose.Say(id)
	case catalogue.Unproven:
		return fmt.Sprintf("the template %s has a different link for this name, and no checksum shows yet that it is the same file", c.Templates[0]), links + cure.AwaitComparison.Say()
	case catalogue.WithCopy:
		if row.Link == "" && !row.Kept && !row.UsesBucket() {
			return "the copy on " + machines + " is not the expected file", cure.LinkOrAccept.Say(id, id)
		}
		return "the copy on " + machines + " is not the expected file", cure.FetchOrAccept.Say(id, id)
	case catalogue.BetweenMachines:
		return machines + " have different files with this name", cure.CompareCopies.Say(id, id)
	}
	return "", ""
}

// describeSources gives the links to choose from, and says which templates can't run.
func describeSources(all, blocked []catalogue.Source) string {
	var out strings.Builder
	for _, s := range all {
		switch {
		case s.Link == "" || s.Overruled:
		case slices.Contains(blocked, s):
			fmt.Fprintf(&out, "The template %s links to %s and can't run until this is resolved. ", s.Template, s.Link)
		default:
			fmt.Fprintf(&out, "The template %s links to %s and can still run. ", s.Template, s.Link)
		}
	}
	return out.String()
}

// linkChoices returns the links of a conflict between templates, and the first whose templates can still run.
func linkChoices(row catalogue.Model, holdings []catalogue.Holding) (links []string, inUse string) {
	disputed := row.Disputed(holdings)
	if row.AskedBy != "" || len(row.Conflict(nil).Templates) == 0 {
		return nil, ""
	}
	for _, s := range append([]catalogue.Source{{Link: row.Link}}, row.Sources...) {
		if s.Link == "" || s.Overruled || slices.Contains(links, s.Link) {
			continue
		}
		if links = append(links, s.Link); !slices.ContainsFunc(disputed, func(d catalogue.Source) bool { return d.Link == s.Link }) {
			inUse = cmp.Or(inUse, s.Link)
		}
	}
	return links, inUse
}

// markConflict makes sure that neither a model in conflict nor any of its copies is called verified.
func markConflict(m *status.Model, words, advice string) {
	for i := range m.Copies {
		if c := &m.Copies[i]; c.State == status.ModelVerified || c.State == status.ModelUnverified {
			c.State, c.Words = status.ModelConflict, "available, but another file has the same name"
		}
	}
	m.Conflict = words
	if m.State == status.ModelVerified || m.State == status.ModelUnverified || m.State == status.ModelMissing {
		m.State, m.Words, m.Cure = status.ModelConflict, words, advice
	}
}
