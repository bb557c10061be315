package templates_test

import (
	"slices"
	"strings"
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

func TestExampleImageLoaderAcceptsUploadsBeforeAGPUHasJoined(t *testing.T) {
	class, ok := templates.New(templates.Config{}).Refresh().Inferred.Class("LoadImage")
	if !ok {
		t.Fatal("the examples don't describe LoadImage")
	}
	if !strings.Contains(string(class.Raw), `"image_upload":true`) {
		t.Errorf("LoadImage has no upload button: %s", class.Raw)
	}
}
