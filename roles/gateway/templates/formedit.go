package templates

import (
	"cmp"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
)

// FieldChoice is a field that the instructor puts on a form.
type FieldChoice struct {
	Node   string `json:"node"`
	Widget string `json:"widget"`
	Label  string `json:"label"` // "" keeps the current one
}

// Choose returns the stored form of the instructor's choices among f's Fields and Others.
func (f Form) Choose(choices []FieldChoice) ([]classroom.FormField, error) {
	return choose(slices.Concat(f.Fields, f.Others), choices, Field.purpose)
}

// ChooseSettings is like Form.Choose, for the fields under More settings.
func ChooseSettings(available []Field, choices []FieldChoice) ([]classroom.FormField, error) {
	return choose(slices.Clone(available), choices, Field.SettingKey)
}

// SettingKey differs if a replaced template uses the same node and widget for another setting.
func (f Field) SettingKey() string { return cluster.Clip(string(f.Kind)+" "+f.NodeName, 100) }

func choose(available []Field, choices []FieldChoice, purpose func(Field) string) ([]classroom.FormField, error) {
	var out []classroom.FormField
	for _, c := range choices {
		at := findField(available, c.Node, c.Widget)
		if at < 0 {
			return nil, cluster.Errorf(cluster.Invalid, "The field %.60q is listed twice or isn't in this template.", cmp.Or(c.Label, c.Widget))
		}
		field := available[at]
		label := cmp.Or(cluster.Plain(c.Label, len(c.Label)), field.Label)
		out = append(out, classroom.FormField{Node: c.Node, Widget: c.Widget, Label: label, Purpose: purpose(field)})
		available = slices.Delete(available, at, at+1)
	}
	return out, nil
}

// purpose differs if a replaced template uses the same node and widget for something else.
func (f Field) purpose() string {
	return string(f.Kind) + " " + cmp.Or(string(f.Role), f.control.NodeName)
}

// FindChosen returns the index of the field that the instructor chose, or -1. A replaced template may number its nodes
// differently, so any node will do if only one field, and only one of the choices, has that widget and purpose.
func FindChosen(all []Field, choices []classroom.FormField, chosen classroom.FormField, purpose func(Field) string) int {
	at, matches := -1, 0
	for i, f := range all {
		if f.Widget == chosen.Widget && purpose(f) == chosen.Purpose {
			if f.Node == chosen.Node {
				return i
			}
			at, matches = i, matches+1
		}
	}
	if matches > 1 || slices.ContainsFunc(choices, func(c classroom.FormField) bool {
		return c.Node != chosen.Node && c.Widget == chosen.Widget && c.Purpose == chosen.Purpose
	}) {
		return -1
	}
	return at
}

// edited applies the instructor's changes, which may be nil, to the form of this version of a template.
//
// If the template has been replaced, the changes apply only if it still has every chosen field. Its
// file fields are then added, because it can't run without them.
func (f Form) edited(edit *classroom.TemplateForm, version cluster.Ref) Form {
	if edit == nil {
		return f
	}
	if edit.Opens != "" {
		f.OpensAsForm = edit.Opens == classroom.OpensAsForm
	}
	all, replaced := slices.Concat(f.Fields, f.Others), edit.Version != version
	for i, plain := range all { // A text that was chosen as a plain setting stays one.
		if plain.Role = ""; plain.sample && slices.ContainsFunc(edit.Fields, func(c classroom.FormField) bool {
			return c.Widget == plain.Widget && c.Purpose == plain.purpose()
		}) {
			all[i] = plain
		}
	}
	var fields []Field
	for _, chosen := range edit.Fields {
		at := findField(all, chosen.Node, chosen.Widget)
		if replaced {
			if at = FindChosen(all, edit.Fields, chosen, Field.purpose); at < 0 {
				f.Outdated = true
				return f
			}
		}
		if at >= 0 { // its node type may be unavailable for now
			fields = append(fields, all[at])
			fields[len(fields)-1].Label = chosen.Label
		}
	}
	if len(fields) == 0 {
		return f
	}
	for _, field := range except(f.Fields, fields) {
		if replaced && field.Kind.IsFile() && !field.isOffer {
			fields = append(fields, field)
		}
	}
	f.Fields, f.Others, f.Source = fields, except(all, fields), FormEdited
	return f.withPaidTexts()
}
