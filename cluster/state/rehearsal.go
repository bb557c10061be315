package state

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
)

func withoutProofs(c *operations.SetRehearsal) cluster.Command {
	older := *c
	older.Proofs, older.Timings, older.Runs = nil, nil, slices.Clone(c.Runs)
	for i := range older.Runs {
		older.Runs[i].Version = ""
	}
	return &older
}
