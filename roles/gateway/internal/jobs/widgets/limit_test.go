package widgets_test

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/widgets"
)

// Such a workflow compresses to a few kilobytes, so it can be queued.
func TestHugeWorkflowIsPassedOnWithoutDecoding(t *testing.T) {
	raw := []byte(`{"nodes":[` + strings.Repeat("{},", 300_000) + `{}]}`)
	var got []byte
	if allocations := testing.AllocsPerRun(1, func() { got = widgets.Reopenable(raw) }); allocations > 100 || string(got) != string(raw) {
		t.Errorf("%.0f allocations return %d of %d bytes", allocations, len(got), len(raw))
	}
}
