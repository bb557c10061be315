package state

import (
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
)

// These functions remove the fields that servers below operations.RentalHistoryLevel would not store.

func withoutSaved(c *operations.SetRenting) cluster.Command {
	older := *c
	older.Saved, older.Retried = 0, 0
	return &older
}

func withoutProven(c *operations.PutRented) cluster.Command {
	older := *c
	older.Proven, older.KeyExpires, older.Number = false, 0, 0
	return &older
}
