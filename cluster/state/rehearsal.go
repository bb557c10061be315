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

// withoutSecondTakes removes the fields that servers below level 15 would not store.
func withoutSecondTakes(c *operations.SetRehearsal) cluster.Command {
	older := *c
	older.Runs, older.Timings = slices.Clone(c.Runs), slices.Clone(c.Timings)
	for i := range older.Runs {
		older.Runs[i].SecondDue = false
	}
	for i := range older.Timings {
		older.Timings[i].SecondMillis = 0
	}
	return &older
}

// withoutFlatResults removes the fields that servers below level 16 would not store.
func withoutFlatResults(c *operations.SetRehearsal) cluster.Command {
	older := *c
	older.Runs, older.Proofs = slices.Clone(c.Runs), slices.Clone(c.Proofs)
	for i := range older.Runs {
		older.Runs[i].Flat = false
	}
	for i := range older.Proofs {
		older.Proofs[i].Flat = false
	}
	return &older
}

// withoutRehearsalDrafts removes the fields that servers below level 17 would not store.
func withoutRehearsalDrafts(c *operations.SetRehearsal) cluster.Command {
	older := *c
	older.Runs = slices.Clone(c.Runs)
	for i := range older.Runs {
		run := &older.Runs[i]
		run.Drafted, run.DraftMillis, run.FullMillis, run.DraftFailure = false, 0, 0, ""
	}
	return &older
}

// withoutOutOfMemory removes the fields that servers below level 19 would not store.
func withoutOutOfMemory(c *operations.SetRehearsal) cluster.Command {
	older := *c
	older.Runs, older.Proofs = slices.Clone(c.Runs), slices.Clone(c.Proofs)
	for i := range older.Runs {
		older.Runs[i].OutOfMemory = false
	}
	for i := range older.Proofs {
		older.Proofs[i].OutOfMemory = false
	}
	return &older
}
