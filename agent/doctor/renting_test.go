package doctor

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/status"
)

func TestNoGPUIsOnlyAWarningWhileRentingIsOn(t *testing.T) {
	for renting, want := range map[bool]status.Level{false: status.Fail, true: status.Warn} {
		w := ward{View: status.View{Head: status.Head{Renting: renting}}}
		w.workers()
		if len(w.found) != 1 || w.found[0].Level != want || strings.Contains(w.found[0].Cure, "node invite") == renting {
			t.Errorf("renting=%t:\n%s", renting, lines(w.found))
		}
	}
}
