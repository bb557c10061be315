package survey_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/gpu/survey"
)

func TestAnotherProgramAtTheAddressIsExplained(t *testing.T) {
	for _, err := range []error{rawjson.Check([]byte("<html>")), json.Unmarshal([]byte("[]"), &struct{}{})} {
		got := survey.Sentence("http://gpu:8188", fmt.Errorf("GET /system_stats: %w", err))
		if !strings.HasPrefix(got, "http://gpu:8188 didn't return the data that ComfyUI sends.") {
			t.Errorf("%v: got %q", err, got)
		}
	}
}
