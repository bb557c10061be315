package state

import (
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
)

// These functions remove the fields that servers below level 18 would not store.

func withoutCached(c *jobs.Finish) cluster.Command {
	older := *c
	older.Cached = false
	return &older
}

func withoutNightOverride(c *operations.SetRenting) cluster.Command {
	older := *c
	older.IgnoreNightUntil = 0
	return &older
}
