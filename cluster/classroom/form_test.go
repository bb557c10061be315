package classroom_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
)

func TestInvalidTemplateFormsAreRefused(t *testing.T) {
	version, field := cluster.Ref(strings.Repeat("a", 64)), classroom.FormField{Node: "1", Widget: "text", Label: strings.Repeat("雨", classroom.MaxFieldLabel)}
	with := func(fields ...classroom.FormField) classroom.TemplateForm {
		return classroom.TemplateForm{Fields: fields, Version: version}
	}
	most := slices.Repeat([]classroom.FormField{field}, classroom.MaxFormFields)
	if _, err := classroom.New().Plan(&classroom.SetTemplateForm{Name: "rain", Form: with(most...)}, 1, ""); err != nil {
		t.Errorf("the largest form: %v", err)
	}
	for name, form := range map[string]classroom.TemplateForm{
		"too many fields": with(append(most, field)...),
		"no label":        with(classroom.FormField{Node: "1"}),
		"long label":      with(classroom.FormField{Label: field.Label + "a"}),
		"long widget":     with(classroom.FormField{Label: "a", Widget: strings.Repeat("a", 1000)}),
		"no version":      {Fields: most},
		"unknown opening": {Opens: "app"},
	} {
		if _, err := classroom.New().Plan(&classroom.SetTemplateForm{Name: "rain", Form: form}, 1, ""); cluster.CodeOf(err) != cluster.Invalid {
			t.Errorf("%s: %v", name, err)
		}
	}
}
