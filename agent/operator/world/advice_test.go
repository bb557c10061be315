package world

import (
	"cmp"
	"regexp"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
)

func TestAdviceForFailedSetupNeedsNoTerminal(t *testing.T) {
	technical := regexp.MustCompile(`comfyume-agent|--[a-z]|%|gateway|leader|chmod|apt-get|root_squash`)
	for phase := range phases() {
		for _, unwritable := range []bool{false, true} {
			task := Task("gpu", operations.Progress{Phase: phase, Failed: true, Unwritable: unwritable})
			if shown := cmp.Or(task.Advice, task.Cure); technical.MatchString(shown) {
				t.Errorf("%s: the instructor reads %q", phase, shown)
			}
		}
	}
}
