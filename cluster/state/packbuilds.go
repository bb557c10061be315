package state

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
)

// PackBuildsLevel is the level from which every server stores Pin.Build, Pin.Sources and Environment.Strict.
const PackBuildsLevel = 13

func withoutPackBuilds(c *operations.SetSoftware) cluster.Command {
	older := *c
	older.Software = c.Software.Clone()
	strip := func(p *operations.Pin) { p.Build, p.Sources = false, "" }
	for i := range older.Software.Packs {
		strip(&older.Software.Packs[i].Pin)
	}
	for i := range older.Software.Environments {
		e := &older.Software.Environments[i]
		e.Packs, e.Before, e.Strict = slices.Clone(e.Packs), slices.Clone(e.Before), false
		for _, pins := range [][]operations.Pin{e.Packs, e.Before} {
			for j := range pins {
				strip(&pins[j])
			}
		}
	}
	return &older
}
