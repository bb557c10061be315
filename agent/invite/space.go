package invite

import (
	"fmt"

	"github.com/ahelme/comfyume/cluster/catalogue"
)

// spaceNotes says how much storage to order for a new machine, before it is paid for.
func spaceNotes(space catalogue.Space, shared bool) []string {
	if space == (catalogue.Space{}) {
		return nil
	}
	place, gb := "machine's disk", space.DiskGB()
	if shared {
		place, gb = "shared volume", space.VolumeGB()
	}
	return []string{fmt.Sprintf("The %s needs at least %d GB for %s, software and free space.", place, gb, space)}
}
