package invite

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/catalogue"
)

func TestInvitationStatesTheSpaceNeeded(t *testing.T) {
	for shared, want := range map[bool]string{true: "shared volume needs at least 148 GB", false: "disk needs at least 176 GB"} {
		if notes := spaceNotes(catalogue.Space{Bytes: 123e9}, shared); len(notes) != 1 || !strings.Contains(notes[0], want+" for the models (123 GB)") {
			t.Errorf("got %q, want %q", notes, want)
		}
	}
	if notes := spaceNotes(catalogue.Space{}, true); notes != nil {
		t.Errorf("without models: got %q", notes)
	}
}
