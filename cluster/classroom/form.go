package classroom

import (
	"slices"
	"unicode/utf8"

	"github.com/ahelme/comfyume/cluster"
)

// KindSetTemplateForm is the kind of SetTemplateForm, since level 13.
const KindSetTemplateForm cluster.Kind = 518

// Limits on an edited form.
const (
	MaxFormFields = 30
	MaxFieldLabel = 60 // characters

	maxFieldName = 200
)

// How a template opens; see TemplateForm.Opens.
const (
	OpensAsForm  = "form"
	OpensAsGraph = "graph"
)

// TemplateForm holds the instructor's changes to a template's form. It is replaced, never changed.
type TemplateForm struct {
	Fields  []FormField `cbor:"1,keyasint,omitempty"` // none = the template's own or derived fields
	Version cluster.Ref `cbor:"2,keyasint,omitempty"` // the checksum of the template that Fields were chosen from
	Opens   string      `cbor:"3,keyasint,omitempty"` // "" = as the workflow was saved
}

// FormField is a field that the instructor chose.
type FormField struct {
	Node   string `cbor:"1,keyasint"`
	Widget string `cbor:"2,keyasint"`
	Label  string `cbor:"3,keyasint"`
	// Purpose tells whether the same node and widget are still this field in another version of the template.
	Purpose string `cbor:"4,keyasint,omitempty"`
}

// SetTemplateForm replaces the changes to a template's form. The zero Form removes them.
type SetTemplateForm struct {
	Name string       `cbor:"1,keyasint"`
	Form TemplateForm `cbor:"2,keyasint"`
}

// Kind of SetTemplateForm.
func (SetTemplateForm) Kind() cluster.Kind { return KindSetTemplateForm }

func (form TemplateForm) check() error {
	switch {
	case len(form.Fields) > MaxFormFields:
		return cluster.Errorf(cluster.Invalid, "A form can have up to %d fields.", MaxFormFields)
	case !slices.Contains([]string{"", OpensAsForm, OpensAsGraph}, form.Opens):
		return cluster.Errorf(cluster.Invalid, "A template opens as a form or as a graph.")
	case (len(form.Fields) > 0 || form.Version != "") && !form.Version.Valid():
		return cluster.Errorf(cluster.Invalid, "a form's fields need the checksum of their template")
	}
	for _, f := range form.Fields {
		if f.Label == "" || utf8.RuneCountInString(f.Label) > MaxFieldLabel {
			return cluster.Errorf(cluster.Invalid, "Each field needs a label of up to %d characters.", MaxFieldLabel)
		}
		if max(len(f.Node), len(f.Widget), len(f.Purpose)) > maxFieldName {
			return cluster.Errorf(cluster.Invalid, "The field %q can't be added, because its name in the workflow is too long.", f.Label)
		}
	}
	return nil
}

func (c *SetTemplateForm) plan(t *Table, _ int64, _ string) (func() any, error) {
	form := c.Form
	if err := form.check(); err != nil {
		return nil, err
	}
	return t.planListing(c.Name, func(l *Listing) {
		l.Form = nil
		if len(form.Fields) > 0 || form.Opens != "" {
			l.Form = &form
		}
	})
}
