package invite

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/status"
)

func TestGatedModelIsNamedBeforeRenting(t *testing.T) {
	gated := status.Model{NeedsToken: true}
	gated.Name, gated.Cure = "main.safetensors", "Accept the terms."
	notes := missingLinkNotes([]status.Model{{}, gated})
	if len(notes) != 1 || !strings.Contains(notes[0], gated.Name) || !strings.Contains(notes[0], gated.Cure) {
		t.Errorf("got %q", notes)
	}
}
