package invite

import (
	"encoding/json"
	"os"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/cluster"
)

func TestSuggestedPolicyConnectsTheOwnersDevicesButNotToInvitedMachines(t *testing.T) {
	raw, err := os.ReadFile("../../deploy/tailnet-policy.json")
	if err != nil {
		t.Fatal(err)
	}
	var policy struct{ Grants []struct{ Src, Dst []string } }
	if err := json.Unmarshal(raw, &policy); err != nil {
		t.Fatal(err)
	}
	ownDevices := false
	for _, g := range policy.Grants {
		ownDevices = ownDevices || slices.Equal(g.Src, []string{"autogroup:member"}) && slices.Equal(g.Dst, []string{"autogroup:self"})
		if slices.Contains(g.Src, cluster.TagGPU) && !slices.Equal(g.Dst, []string{cluster.TagCore, cluster.TagGPU}) {
			t.Errorf("an invited machine can reach %v", g.Dst)
		}
	}
	if !ownDevices {
		t.Error("no rule lets the owner's devices reach each other")
	}
}
