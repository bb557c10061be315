package problems

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"testing"
)

func TestAdviceForRefusedRequestsNeedsNoTerminal(t *testing.T) {
	technical := regexp.MustCompile(`comfyume-agent|--[a-z]|%|gateway|leader|chmod|apt-get|root_squash`)
	for _, fix := range slices.AppendSeq(slices.Collect(maps.Values(promptCures())), maps.Values(codeCures())) {
		if shown := cmp.Or(fix.Advice(), fix.Say("ann", "ann")); technical.MatchString(shown) {
			t.Errorf("the instructor reads %q", shown)
		}
	}
}
