package desk

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
)

func TestHelpHasTheParticipantGuide(t *testing.T) {
	page := handlertest.NewRequest(t, "ann", "GET /workshop/help", "").Serve(Help, 200)
	if sections := strings.Count(page, "<h2"); sections < 7 || !strings.Contains(page, `id="licences"`) {
		t.Errorf("Help has %d sections, want at least 7 and the footer:\n%s", sections, page)
	}
	for _, unwanted := range []string{".md", "<img", "Doc Updated"} {
		if strings.Contains(page, unwanted) {
			t.Errorf("Help contains %q", unwanted)
		}
	}
}
