package classroom

import (
	"cmp"
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// The kinds of the stored templates' commands, since level 13.
const (
	KindPutTemplate        cluster.Kind = 512
	KindRemoveTemplate     cluster.Kind = 513
	KindMarkTemplateQueued cluster.Kind = 514
)

// MaxStoredTemplates is how many templates can be added from the dashboard.
const MaxStoredTemplates = 100

// ErrTooManyTemplates refuses a template beyond MaxStoredTemplates.
var ErrTooManyTemplates = cluster.Errorf(cluster.Quota, "You can add up to %d templates. Remove one first.", MaxStoredTemplates)

const maxLicences = 20

// StoredTemplate is a template that was added from the dashboard. Its workflow is in the row, so it is
// replicated and backed up as soon as the command is committed.
type StoredTemplate struct {
	Name    string         `cbor:"1,keyasint"` // without .json
	Data    []byte         `cbor:"2,keyasint"` // the compressed workflow, at most MaxData bytes
	Origin  TemplateOrigin `cbor:"3,keyasint,omitzero"`
	Added   int64          `cbor:"4,keyasint"`           // in table time
	Changed int64          `cbor:"5,keyasint"`           // when it was added or last replaced
	Queued  bool           `cbor:"6,keyasint,omitempty"` // its models were queued for download
}

// TemplateOrigin describes a template from ComfyUI's official catalogue. It is zero for an upload.
type TemplateOrigin struct {
	Catalogue  string   `cbor:"1,keyasint,omitempty" json:"catalogue,omitempty"` // its name there
	Licences   []string `cbor:"2,keyasint,omitempty" json:"licences,omitempty"`
	MinComfyUI string   `cbor:"3,keyasint,omitempty" json:"min_comfyui,omitempty"`
}

// PutTemplate adds a template, or replaces one and keeps its listing.
type PutTemplate struct {
	Name    string         `cbor:"1,keyasint"`
	Data    []byte         `cbor:"2,keyasint"`
	Origin  TemplateOrigin `cbor:"3,keyasint,omitzero"`
	Title   string         `cbor:"4,keyasint,omitempty"` // of a new template
	Replace bool           `cbor:"5,keyasint,omitempty"`
}

// RemoveTemplate removes a stored template. A folder's file of the same name is then served again.
type RemoveTemplate struct {
	Name string `cbor:"1,keyasint"`
}

// MarkTemplateQueued records that a template's models were queued, so that a cancelled download stays cancelled.
type MarkTemplateQueued struct {
	Name    string `cbor:"1,keyasint"`
	Changed int64  `cbor:"2,keyasint"` // identifies the version
}

// Kind of PutTemplate.
func (PutTemplate) Kind() cluster.Kind { return KindPutTemplate }

// Kind of RemoveTemplate.
func (RemoveTemplate) Kind() cluster.Kind { return KindRemoveTemplate }

// Kind of MarkTemplateQueued.
func (MarkTemplateQueued) Kind() cluster.Kind { return KindMarkTemplateQueued }

// StoredTemplates returns the stored templates, by name. They must not be changed.
func (t *Table) StoredTemplates() []StoredTemplate { return t.stored }

func (t *Table) findStored(name string) (at int, known bool) {
	return slices.BinarySearchFunc(t.stored, name, func(s StoredTemplate, name string) int { return cmp.Compare(s.Name, name) })
}

func (o TemplateOrigin) valid() bool {
	tooLong := func(s string) bool { return len(s) > maxPath }
	return len(o.Licences) <= maxLicences && !slices.ContainsFunc(append([]string{o.Catalogue, o.MinComfyUI}, o.Licences...), tooLong)
}

func (c *PutTemplate) plan(t *Table, now int64, _ string) (func() any, error) {
	at, known := t.findStored(c.Name)
	switch {
	case !validName(c.Name) || len(c.Data) == 0 || len(c.Data) > MaxData || !c.Origin.valid():
		return nil, cluster.Errorf(cluster.Invalid, "invalid template name, size or origin")
	case known && !c.Replace:
		return nil, cluster.Errorf(cluster.Conflict, "A template named %s was just added. Try again.", c.Name)
	case !known && len(t.stored) >= MaxStoredTemplates:
		return nil, ErrTooManyTemplates
	}
	row := StoredTemplate{Name: c.Name, Data: c.Data, Origin: c.Origin, Added: now, Changed: now}
	next := slices.Clone(t.stored)
	if known {
		row.Added, row.Changed = next[at].Added, max(now, next[at].Changed+1)
		next[at] = row
	} else {
		next = slices.Insert(next, at, row)
	}
	if c.Replace {
		return func() any { t.stored = next; return nil }, nil
	}
	if err := checkTitle(c.Title); err != nil {
		return nil, err
	}
	// A deleted file of the same name may have left its listing behind.
	list, err := t.planListing(c.Name, func(l *Listing) { *l = Listing{Name: c.Name, Title: c.Title} })
	if err != nil {
		return nil, err
	}
	return func() any { t.stored = next; return list() }, nil
}

func (c *RemoveTemplate) plan(t *Table, _ int64, _ string) (func() any, error) {
	at, known := t.findStored(c.Name)
	if !known {
		return nil, cluster.Errorf(cluster.NotFound, "Only templates that were added on the Templates page can be removed. You can hide the others.")
	}
	return func() any {
		t.stored = slices.Delete(slices.Clone(t.stored), at, at+1)
		if !t.inFolder(c.Name + ".json") {
			t.listings = slices.DeleteFunc(slices.Clone(t.listings), func(l Listing) bool { return l.Name == c.Name })
		}
		return nil
	}, nil
}

func (c *MarkTemplateQueued) plan(t *Table, _ int64, _ string) (func() any, error) {
	return func() any {
		if at, known := t.findStored(c.Name); known && t.stored[at].Changed == c.Changed {
			t.stored = slices.Clone(t.stored)
			t.stored[at].Queued = true
		}
		return nil
	}, nil
}
