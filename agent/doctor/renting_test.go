package doctor

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/attention"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestNoGPUIsOnlyAWarningWhileRentingIsOn(t *testing.T) {
	for renting, want := range map[bool]status.Level{false: status.Fail, true: status.Warn} {
		_, checkup := checkView(status.View{Head: status.Head{Renting: renting}}, attention.Supply{OnDemand: renting})
		found := checkup.Findings
		if len(found) != 1 || found[0].Level != want || strings.Contains(found[0].Cure, "node invite") == renting {
			t.Errorf("renting=%t:\n%s", renting, lines(found))
		}
	}
}
