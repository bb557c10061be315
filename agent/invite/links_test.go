package invite

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/status"
)

func TestGatedModelIsNamedBeforeRenting(t *testing.T) {
	gated := status.Model{NeedsToken: true}
	gated.Name, gated.Licence.Link = "main.safetensors", "https://hub.test/org/repo"
	notes := missingLinkNotes([]status.Model{{}, gated})
	if len(notes) != 1 || !strings.Contains(notes[0], gated.Licence.Link) || !strings.Contains(notes[0], "HF_TOKEN") {
		t.Errorf("got %q", notes)
	}
}
