package templates_test

import (
	"slices"
	"testing"

	"github.com/ahelme/comfyume/roles/gateway/templates"
)

func TestRealGPUsGetNoSketchExamples(t *testing.T) {
	set := templates.New(templates.Config{OmitSketchExamples: true}).Refresh()
	if !slices.Equal(set.Names, []string{"blend_and_scale.json", "first_picture.json"}) || set.First != "first_picture" {
		t.Errorf("the examples are %v, and the default is %q", set.Names, set.First)
	}
	if all := templates.New(templates.Config{}).Refresh().Names; len(all) != 6 {
		t.Errorf("on sketch, the examples are %v", all)
	}
}
