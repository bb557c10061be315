package state

import (
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// These functions remove the fields that servers below level 18 would not store.

func withoutCached(c *jobs.Finish) cluster.Command {
	older := *c
	older.Cached = false
	return &older
}
