package invite

import (
	"fmt"

	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// missingLinkNotes names the models that a new machine could not download, before it is paid for.
func missingLinkNotes(models []status.Model) (notes []string) {
	for _, m := range models {
		if m.State == status.ModelConflict {
			notes = append(notes, fmt.Sprintf("Before you rent the machine, resolve the conflict over %s: %s. %s", m.Key, m.Words, m.Cure))
		} else if m.NeedsLink {
			notes = append(notes, fmt.Sprintf("Before you rent the machine, note that %s has no download link. Templates that need this model won't run unless it is already on the shared volume. %s", m.Name, cure.GiveLink.Say(m.Key)))
		} else if m.NeedsToken {
			notes = append(notes, fmt.Sprintf("Before you rent the machine, note that %s is gated, and can't be downloaded yet. %s", m.Name, m.Cure))
		}
	}
	return notes
}
