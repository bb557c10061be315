package classroom

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// The kinds of the commands that arrange templates, since level 13.
const (
	KindOrderTemplates    cluster.Kind = 515
	KindHideTemplate      cluster.Kind = 516
	KindSetTemplateResult cluster.Kind = 517
)

// TemplateResult is the outcome of the last rehearsal that ran a template.
type TemplateResult struct {
	Rehearsal int64       `cbor:"1,keyasint"` // when it began
	Version   cluster.Ref `cbor:"2,keyasint"` // the checksum of the template that it ran
	Passed    bool        `cbor:"3,keyasint,omitempty"`
}

// OrderTemplates sets the order of the templates. Those that it leaves out come last.
type OrderTemplates struct {
	Names []string `cbor:"1,keyasint"`
}

// HideTemplate hides a template from participants, or shows it again.
type HideTemplate struct {
	Name   string `cbor:"1,keyasint"`
	Hidden bool   `cbor:"2,keyasint,omitempty"`
}

// SetTemplateResult records a rehearsal's outcome. Only the first report of a newer rehearsal counts.
type SetTemplateResult struct {
	Name   string         `cbor:"1,keyasint"`
	Result TemplateResult `cbor:"2,keyasint"`
}

// Kind of OrderTemplates.
func (OrderTemplates) Kind() cluster.Kind { return KindOrderTemplates }

// Kind of HideTemplate.
func (HideTemplate) Kind() cluster.Kind { return KindHideTemplate }

// Kind of SetTemplateResult.
func (SetTemplateResult) Kind() cluster.Kind { return KindSetTemplateResult }

// FindListing returns a template's listing, or the zero value if it has none.
func FindListing(all []Listing, name string) Listing {
	if i := slices.IndexFunc(all, func(l Listing) bool { return l.Name == name }); i >= 0 {
		return all[i]
	}
	return Listing{}
}

func (c *OrderTemplates) plan(t *Table, _ int64, _ string) (func() any, error) {
	if len(c.Names) > maxListings {
		return nil, cluster.Errorf(cluster.Invalid, "Up to %d templates can be ordered.", maxListings)
	}
	draft := Table{folders: t.folders, stored: t.stored}
	for _, l := range t.listings {
		if l.Position = 0; l != (Listing{Name: l.Name}) {
			draft.listings = append(draft.listings, l)
		}
	}
	for i, name := range c.Names {
		change, err := draft.planListing(name, func(l *Listing) { l.Position = int64(i + 1) })
		if err != nil {
			return nil, err
		}
		change()
	}
	return func() any { t.listings = draft.listings; return nil }, nil
}

func (c *HideTemplate) plan(t *Table, _ int64, _ string) (func() any, error) {
	return t.planListing(c.Name, func(l *Listing) { l.Hidden = c.Hidden })
}

func (c *SetTemplateResult) plan(t *Table, _ int64, _ string) (func() any, error) {
	if !c.Result.Version.Valid() {
		return nil, cluster.Errorf(cluster.Invalid, "a rehearsal result needs the checksum of its template")
	}
	return t.planListing(c.Name, func(l *Listing) {
		if c.Result.Rehearsal > l.Result.Rehearsal {
			l.Result = c.Result
		}
	})
}
