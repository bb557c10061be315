package catalogue

import (
	"slices"
	"strings"
)

// optionalSuffix marks an entry of Model.Templates as optional. No template has a slash in its name.
const optionalSuffix = "/optional"

// OptionalIn returns the entry of Model.Templates for a template that loads the model only in bypassed or
// muted nodes.
func OptionalIn(template string) string { return template + optionalSuffix }

// RequiredBy lists the templates that cannot run without the model.
func (m *Model) RequiredBy() (names []string) {
	for _, entry := range m.Templates {
		if !strings.HasSuffix(entry, optionalSuffix) {
			names = append(names, entry)
		}
	}
	return names
}

// OptionalFor lists the templates that load the model only in bypassed or muted nodes.
func (m *Model) OptionalFor() (names []string) {
	for _, entry := range m.Templates {
		if name, ok := strings.CutSuffix(entry, optionalSuffix); ok {
			names = append(names, name)
		}
	}
	return names
}

// NeedsLink reports whether a model has no source: no link, no file on a server or in the model bucket,
// and no valid copy among the holdings.
func (m *Model) NeedsLink(holdings []Holding) bool {
	valid := func(c Copy) bool {
		return (c.ID == m.ID || c.Owner == "" && c.SHA256 != "" && c.SHA256 == m.SHA256) && m.Judge(c) == ""
	}
	return m.Owner == "" && m.Link == "" && !m.Kept && !m.UsesBucket() &&
		!slices.ContainsFunc(holdings, func(h Holding) bool { return slices.ContainsFunc(h.Copies, valid) })
}

// WithoutLink lists, in order, the models that a template requires and that have no source.
func (t *Table) WithoutLink(template string) (ids []string) {
	for i := range t.models {
		if m := &t.models[i]; slices.Contains(m.Templates, template) && m.NeedsLink(t.holdings) {
			ids = append(ids, m.String())
		}
	}
	slices.Sort(ids)
	return ids
}

// NeedsToken reports whether a model's only source is a gated repository.
func (m *Model) NeedsToken(holdings []Holding) bool {
	unlinked := *m
	unlinked.Link = ""
	return m.Licence.Gated && m.Link != "" && unlinked.NeedsLink(holdings)
}

// IsBlocked reports whether a model lacks a link, or a token that opens it. A gated link gives its size
// only to such a token.
func (m *Model) IsBlocked(holdings []Holding) bool {
	return m.NeedsLink(holdings) || m.NeedsToken(holdings) && m.Size == 0
}
