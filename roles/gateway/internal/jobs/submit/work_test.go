package submit_test

import (
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
)

func TestOptionalFilesKeepTheEstimate(t *testing.T) {
	familyWith := func(class string) string {
		g, err := workflow.ParseGraph([]byte(`{"1":{"class_type":"KSampler","inputs":{}},"2":{"class_type":"` + class + `","inputs":{}}}`))
		if err != nil {
			t.Fatal(err)
		}
		return submit.WorkOf(g).Family
	}
	for class, want := range map[string]bool{"LoadImage": true, "LoadAudio": true, "LatentUpscale": false} {
		if got := familyWith(class) == familyWith("KSampler"); got != want {
			t.Errorf("%s keeps the family: %t, want %t", class, got, want)
		}
	}
}
